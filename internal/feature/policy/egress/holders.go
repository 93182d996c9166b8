package egress

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

const (
	// longestTTL caps the TTL for which a DNS answer keeps an address open without any traffic.
	longestTTL = 24 * time.Hour
	// slack is added to the lifetime of each open address, so that repeated answers within that time need no firewall
	// update.
	slack = 10 * time.Second
	// mostHolders bounds the names that are remembered for one address or alias.
	mostHolders = 16
)

// holder is a DNS name that a policy allows and whose answer contained a given address or CNAME alias. That address or
// alias stays allowed until all such names have expired.
type holder struct {
	name string
	// used is the time of the last DNS answer or packet; zero if only an earlier daemon process saw one. valid is when
	// the answer's TTL ends.
	used, valid time.Time
	// forgeable is true if the container could have forged the answer. Such an answer counts only in audit mode.
	forgeable bool
}

// holders lists the DNS names because of which one address or CNAME alias is allowed, the most recently answered first.
// It is copied on write.
type holders []holder

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// until returns when the DNS answer h stops keeping its address open. It returns the zero Time if the policies do not
// allow the name or do not trust the answer.
func (r *rules) until(h holder) time.Time {
	if h.forgeable && !r.Audit || !r.resolves(h.name) {
		return time.Time{}
	}
	return later(h.valid, h.used.Add(r.keepOpen(h.name)))
}

// lastOf returns the latest expiry among the given DNS answers.
func (r *rules) lastOf(all holders) (until time.Time) {
	for _, h := range all {
		until = later(until, r.until(h))
	}
	return until
}

// keepOpen returns the longest KeepOpen among the policies that allow name, and at least GrantIdleTime.
func (r *rules) keepOpen(name string) time.Duration {
	longest := netstate.GrantIdleTime
	for _, x := range r.indexes {
		if x.keepOpen > longest && x.resolves(name) {
			longest = x.keepOpen
		}
	}
	return longest
}

// covers reports whether adding h to the list is unnecessary. That is so if the list has an entry for the same DNS name
// whose times are no earlier than h's times minus the constant slack.
func (all holders) covers(h holder) bool {
	return slices.ContainsFunc(all, func(has holder) bool {
		return has.name == h.name && has.forgeable == h.forgeable && !has.used.Add(slack).Before(h.used) && !has.valid.Add(slack).Before(h.valid)
	})
}

// with returns the list with h added or renewed. If the list is full, it prefers to evict the oldest name in the same
// domain as h, so that the many names matched by one wildcard displace only each other.
func (all holders) with(h holder) holders {
	out := holders{h}
	for _, has := range all {
		if has.name == h.name && has.forgeable == h.forgeable {
			out[0].used, out[0].valid = later(has.used, h.used), later(has.valid, h.valid)
		} else {
			out = append(out, has)
		}
	}
	if len(out) <= mostHolders {
		return out
	}
	_, domain, _ := strings.Cut(h.name, ".")
	for i := len(out) - 1; i > 0; i-- {
		if strings.HasSuffix(out[i].name, "."+domain) {
			return slices.Delete(out, i, i+1)
		}
	}
	return out[:mostHolders]
}

// without returns a copy of the list without the entries for which the predicate gone is true.
func (all holders) without(gone func(holder) bool) holders {
	return slices.DeleteFunc(slices.Clone(all), gone)
}

// trusted returns the DNS names whose answers the container could not have forged. Only these are stored in the
// firewall, for the next daemon process to take over.
func (all holders) trusted() (names []string) {
	for _, h := range all {
		if !h.forgeable {
			names = append(names, h.name)
		}
	}
	return names
}

// grant is the state of one address that DNS answers have opened for a container. The zero value means that the address
// is closed.
type grant struct {
	holders holders
	// ports are the open ports, sorted.
	ports []netstate.GrantPort
	until time.Time
}

// grantOf returns the ports and expiry that the policies allow for an address to which the given DNS names resolved.
func (r *rules) grantOf(all holders) (g grant) {
	var ranges []cnm.PolicyPorts
	for _, h := range all {
		if ports, until := r.ports(h.name), r.until(h); len(ports) > 0 && !until.IsZero() {
			g.holders, g.until, ranges = append(g.holders, h), later(g.until, until), append(ranges, ports...)
		}
	}
	for _, p := range merged(ranges) {
		for port := int(p.Port); port <= int(p.PortEnd) && len(g.ports) < portsEach; port++ {
			g.ports = append(g.ports, netstate.GrantPort{Protocol: netstate.Protocol(p.Protocol), Port: uint16(port)})
		}
	}
	slices.SortFunc(g.ports, comparePorts)
	return g
}

func comparePorts(a, b netstate.GrantPort) int {
	return cmp.Or(cmp.Compare(a.Protocol, b.Protocol), cmp.Compare(a.Port, b.Port))
}

// lacking returns the ports that are open in g but not in other.
func (g grant) lacking(other grant) []netstate.GrantPort {
	return slices.DeleteFunc(slices.Clone(g.ports), func(p netstate.GrantPort) bool {
		_, has := slices.BinarySearchFunc(other.ports, p, comparePorts)
		return has
	})
}
