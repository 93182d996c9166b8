package doctor

import (
	"cmp"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// checkLeases reports containers whose DHCP leases have expired or will expire soon. The DHCP server may give an
// expired address to another machine.
func (x *examination) checkLeases() []complaint {
	names := make(map[string]string)
	for _, n := range x.Records.Networks {
		names[n.ID] = n.Name
	}
	endpoints := slices.Clone(x.Records.Endpoints)
	slices.SortFunc(endpoints, func(a, b *cnm.Endpoint) int {
		return cmp.Or(cmp.Compare(names[a.NetworkID], names[b.NetworkID]), cmp.Compare(a.Name, b.Name))
	})
	now := time.Now()
	var out []complaint
	for _, ep := range endpoints {
		switch l := ep.Lease; {
		case l == nil:
		case l.Ended(now):
			out = append(out, wrong("check why the server does not renew the lease; the daemon retries every 30 seconds",
				"%s on network %q: DHCP server %s leased %s only until %s, and may give it to another machine",
				ep.Name, names[ep.NetworkID], l.Server, ep.IPv4.Addr(), l.End.Format(time.DateTime)))
		case !l.Rebind.IsZero() && !now.Before(l.Rebind):
			out = append(out, warn("check that the server is running and reachable through link "+l.Segment.Link,
				"%s on network %q: no DHCP server has renewed its lease of %s, which expires at %s", ep.Name, names[ep.NetworkID], ep.IPv4.Addr(), l.End.Format(time.DateTime)))
		}
	}
	return out
}
