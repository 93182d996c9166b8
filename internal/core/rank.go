package core

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// Ranked sorts a sandbox's endpoints by preference for the default route: highest priority, then network name, then
// join order. For each address family, the first endpoint with a gateway provides the route. Use Listed for anything
// other than routes.
func Ranked(v *cnm.View, members []*cnm.Endpoint) []*cnm.Endpoint {
	name := func(ep *cnm.Endpoint) string {
		if n := v.Network(ep.NetworkID); n != nil {
			return n.Name
		}
		return ep.NetworkID
	}
	return slices.SortedFunc(slices.Values(members), func(a, b *cnm.Endpoint) int {
		return cmp.Or(cmp.Compare(b.Priority, a.Priority), cmp.Compare(name(a), name(b)), cmp.Compare(a.Order, b.Order))
	})
}

// Listed returns a sandbox's endpoints in the order in which users and programs see them: by priority, network name and
// join order (see [Ranked]), except that the default gateway network always comes last.
func Listed(v *cnm.View, sandboxID string) []*cnm.Endpoint {
	var own, gateways []*cnm.Endpoint
	for _, ep := range Ranked(v, v.Members(sandboxID)) {
		if onGatewayNetwork(v, ep) {
			gateways = append(gateways, ep)
		} else {
			own = append(own, ep)
		}
	}
	return append(own, gateways...)
}

// OwnAddresses returns the addresses that a sandbox's name resolves to, in the order of [Listed]. Addresses on the
// default gateway network are unreachable for other containers, and are included only if the sandbox has no other
// address.
func OwnAddresses(v *cnm.View, sandboxID string) (out []netip.Addr) {
	for _, ep := range Listed(v, sandboxID) {
		if len(out) == 0 || !onGatewayNetwork(v, ep) {
			out = append(out, cnm.Addresses(ep)...)
		}
	}
	return out
}

func onGatewayNetwork(v *cnm.View, ep *cnm.Endpoint) bool {
	n := v.Network(ep.NetworkID)
	return n != nil && n.IsGateway()
}

// Gateway4 returns an endpoint's IPv4 gateway, for use with FirstWith.
func Gateway4(ep *cnm.Endpoint) netip.Addr { return ep.Gateway4 }

// Gateway6 returns an endpoint's IPv6 gateway, for use with FirstWith.
func Gateway6(ep *cnm.Endpoint) netip.Addr { return ep.Gateway6 }

// FirstWith returns the first endpoint for which the gateway callback returns a valid address, or nil if there is none.
func FirstWith(ranked []*cnm.Endpoint, gateway func(*cnm.Endpoint) netip.Addr) *cnm.Endpoint {
	for _, ep := range ranked {
		if gateway(ep).IsValid() {
			return ep
		}
	}
	return nil
}

// Publishing returns the endpoint through which a sandbox's own ports are published: the one with the IPv4 default
// route, or else the IPv6 one. It may be nil.
func Publishing(v *cnm.View, members []*cnm.Endpoint) *cnm.Endpoint {
	ranked := Ranked(v, members)
	if ep := FirstWith(ranked, Gateway4); ep != nil {
		return ep
	}
	return FirstWith(ranked, Gateway6)
}

// Reached returns the endpoints through which external traffic reaches a sandbox: those with the IPv4 and IPv6 default
// routes. Either may be nil.
func Reached(v *cnm.View, sandboxID string) (four, six *cnm.Endpoint) {
	ranked := Ranked(v, v.Members(sandboxID))
	return FirstWith(ranked, Gateway4), FirstWith(ranked, Gateway6)
}

// NextHop returns the next hop for a gateway address, or the zero Addr if it is unspecified, meaning an on-link route.
func NextHop(gateway netip.Addr) netip.Addr {
	if gateway.IsUnspecified() {
		return netip.Addr{}
	}
	return gateway
}
