package attach

import (
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// multicastRoutes returns the routes that send multicast and broadcast to the first overlay network that carries them.
// Without these, a program that names no interface would send packets and join groups through the default route, which
// leads to the gateway network.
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
