package publish

import (
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/feature/policy"
	"github.com/docker/libnetwork/internal/portmap"
)

// clientCheck returns the function with which the userland proxies of one endpoint or sandbox check their clients
// against ingress policies. Proxies start before the change that publishes their ports is committed. Until the commit,
// the function reads the draft view, which already includes that change.
func (f *Feature) clientCheck(draft *cnm.View, holder portmap.Holder, entry *cnm.Endpoint) portmap.ClientCheck {
	return func(port cnm.PortBinding, client netip.Addr) (allowed, restricted bool) {
		port.Sandbox = holder.ID != entry.Owner()
		for _, v := range []*cnm.View{f.view, draft} {
			if ep := v.Endpoint(entry.ID); ep != nil && ep.SandboxID == entry.SandboxID {
				return policy.Proxied(v, ep, port, client)
			}
		}
		return false, true
	}
}
