package nft

import (
	"iter"

	"github.com/docker/libnetwork/internal/netstate"
)

// Every base chain adds a cost to each packet at its hook, whatever its rules are. So some rules are conditional: they
// are installed only while the host needs them, and a base chain without rules is not installed at all.
//
// A packet can see one nftables generation at one hook and the next generation at a later hook. A conditional rule must
// therefore meet two requirements. It must match nothing unless the set elements that require it exist. It must also be
// added and removed in the same batch as those elements. A packet that misses the rule then gets the verdict that it
// would get from an empty set.

// needs is a bit set of conditions on the host, each of which requires some optional rules to be installed.
type needs uint8

const (
	// needLoopback is set if a bridge has route_localnet on, which lets containers reach the host's loopback addresses,
	// and the guard (anti-spoofing) table does not already block that.
	needLoopback needs = 1 << iota
	needTunnels
	needIsolation
	needRelay
	needClientFilter
	// needStrict4 and needStrict6 are set if, for some bridge, the forward chain drops even established connections of
	// that IP family.
	needStrict4
	needStrict6
	// needReplyRouting is set if the host has routes or routing rules that select by source address. Unlike the other
	// conditions, it does not follow from any firewall rule, and the rules that it enables drop nothing.
	needReplyRouting
)

// strict returns needStrict4 or needStrict6.
func strict(ipv6 bool) needs {
	if ipv6 {
		return needStrict6
	}
	return needStrict4
}

// needOf returns the conditions that one firewall rule sets, without regard to other rules.
func needOf(i netstate.Intent) needs {
	switch i.Kind {
	case netstate.Loopback:
		return needLoopback
	case netstate.Tunneled:
		return needTunnels
	case netstate.Isolate:
		return needIsolation
	case netstate.Relay:
		return needRelay
	case netstate.FilterClients:
		return needClientFilter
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

// needsOf returns the conditions that the entries set when taken together.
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

// selection has a bit for each installed rule of a conditional chain, by its index. Zero means that the chain does not exist.
type selection uint64

// conditions returns all conditions that the chain's rules depend on. The chain is conditional if there are any.
func (c chain) conditions() (out needs) {
	for _, r := range c.rules {
		out |= r.when | r.unless
	}
	return out
}

// wanted reports whether the rule should be installed under the conditions n.
func (r rule) wanted(n needs) bool { return (r.when == 0 || r.when&n != 0) && r.unless&n == 0 }

// selectFor returns which of the chain's rules should be installed under the conditions n.
func (c chain) selectFor(n needs) (out selection) {
	for i, r := range c.rules {
		if r.wanted(n) {
			out |= 1 << i
		}
	}
	return out
}

// widen takes the set s of a chain's installed rules, and returns the smallest modification of it that is safe under
// the conditions n. It adds the rules that n requires and removes those that n forbids, but keeps rules that other
// conditions may require.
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
