package iptables

import (
	"crypto/sha256"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/netstate"
)

// Tables, and built-in chains in them.
const (
	tableRaw    = "raw"
	tableFilter = "filter"
	tableNAT    = "nat"

	builtinPrerouting  = "PREROUTING"
	builtinForward     = "FORWARD"
	builtinOutput      = "OUTPUT"
	builtinPostrouting = "POSTROUTING"
)

// The names of our chains, without the instance's prefix.
const (
	chainRaw       = "RAW"       // raw: keeps containers from the host's loopback
	chainOwn       = "OWN"       // filter: the gate in FORWARD, which admits the packets of our links and services
	chainOperators = "USER"      // filter: passes them through DOCKER-USER, and accepts established connections
	chainForward   = "FWD"       // filter: decides on the other packets
	chainKeep      = "KEEP"      // filter: blocks traffic that must not leave or re-enter its bridge
	chainConfined  = "CONFINED"  // filter: drops traffic from or to a closed bridge, unless it is allowed
	chainInbound   = "IN"        // filter: dispatches by bridge to its inbound policy's chain
	chainOutbound  = "OUTBOUND"  // filter: bridges that allow outbound traffic
	chainAllow     = "ALLOW"     // filter: allowed pairs of links
	chainOpen      = "OPEN"      // filter: open container ports
	chainUnknown   = "UNKNOWN"   // filter: container packets that belong to no tracked connection
	chainReset     = "RESET"     // filter: the host's replies to packets of unknown connections
	chainPre       = "PRE"       // nat: packets from outside
	chainOut       = "OUT"       // nat: packets that the host sends
	chainPublish   = "PUB"       // nat: published ports
	chainAddress   = "PUB-ONE"   // nat: ports published on one host address
	chainAny       = "PUB-ANY"   // nat: ports published on all addresses
	chainRange     = "PUB-RANGE" // nat: published port ranges
	chainPost      = "POST"      // nat: outgoing packets
	chainHome      = "HOME"      // nat: hairpin packets that return to their own bridge
	chainSource    = "SRC"       // nat: subnets that are masqueraded or SNATed
)

// chainUser is the chain for operators' own rules, under the name that Docker gives it.
const chainUser = "DOCKER-USER"

// prefixLength is the maximum length of the instance name within a chain name. A whole chain name has at most 28 bytes
// (XT_EXTENSION_MAXNAMELEN in include/uapi/linux/netfilter/x_tables.h, minus the NUL).
const prefixLength = 12

// prefix returns the prefix of our chain names: "LN-", the instance name and a dot. A long instance name is shortened to
// three characters, '+' and a hash. Instance names contain neither '+' nor '.', so the prefix never matches another
// instance's chains.
func (o Options) prefix() string {
	instance := o.Instance
	if len(instance) > prefixLength {
		instance = fmt.Sprintf("%.3s+%.4x", instance, sha256.Sum256([]byte(instance)))
	}
	return "LN-" + instance + "."
}

// rule is one iptables rule.
type rule struct {
	table, chain string
	// front inserts the rule at the top of its chain instead of appending it.
	front bool
	match string
	// jump is the option that precedes the target: "-j", or "-g" for a goto, which does not return to this chain.
	jump string
	// target and arguments are the rule's action, such as "DNAT" and its options.
	target, arguments string
	// own is set if target is one of our chains, named without the instance's prefix.
	own bool
}

// to returns a rule that jumps to one of our chains.
func to(table, chain, match, target string) rule {
	return rule{table: table, chain: chain, match: match, jump: "-j", target: target, own: true}
}

// does returns a rule with a target that is not one of our chains, such as ACCEPT.
func does(table, chain, match, target string) rule {
	return rule{table: table, chain: chain, match: match, jump: "-j", target: target}
}

func (r rule) with(arguments string) rule {
	r.arguments = " " + arguments
	return r
}

func (r rule) first() rule {
	r.front = true
	return r
}

// asGoto returns the rule with a goto instead of a jump.
func (r rule) asGoto() rule {
	r.jump = "-g"
	return r
}

// goal returns the target as iptables-save prints it.
func (r rule) goal(prefix string) string {
	if r.own {
		return prefix + r.target
	}
	return r.target
}

// where returns the full name of the rule's chain.
func (r rule) where(prefix string) string {
	switch r.chain {
	case builtinPrerouting, builtinForward, builtinOutput, builtinPostrouting:
		return r.chain
	}
	return prefix + r.chain
}

// text returns the rule in iptables-restore syntax, starting with the chain name.
func (r rule) text(prefix, comment string) string {
	match := r.match
	if match != "" {
		match += " "
	}
	return fmt.Sprintf(`%s %s-m comment --comment "%s" %s %s%s`, r.where(prefix), match, comment, r.jump, r.goal(prefix), r.arguments)
}

// family is IPv4 or IPv6.
type family struct {
	six      bool
	loopback string // the loopback prefix
	ping     string // the name of its ICMP protocol
}

func familyOf(six bool) family {
	if six {
		return family{six: true, loopback: "::1/128", ping: "ipv6-icmp"}
	}
	return family{loopback: "127.0.0.0/8", ping: "icmp"}
}

func (f family) String() string {
	if f.six {
		return "ip6tables"
	}
	return "iptables"
}

// tables returns the iptables tables that contain our chains. The tables that block traffic come first. The nat table,
// which publishes ports, comes last.
func (f family) tables() []string {
	if f.six {
		return []string{tableFilter, tableNAT}
	}
	return []string{tableRaw, tableFilter, tableNAT}
}

// chains returns our chains of a table.
func (f family) chains(table string) []string {
	switch table {
	case tableRaw:
		return []string{chainRaw}
	case tableFilter:
		chains := []string{chainOwn, chainOperators, chainForward, chainKeep, chainConfined, chainInbound, chainOutbound, chainAllow, chainOpen, chainUnknown, chainReset}
		for _, p := range policies() {
			chains = append(chains, policyChain(p))
		}
		return chains
	default:
		return []string{
			chainPre, chainOut, chainPublish, chainAddress, chainAny, chainRange, chainPost, chainHome, chainSource,
		}
	}
}

// jumps returns the rules that jump from a table's built-in chains to our chains, one for each built-in chain.
func (f family) jumps(table string) []rule {
	switch table {
	case tableRaw:
		return []rule{to(tableRaw, builtinPrerouting, "-d "+f.loopback, chainRaw).first()}
	case tableFilter:
		return []rule{to(tableFilter, builtinForward, "", chainOwn).first(), to(tableFilter, builtinOutput, matchReset, chainReset).first()}
	default:
		return []rule{
			to(tableNAT, builtinPrerouting, "", chainPre),
			to(tableNAT, builtinOutput, "", chainOut),
			to(tableNAT, builtinPostrouting, "", chainPost),
		}
	}
}

// static returns the fixed rules of our chains.
func (o Options) static(f family) []rule { return slices.Concat(o.filtering(f), o.translating(f)) }

// translating returns the static rules of the nat table. They check ports published on one address first, then ports
// published on all addresses, and then port ranges.
func (o Options) translating(f family) []rule {
	const table, local = tableNAT, "-m addrtype --dst-type LOCAL"
	var rules []rule
	// Skip DNAT for IPv4 packets from outside that are addressed to the host's loopback, which they must not reach.
	// Also skip it for IPv6 clients at ::1 or a link-local address, whose packets Linux never routes to another link
	// (RFC 4291 section 2.5.6). The userland proxy serves those clients.
	if f.six {
		rules = append(rules, does(table, chainPre, "-s fe80::/10", "RETURN"))
	} else {
		rules = append(rules, does(table, chainPre, "-d "+f.loopback, "RETURN"))
	}
	if f.six || o.LoopbackProxied {
		rules = append(rules, does(table, chainOut, "-d "+f.loopback, "RETURN"))
	}
	return append(rules,
		to(table, chainPre, local, chainPublish),
		to(table, chainOut, local, chainPublish),
		to(table, chainPublish, "", chainAddress),
		to(table, chainPublish, "", chainAny),
		to(table, chainPublish, "", chainRange),
		to(table, chainPost, "", chainSource),
		// Masquerade hairpin traffic to published ports. Hairpin traffic enters chainHome by a goto, and so skips our
		// other source NAT rules.
		does(table, chainHome, matchTranslated, "MASQUERADE"),
	)
}

// layout returns a hash of our chains and rule templates, which differs between versions and options.
func (o Options) layout(f family) string {
	hash := sha256.New()
	for _, table := range f.tables() {
		jumps := f.jumps(table)
		for i := range jumps {
			jumps[i].match = "" // it only saves time, which is no reason to rebuild the rules of a running host
		}
		_, _ = fmt.Fprintln(hash, f.chains(table), jumps)
	}
	_, _ = fmt.Fprintln(hash, o.static(f))
	// Also hash the rules of some sample intents. iptables deletes a rule by its exact text, so the hash must change
	// whenever a new version formats rules differently.
	for _, i := range []netstate.Intent{
		{Kind: netstate.Inbound}, {Kind: netstate.Inbound, Policy: netstate.Nothing}, {Kind: netstate.Confine}, {Kind: netstate.Allow}, {Kind: netstate.Separate},
		{Kind: netstate.Loopback}, {Kind: netstate.Hairpin}, {Kind: netstate.Masquerade},
		{Kind: netstate.Masquerade, Source: netip.IPv4Unspecified()},
		{Kind: netstate.Publish}, {Kind: netstate.Publish, Host: netip.IPv4Unspecified()}, {Kind: netstate.Publish, PortEnd: 1},
		{Kind: netstate.Open}, {Kind: netstate.Open, PortEnd: 1},
	} {
		_, _ = fmt.Fprintln(hash, f.rules(i))
	}
	return fmt.Sprintf("%x", hash.Sum(nil)[:4])
}

// staticMark returns the prefix of the iptables comments on our static rules. The prefix is the same in every release.
func (o Options) staticMark() string { return "libnetwork " + o.Instance + " layout " }

// staticComment returns the iptables comment that our static rules carry. It ends in a hash of our chain layout.
func (o Options) staticComment(f family) string { return o.staticMark() + o.layout(f) }
