// Package iptables implements the intents of package netstate with iptables-restore and ip6tables-restore, for hosts
// whose operators use iptables. Each intent treats packets as it does in package nft.
//
// All rules are in chains named LN-<instance>..., which the built-in chains jump to. Each rule has a comment with its
// owner and purpose, so iptables-save alone shows what is in effect. A change runs one process per affected family,
// however many rules it has. The kernel's rules are read again only after another program has changed them.
//
// Operators put their own rules in the filter table's DOCKER-USER chain. If it exists, forwarded packets pass it before
// our chains. A Filter never creates or flushes it, and only [DockerRules] appends a rule to it. Packets for published
// ports are already DNATed there; conntrack --ctorigdstport matches the original port.
package iptables

// Options configures the names of our chains and their static rules.
type Options struct {
	// Instance keeps this Filter's chains and rules apart from those of other Filters on the same host. It consists of
	// 1 to 64 letters, digits, '-' or '_'.
	Instance string
	// Variant selects [VariantNFT] or [VariantLegacy]. Empty means whichever the host's iptables-restore uses.
	Variant string
	// AcceptMark and AcceptMask admit packets whose fwmark & AcceptMask equals AcceptMark. A zero mask admits none.
	AcceptMark, AcceptMask uint32
	// LoopbackProxied turns off DNAT for the host's loopback addresses, because a userland proxy serves them.
	LoopbackProxied bool
	// Run calls fn on a thread in the host's network namespace, and returns fn's error. Processes that fn starts
	// inherit that namespace. If Run is nil, fn is called directly.
	Run func(fn func() error) error
}

// Values of Options.Variant. Each is the suffix of an iptables program's name, as in iptables-nft.
const (
	// VariantNFT is iptables over nf_tables.
	VariantNFT = "nft"
	// VariantLegacy is iptables over the kernel's older interface, x_tables.
	VariantLegacy = "legacy"
)
