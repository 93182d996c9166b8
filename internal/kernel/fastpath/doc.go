// Package fastpath holds the eBPF programs that take packets past the bridge and the firewall (the full path), and
// their maps. The programs are the C files in bpf/. scripts/bpf compiles them, and what it generates is checked in.
//
// # Between bridge ports
//
// A [Table] has two programs, which live as long as a tc filter refers to them. The forwarder runs at the tc ingress
// of each port. It looks up the sender, the bridge and the receiver in the member table, a map of the links and
// addresses that may use the fast path. If it finds all three, it redirects the frame to the receiver's port. An
// initial SYN always takes the full path, tagged with [netstate.FastPathPriority] if the rest of its connection will
// not. A UDP datagram takes the fast path only if the full path has delivered its flow within the last second. The
// learner, at the egress of the receiving port, records those deliveries.
//
// # Between a port and the gateway
//
// The forwarder passes a container's frames for the gateway straight to the bridge's own interface. In the other direction, the learner,
// which also runs at the bridge's egress, sends the host's frames straight to their ports. Such packets skip the bridge and its hooks,
// but pass the IP hooks and conntrack. An initial SYN takes the full path. So does a UDP flow, unless the full path has delivered one of
// its datagrams to the container within the last second.
//
// # Membership
//
// The packages in internal/feature need not know this package, because their firewall rules determine who may use the
// fast path. [netstate.Intent.Clearance] is an allow-list of the rules that are compatible with the fast path. An
// endpoint, sandbox or network that has any other rule takes the full path.
//
// # The flow cache
//
// A [Cache] extends the fast path of members through tunnels and NAT. It knows no rule or route: it watches what the
// full path does to one packet of a flow, the probe, and repeats that for one second, the lease. It lives only as long
// as the process that loaded it.
package fastpath

//go:generate ../../../scripts/bpf
