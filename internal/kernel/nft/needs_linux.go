package nft

import (
	"iter"

	"github.com/docker/libnetwork/internal/netstate"
)

// Every base chain costs each packet at its hook, whatever its rules are. So some rules are conditional: they are installed only
// while the host needs them, and a base chain without rules is not installed at all.
//
// A packet can see one nftables generation at one hook and the next generation at a later hook. A rule may therefore depend on a
// need only if it matches nothing without that need's set elements, and it changes in the same batch as they do. A packet that
// misses the rule then gets the verdict that it would get from an empty set.

// needs is a set of reasons for conditional rules.
type needs uint8

const (
	// needLoopback is a bridge with route_localnet that the guard table does not protect.
	needLoopback needs = 1 << iota
	needTunnels
	needIsolation
	needRelay
	needClientFilter
	// needStrict4 and needStrict6 are bridges for which the forward chain drops even established connections.
	needStrict4
	needStrict6
	// needReplyRouting is routing by source address. It follows from no intent, and its rules drop nothing.
	needReplyRouting
)

// strict returns needStrict4 or needStrict6.
func strict(ipv6 bool) needs {
	if ipv6 {
		return needStrict6
	}
	return needStrict4
}

// needOf returns the needs of one intent, regardless of others.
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

// affectsNeeds reports whether needsOf looks at an entry.
func affectsNeeds(e entry) bool { return needOf(e.intent) != 0 || e.intent.Kind == netstate.Guard }

// needsOf returns the needs of the entries together.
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

// onlyFor returns the rule, installed only while the host has one of these needs.
func (r rule) onlyFor(n needs) rule {
	r.when = n
	return r
}

// exceptFor returns the rule, installed only while the host has none of these needs. It must be a shortcut: the chain must reach
// the same verdict without it.
func (r rule) exceptFor(n needs) rule {
	r.unless = n
	return r
}

// selection has a bit for each installed rule of a conditional chain, by its index. Zero means that the chain does not exist.
type selection uint64

// conditions returns the needs that the chain's rules depend on. The chain is conditional if there are any.
func (c chain) conditions() (out needs) {
	for _, r := range c.rules {
		out |= r.when | r.unless
	}
	return out
}

// wanted reports whether a host with these needs has the rule.
func (r rule) wanted(n needs) bool { return (r.when == 0 || r.when&n != 0) && r.unless&n == 0 }

// selectFor returns the rules that a host with these needs has.
func (c chain) selectFor(n needs) (out selection) {
	for i, r := range c.rules {
		if r.wanted(n) {
			out |= 1 << i
		}
	}
	return out
}

// widen returns the closest selection that is safe for these needs. It keeps rules that may serve other needs.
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
