package attach

import (
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/netconfig"
)

// recordRoutes adds a network's static routes to the record of an endpoint that joins a sandbox.
func recordRoutes(v *cnm.View, n *cnm.Network, ep *cnm.Endpoint, sb *cnm.Sandbox) {
	routes := netconfig.EndpointRoutes(n, ep)
	if len(routes) == 0 || sb.Access.Kind != "" { // an access sandbox must reach nothing but its networks
		return
	}
	if sb.Namespace.Kind != cnm.Handover {
		ep.Routes = slices.Concat(ep.Routes, routes)
		return
	}

	// Docker adds the routes itself. Its protocol has no metric, and it fails if a destination already has a route.
	taken := routedDestinations(v, sb)
	for _, route := range routes {
		if !taken[route.Destination] {
			taken[route.Destination] = true
			ep.Routes = append(ep.Routes, cnm.StaticRoute{Destination: route.Destination, NextHop: route.NextHop})
		}
	}
}

// routedDestinations returns the destinations to which a Docker container has a route through our networks. Such a
// container may have several sandboxes.
func routedDestinations(v *cnm.View, sb *cnm.Sandbox) map[netip.Prefix]bool {
	namespace, _ := sb.Labels[cnm.LabelEngineNamespace].(string)
	taken := make(map[netip.Prefix]bool)

	for _, other := range v.Sandboxes() {
		sameContainer := other.ID == sb.ID || (namespace != "" && other.Labels[cnm.LabelEngineNamespace] == namespace)
		if !sameContainer {
			continue
		}

		for _, ep := range v.Members(other.ID) {
			taken[ep.IPv4.Masked()] = true
			taken[ep.IPv6.Masked()] = true
			for _, route := range ep.Routes {
				taken[route.Destination] = true
			}
		}
	}
	return taken
}

// addStaticRoutes appends the static routes of a sandbox's networks to its other routes. The endpoints must be sorted as
// core.Ranked returns them: of two routes with the same destination and metric, the first wins. No route replaces the one
// to a subnet that the container is attached to.
func addStaticRoutes(routes []netstate.Route, v *cnm.View, ranked []*cnm.Endpoint) []netstate.Route {
	for _, ep := range ranked {
		n := v.Network(ep.NetworkID)
		if n == nil || len(ep.Routes) == 0 { // recordRoutes has given the endpoint none, as in an access sandbox
			continue
		}

		for _, r := range netconfig.EndpointRoutes(n, ep) {
			connected := slices.ContainsFunc(ranked, func(member *cnm.Endpoint) bool {
				return member.IPv4.Masked() == r.Destination || member.IPv6.Masked() == r.Destination
			})
			taken := slices.ContainsFunc(routes, func(other netstate.Route) bool {
				return other.Destination == r.Destination && other.Metric == r.Metric
			})
			if !connected && !taken {
				routes = append(routes, netstate.Route{Destination: r.Destination, Gateway: r.NextHop, Link: ep.Interface, Metric: r.Metric})
			}
		}
	}
	return routes
}
