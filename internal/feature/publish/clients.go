package publish

import (
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/portmap"
)

// Policies decides which clients the userland proxy serves.
type Policies struct {
	// View returns the current records.
	View func() *cnm.View
	// Proxied applies the policies to a client of one port that enters by an endpoint.
	Proxied func(v *cnm.View, entry *cnm.Endpoint, port cnm.PortBinding, client netip.Addr) (allowed, restricted bool)
}

// check returns the client check for a holder's proxies. These start before their change is committed; until then its draft applies.
func (p Policies) check(draft *cnm.View, holder portmap.Holder, entry *cnm.Endpoint) portmap.ClientCheck {
	return func(port cnm.PortBinding, client netip.Addr) (allowed, restricted bool) {
		port.Sandbox = holder.ID != entry.Owner()
		for _, v := range []*cnm.View{p.View(), draft} {
			if ep := v.Endpoint(entry.ID); ep != nil && ep.SandboxID == entry.SandboxID {
				return p.Proxied(v, ep, port, client)
			}
		}
		return false, true
	}
}
