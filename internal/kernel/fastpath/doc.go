// Package fastpath holds the two eBPF programs that forward frames directly between the ports of a bridge, and their
// maps.
//
// The forwarder runs at the tc ingress of each port. It looks up the sender, the bridge and the receiver in the member
// table, and redirects the frame to the receiver's port if it finds all three. It leaves everything else to the bridge
// (the full path), and never drops or changes a frame. SYN segments always take the full path. So does a UDP datagram,
// unless the learner, at the egress of the receiving port, has seen the full path deliver its flow within the last
// second.
//
// Features need not know this package. Membership follows from their intents by an allow-list,
// [netstate.Intent.Clearance]: an endpoint, sandbox or network that owns any other intent takes the full path.
//
// The programs are assembled in Go, so the build needs no C compiler. They and their maps live as long as a tc filter
// refers to them.
package fastpath
