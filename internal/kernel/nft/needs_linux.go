package nft

import (
	"iter"

	"github.com/docker/libnetwork/internal/netstate"
)

// Every base chain adds a cost to each packet at its hook, whatever its rules are. So some rules are conditional: they
// are installed only while the host needs them, and a base chain without rules is not installed at all.
//
// A ruleset update can take effect while a packet is between two hooks. To make that safe, a conditional rule must meet
// two requirements. First, it must match nothing until the set elements that it enforces exist. Second, it must be
// added and removed in the same batch as those elements. A packet that passes a hook without the rule is then treated
// exactly as if the set were empty.

// needs is a bit set of conditions, such as "the host has VXLAN tunnels". Each condition enables some nftables rules
// that are otherwise not installed.
type needs uint32

const (
	// needLoopback is set if containers on some bridge could reach the host's loopback addresses. That is the case if
	// the bridge has route_localnet on and is not protected by the guard (anti-spoofing) table.
	needLoopback needs = 1 << iota
	needTunnels
	needIsolation
	needRelay
	needClientFilter
	// needStrict4 and needStrict6 are set if some bridge's IPv4 or IPv6 traffic must be filtered even after a
	// connection is established. The forward chain then cannot simply accept all established connections.
	needStrict4
	needStrict6
	// needManyInbound and needManyEgress are set if a bridge port has more policies of that kind than one turn of a
	// policyList's loop visits.
	needManyInbound
	needManyEgress
	needMeter
	needProxyFilter
	// needReplyRouting is set if the host has routes or routing rules that select by source address. The nftables rules
	// that it enables only rewrite replies, and drop nothing.
	needReplyRouting
	// needLinkCheck is set if the firewall must check the input link of packets to the host, because some bridge port may
	// lack the source check; see [Ports].
	needLinkCheck
	// hasBridgeReject and hasInetReject are set if the kernel can send a TCP reset from a prerouting chain of that family.
	// See [Filter.probeFor].
	hasBridgeReject
	hasInetReject
	// hasQueue is set if the kernel has the queue statement, and hasQueueTarget if it has only the NFQUEUE target. See
	// [Filter.probeQueue].
	hasQueue
	hasQueueTarget

	// needsOfHost are the conditions that depend on the host's routing and bridge ports, and not just on our firewall rules.
	needsOfHost = needReplyRouting | needLinkCheck
)

// strict returns needStrict6 for IPv6, and needStrict4 for IPv4.
func strict(ipv6 bool) needs {
	if ipv6 {
		return needStrict6
	}
	return needStrict4
}

// needOf returns the flags, such as needTunnels, for the optional nftables rules that one firewall intent requires. It
// ignores the effect of other intents.
func needOf(i netstate.Intent) needs {
	switch i.Kind {
	case netstate.Loopback:
		return needLoopback
	case netstate.Tunneled:
		return needTunnels | needLinkCheck
	case netstate.Encrypting:
		return needLinkCheck
	case netstate.Isolate:
		return needIsolation
	case netstate.Relay:
		return needRelay
	case netstate.FilterClients:
		return needClientFilter
	case netstate.FilterProxy:
		return needProxyFilter
	case netstate.Meter:
		return needMeter
	case netstate.Restrict:
		if i.Place == loopSize {
			return needManyInbound
		}
	case netstate.Egress:
		if i.Place == loopSize {
			return needManyEgress
		}
	case netstate.Separate:
		return needStrict4 | needStrict6
	case netstate.Confine:
		return strict(i.IPv6)
	case netstate.Inbound:
		if i.Policy == netstate.Nothing {
			return strict(i.IPv6)
		}
	}
	return 0
}

// affectsNeeds reports whether an entry can influence which conditional rules are installed.
func affectsNeeds(e entry) bool { return needOf(e.intent) != 0 || e.intent.Kind == netstate.Guard }

// needsOf returns the flags, such as needTunnels, for the optional nftables rules that the given entries require
// together.
func needsOf(entries iter.Seq[entry]) (out needs) {
	var loopbacks []string
	guarded := make(map[string]bool)
	for e := range entries {
		switch e.intent.Kind {
		case netstate.Guard:
			guarded[e.intent.Link] = true
		case netstate.Loopback:
			loopbacks = append(loopbacks, e.intent.Link)
		default:
			out |= needOf(e.intent)
		}
	}
	for _, link := range loopbacks {
		if !guarded[link] {
			out |= needLoopback
		}
	}
	return out
}

// onlyFor returns a copy of the rule that is installed only while one of the conditions in n holds.
func (r rule) onlyFor(n needs) rule {
	r.when = n
	return r
}

// exceptFor returns a copy of the rule that is installed only while none of the conditions in n holds. The rule must be
// only an optimisation: the chain must reach the same verdict without it.
func (r rule) exceptFor(n needs) rule {
	r.unless = n
	return r
}

// selection is a bit set that says which of a chain's conditional rules are installed. Bit i stands for the rule at
// index i. Zero means that the chain does not exist.
type selection uint64

// conditions returns all flags, such as needTunnels, that enable or disable any rule of the chain. Zero means that all
// of the chain's rules are always installed.
func (c chain) conditions() (out needs) {
	for _, r := range c.rules {
		out |= r.when | r.unless
	}
	return out
}

// wanted reports whether the rule should be installed when the flags in n, such as needTunnels, are set.
func (r rule) wanted(n needs) bool { return (r.when == 0 || r.when&n != 0) && r.unless&n == 0 }

// selectFor returns a bit set of the chain's rules that should be installed while the given conditions hold.
func (c chain) selectFor(n needs) (out selection) {
	for i, r := range c.rules {
		if r.wanted(n) {
			out |= 1 << i
		}
	}
	return out
}

// widen updates s, the bit set of the chain's installed rules, for the flags in n, and returns the result. It adds the
// rules that those flags require, and removes the rules that they forbid. All other installed rules stay, because flags
// outside n may require them.
func (c chain) widen(s selection, n needs) selection {
	for i, r := range c.rules {
		switch {
		case r.unless&n != 0:
			s &^= 1 << i
		case r.unless == 0 && r.wanted(n):
			s |= 1 << i
		}
	}
	return s
}
