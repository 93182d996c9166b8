package core

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// Ranked orders the endpoints of a sandbox by which is to give the default route: the highest
// priority, then the name of the network, then the first that joined. For each address family
// the first that has a gateway does. Use Listed for anything but routes.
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

// Listed returns a sandbox's endpoints in the order in which users and programs see them: as Ranked does, but with the
// gateway network last, whatever the names and priorities of the others.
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

// OwnAddresses returns the addresses that a sandbox's name stands for, in the order of Listed. Its neighbours cannot reach it on
// the gateway network, so those addresses are left out unless it has no other in either family.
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

// Gateway4 and Gateway6 return an endpoint's gateway of a family.
func Gateway4(ep *cnm.Endpoint) netip.Addr { return ep.Gateway4 }

// Gateway6 is Gateway4 for IPv6.
func Gateway6(ep *cnm.Endpoint) netip.Addr { return ep.Gateway6 }

// FirstWith returns the first endpoint that has a gateway, or nil.
func FirstWith(ranked []*cnm.Endpoint, gateway func(*cnm.Endpoint) netip.Addr) *cnm.Endpoint {
	for _, ep := range ranked {
		if gateway(ep).IsValid() {
			return ep
		}
	}
	return nil
}

// Publishing returns the endpoint that publishes what its sandbox asks for: the one with the
// default route for IPv4, or if there is none, for IPv6. It may be nil.
func Publishing(v *cnm.View, members []*cnm.Endpoint) *cnm.Endpoint {
	ranked := Ranked(v, members)
	if ep := FirstWith(ranked, Gateway4); ep != nil {
		return ep
	}
	return FirstWith(ranked, Gateway6)
}

// Reached returns the endpoints by which the outside reaches a sandbox: those with the default routes. Either may be nil.
func Reached(v *cnm.View, sandboxID string) (four, six *cnm.Endpoint) {
	ranked := Ranked(v, v.Members(sandboxID))
	return FirstWith(ranked, Gateway4), FirstWith(ranked, Gateway6)
}

// NextHop returns the address that packets are sent to; the zero Addr where everything is on the
// link.
func NextHop(gateway netip.Addr) netip.Addr {
	if gateway.IsUnspecified() {
		return netip.Addr{}
	}
	return gateway
}
