package attach

import (
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// multicastRoutes returns a sandbox's routes for multicast and broadcast. They point to the sandbox's highest-priority
// overlay network that has multicast enabled. The routes are for programs that send packets or join groups without
// choosing an interface. Such programs would otherwise use the default route, which leads to the default gateway
// network instead of the overlay.
func (f *Feature) multicastRoutes(v *cnm.View, ranked []*cnm.Endpoint) (out []netstate.Route) {
	var has4, has6 bool
	for _, ep := range ranked {
		if !f.CarriesMulticast(v.Network(ep.NetworkID)) {
			continue
		}
		if !has4 && ep.IPv4.IsValid() {
			has4, out = true, append(out, netstate.MulticastRoutes4(ep.Interface)...)
		}
		if !has6 && ep.IPv6.IsValid() {
			has6, out = true, append(out, netstate.MulticastRoute6(ep.Interface))
		}
	}
	return out
}

// CarriesMulticast reports whether n is an overlay network that copies multicast to all its hosts.
func (f *Feature) CarriesMulticast(n *cnm.Network) bool {
	if n == nil || n.TunnelID == 0 {
		return false
	}
	return f.drivers.PlanOf(n).Multicast
}
