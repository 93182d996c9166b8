package server

import (
	"slices"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/plugin/protocol"
)

// multicastRoutes returns the static routes that send a container's IPv4 multicast to the endpoint's overlay network.
// Only the container's first multicast network gets them, because Docker fails to add a route that already exists.
// Docker cannot add the IPv6 route, which belongs in the local table.
func (s *Server) multicastRoutes(ep *engine.Endpoint, sandboxKey string) (out []protocol.StaticRoute) {
	v := s.controller.View()
	carries := func(ep *engine.Endpoint) bool {
		n := v.Network(ep.NetworkID)
		return n != nil && ep.IPv4.IsValid() && s.controller.CarriesMulticast(n)
	}
	if !carries(ep) {
		return nil
	}
	for _, sb := range v.Sandboxes() {
		if sb.Labels[LabelKey] == sandboxKey && slices.ContainsFunc(v.Members(sb.ID), func(other *engine.Endpoint) bool { return other.ID != ep.ID && carries(other) }) {
			return nil
		}
	}
	for _, route := range netstate.MulticastRoutes4(ep.Interface) {
		out = append(out, protocol.StaticRoute{Destination: route.Destination.String(), RouteType: protocol.RouteConnected})
	}
	return out
}
