// Package fastpath holds the two eBPF programs that forward frames directly between the ports of a bridge, and their
// maps.
//
// The forwarder program runs at the tc ingress of each port. It looks up the sender, the bridge and the receiver in the
// member table, a map of the links and addresses that may use the fast path. If it finds all three, it redirects the
// frame to the receiver's port. It leaves everything else to the bridge and firewall (the full path), and never drops
// or changes a frame. An initial SYN always takes the full path, tagged with [netstate.FastPathPriority] if the rest of
// its connection will not. A UDP datagram takes the fast path only if the full path has delivered its flow within the
// last second. The learner program, at the egress of the receiving port, records those deliveries.
//
// The packages in internal/feature need not know this package, because their firewall rules determine who may use the
// fast path. [netstate.Intent.Clearance] is an allow-list of the rules that are compatible with the fast path. An
// endpoint, sandbox or network that has any other rule takes the full path.
//
// The programs are assembled in Go, so the build needs no C compiler. The programs and their maps live as long as a tc
// filter refers to them.
package fastpath
