// Package nft carries out the intents of package netstate with nftables, over netlink
// and without a process.
//
// What is filtered and translated is in one table of family inet that only this package
// touches. Two more, the guard tables, see to it that containers send from their own
// addresses; they are there whatever filters the rest. So are those for users' policies,
// as long as there are any. A few rules, and the base chains that have no others,
// are installed only while the host needs them. No rule changes with what is published. What comes and goes are
// elements of named maps and sets, so that a port, or a range of ten thousand ports
// mapped one to one, is one element, and its cost does not grow with what is there
// already. Each element has a comment with its owner and intent.
//
// Operators put their own rules into a table of their own, with a chain of a priority
// before ours: a verdict drop there is final, and an accept there does not open what is
// closed here. docs/guides/firewall.md shows it.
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
	// AcceptMark and AcceptMask accept packets whose mark, masked with AcceptMask, equals AcceptMark. A zero mask
	// disables this.
	AcceptMark, AcceptMask uint32
	// LoopbackProxied skips DNAT for the host's loopback addresses, leaving them to a userland proxy.
	LoopbackProxied bool
	// KeepPackets omits the rules that write directly into packets, as opposed to using NAT. Newer kernels refuse such
	// rules in an unprivileged user namespace.
	KeepPackets bool
	// IPsec means that the kernel supports IPsec and that nftables can match on it. Without it, no intent may be
	// Channeled.
	IPsec bool
	// ConnectionLimit returns how many connections each account of a netstate.Count may have. Nil or zero means no limit. It is
	// called at most once, after the kernel has loaded conntrack.
	ConnectionLimit func() int
	// Brief suits a process that exits after one operation: the tables are read only if the kernel rejects a change.
	// Until Observe has been called, adding to a missing table returns NotFound.
	Brief bool
}
