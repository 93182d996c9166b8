// Package nft implements the firewall rules that package netstate describes ([netstate.Intent]) with nftables. It uses
// netlink directly and starts no process.
//
// Filtering and NAT are in one table of family inet, which only this package touches. Two more tables, the guard
// tables, ensure that containers send only from their own addresses. The tables for users' network policies exist only
// while there are policies. The guard and policy tables are used with the iptables backend too, and the inet
// guard table then repeats that backend's drops of forwarded packets. A few rules, and base chains that have no other
// rules, are installed only while the host needs them.
//
// Publishing a port changes no rule. It adds an element to a named map or set, at a cost that does not grow with the
// size of the ruleset. A range of ten thousand ports that is mapped one to one is also a single element. Each element's
// comment names its intent, and the network or endpoint that it belongs to.
//
// Operators put their own rules into a separate table, in a chain whose priority comes before ours. A drop there is
// final, and an accept there does not override our drops. See docs/guides/firewall.md.
package nft

// Tables selects which tables a Filter manages.
type Tables int

// Values of Tables. The guard tables check packets' source addresses, and are also used on hosts whose firewall backend
// is iptables.
const (
	AllTables Tables = iota
	FilterTable
	GuardTables
)

// Options selects a Filter's tables and configures their static rules.
type Options struct {
	// Table is the name of the main filter table, and the prefix of the other tables' names.
	Table string
	// Tables selects the tables to manage; zero means all.
	Tables Tables
	// Namespace is a file descriptor of the network namespace. Zero means the calling thread's.
	Namespace int
	// AcceptMark and AcceptMask select packets that the firewall accepts by their mark. A packet is accepted if
	// mark&AcceptMask == AcceptMark. A zero mask selects no packets.
	AcceptMark, AcceptMask uint32
	// LoopbackProxied skips DNAT for the host's loopback addresses, leaving them to a userland proxy.
	LoopbackProxied bool
	// KeepPackets omits the rules that write directly into packets, as opposed to using NAT. Newer kernels refuse such
	// rules in an unprivileged user namespace.
	KeepPackets bool
	// Group is the interface group of our links. If it is set, we clamp the MSS of connections that are routed through them.
	Group uint32
	// IPsec is set if the kernel supports IPsec and nftables can match on it. Rules with netstate.Intent.Channeled are
	// allowed only if IPsec is set.
	IPsec bool
	// ConnectionLimit returns how many connections each container may have open (see [netstate.Count]). A nil function
	// or a result of zero means no limit. It is called at most once, after the kernel has loaded conntrack.
	ConnectionLimit func() int
	// Transient is set by a process that exits after one operation. The Filter then applies changes without first reading
	// its tables, and reads them only if the kernel rejects a change. If a table is missing, adding a rule returns
	// NotFound until Observe has been called.
	Transient bool
}
