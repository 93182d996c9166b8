// Package fastpath holds the two eBPF programs that hand frames from one port of a bridge to another, and their maps.
//
// The forwarder runs at the tc ingress of each port. It looks up the sender, the bridge and the receiver in the table of
// members, and redirects the frame to the receiver's port if all three are there. It leaves everything else to the bridge, and
// never drops or changes a frame. SYN segments always take the full path. So does a UDP datagram unless the learner, at the egress
// of the receiving port, has seen the full path deliver its flow within the last second.
//
// Features need not know this package. Who is a member follows from their intents by an allow-list,
// [netstate.Intent.Clearance]: an endpoint, sandbox or network that owns any other intent takes the full path.
//
// The programs are assembled in Go, so the build needs no C compiler. They and their maps live as long as a tc filter refers to them.
package fastpath
