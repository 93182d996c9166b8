package egress

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

const (
	// maxTTL is the maximum TTL that is honoured in a DNS answer. The TTL sets how long the firewall keeps allowing
	// an address that gets no traffic.
	maxTTL = 24 * time.Hour
	// slack is extra time for which the firewall allows an address from a DNS answer. If the answer is repeated within
	// this time, the firewall needs no update.
	slack = 10 * time.Second
	// maxHolders is the maximum number of DNS names that are remembered for one IP address or CNAME alias.
	maxHolders = 16
)

// holder is an allowed DNS name that has resolved to some IP address or CNAME alias. The address or alias stays allowed
// until all of its holders have expired.
type holder struct {
	name string
	// used is the time of the last DNS answer for the name, or of the last packet to the address. It is zero if there
	// has been neither since this process started. valid is the time at which the answer's TTL ends.
	used, valid time.Time
	// forgeable is true if the container could have forged the DNS answer. Policies trust such an answer only in audit
	// mode.
	forgeable bool
}

// holders lists the allowed DNS names that have resolved to one IP address or CNAME alias. The most recently answered
// name comes first. The list is copied on write.
type holders []holder

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// until returns the time at which the DNS answer h expires, and no longer allows traffic to its address. It returns the
// zero Time if the policies do not allow the name or do not trust the answer.
func (r *rules) until(h holder) time.Time {
	if (h.forgeable && !r.Audit) || !r.resolves(h.name) {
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

// keepOpen returns the longest KeepOpen duration among the policies that allow a DNS name. The result is never less than
// netstate.GrantIdleTime.
func (r *rules) keepOpen(name string) time.Duration {
	longest := netstate.GrantIdleTime
	for _, x := range r.indexes {
		if x.keepOpen > longest && x.resolves(name) {
			longest = x.keepOpen
		}
	}
	return longest
}

// covers reports whether the list already has an up-to-date entry for h's DNS name, in which case h need not be added.
// An entry is up to date if its timestamps lag behind h's by at most 10 s (see slack).
func (all holders) covers(h holder) bool {
	return slices.ContainsFunc(all, func(has holder) bool {
		return has.name == h.name && has.forgeable == h.forgeable && !has.used.Add(slack).Before(h.used) && !has.valid.Add(slack).Before(h.valid)
	})
}

// with returns a copy of the list in which h is added or renewed. If the list is full, the oldest name in h's domain is
// evicted or, failing that, the oldest name overall. The many names that match one wildcard thus tend to displace only
// each other.
func (all holders) with(h holder) holders {
	out := holders{h}
	for _, has := range all {
		if has.name == h.name && has.forgeable == h.forgeable {
			out[0].used, out[0].valid = later(has.used, h.used), later(has.valid, h.valid)
		} else {
			out = append(out, has)
		}
	}
	if len(out) <= maxHolders {
		return out
	}
	_, domain, _ := strings.Cut(h.name, ".")
	for i := len(out) - 1; i > 0; i-- {
		if strings.HasSuffix(out[i].name, "."+domain) {
			return slices.Delete(out, i, i+1)
		}
	}
	return out[:maxHolders]
}

// without returns a filtered copy of the list. It omits each entry for which the callback returns true.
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
	// ports are the destination ports that the firewall allows at the address, sorted.
	ports []netstate.GrantPort
	until time.Time
	// hasForgotten is true if a name that resolved to the address may be missing from holders for lack of room.
	hasForgotten bool
}

// grantOf returns the ports and expiry that the policies allow for an address to which the given DNS names resolved.
func (r *rules) grantOf(address netip.Addr, all holders) (g grant) {
	var ranges, unchecked []cnm.PolicyPorts
	for _, h := range all {
		if ports, until := r.ports(h.name, address), r.until(h); len(ports) > 0 && !until.IsZero() {
			g.holders, g.until, ranges = append(g.holders, h), later(g.until, until), append(ranges, ports...)
			unchecked = append(unchecked, r.uncheckedPorts(h.name, address)...)
		}
	}
	g.ports = listPorts(ranges, unchecked)
	slices.SortFunc(g.ports, comparePorts)
	return g
}

func comparePorts(a, b netstate.GrantPort) int {
	order := cmp.Or(cmp.Compare(a.Protocol, b.Protocol), cmp.Compare(a.Port, b.Port))
	switch {
	case order != 0 || a.Checked == b.Checked:
		return order
	case a.Checked:
		return 1
	}
	return -1
}

func isChecked(p netstate.GrantPort) bool { return p.Checked }

// storedNames returns the names that the firewall keeps for the next daemon process.
func (g grant) storedNames() []string {
	if g.hasForgotten {
		return append(g.holders.trusted(), netstate.MoreNames)
	}
	return g.holders.trusted()
}

// lacking returns the ports that are open in g but not in other.
func (g grant) lacking(other grant) []netstate.GrantPort {
	return slices.DeleteFunc(slices.Clone(g.ports), func(p netstate.GrantPort) bool {
		_, has := slices.BinarySearchFunc(other.ports, p, comparePorts)
		return has
	})
}
