package publish

import (
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/feature/policy"
	"github.com/docker/libnetwork/internal/portmap"
)

// clientCheck returns a callback that checks a client's address against ingress policies. The userland proxies of one
// endpoint or sandbox call it. A proxy starts before the change that publishes its port is committed. Until that
// commit, the callback reads the "draft" view, which already includes the change.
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
