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

// Tables says which of our tables a Filter has.
type Tables int

// Tables. The guard tables check the sources of packets; hosts whose packet filter is
// iptables have them too.
const (
	AllTables Tables = iota
	FilterTable
	GuardTables
)

// Options say which tables, and what their static rules are.
type Options struct {
	// Table is the name of the table that filters; those that check sources have it in
	// theirs.
	Table string
	// Tables says which of them there are; zero means all.
	Tables Tables
	// Namespace is a descriptor of the network namespace; zero is that of the calling
	// thread.
	Namespace int
	// AcceptMark and AcceptMask let in packets whose mark, masked, is the mark. A mask of
	// zero lets none in.
	AcceptMark, AcceptMask uint32
	// LoopbackProxied leaves what is sent to the host's loopback addresses to a userland
	// proxy.
	LoopbackProxied bool
	// KeepPackets leaves out what changes addresses in packets by more than the kernel's translation: newer kernels refuse that in the
	// user namespace of an ordinary user.
	KeepPackets bool
	// IPsec says that the kernel has it, and that the packet filter can ask for it. Without it no intent is Channeled.
	IPsec bool
	// ConnectionLimit returns how many connections each account of a netstate.Count may have. Nil or zero means no limit. It is
	// called at most once, after the kernel has loaded conntrack.
	ConnectionLimit func() int
	// Brief is for a process that ends with one operation: what is there is read only if the
	// kernel finds that a change does not fit. Additions to a table that is not there are
	// NotFound, until Observe has looked.
	Brief bool
}
