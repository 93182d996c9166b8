package attach

import (
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// lowerMTU applies the MTU from an endpoint's DHCP lease to the endpoint's interface, unless the interface already has a
// lower MTU. It edits the desired kernel state (the "parts" parameter) in place.
func lowerMTU(parts []netstate.Part, ep *cnm.Endpoint, namespace string) {
	if ep.Lease == nil || ep.Lease.MTU == 0 {
		return
	}
	for _, part := range parts {
		for i, link := range part.Links {
			if part.Namespace == namespace && link.Name == ep.Interface && (link.MTU == 0 || link.MTU > ep.Lease.MTU) {
				part.Links[i].MTU = ep.Lease.MTU
			}
		}
	}
}

// leasedRoutes returns the static routes that DHCP servers gave a sandbox's endpoints. The endpoints must be sorted by
// priority, as core.Ranked returns them. Routes into the container's own subnets are ignored, to keep a DHCP server
// from diverting that traffic.
func leasedRoutes(v *cnm.View, ranked []*cnm.Endpoint) (out []netstate.Route) {
	for _, ep := range ranked {
		if n := v.Network(ep.NetworkID); ep.Lease == nil || n == nil || n.Internal {
			continue
		}
		for _, r := range ep.Lease.Routes {
			if !attached(ranked, r.Destination) && (!r.NextHop.IsValid() || ep.IPv4.Contains(r.NextHop)) &&
				!slices.ContainsFunc(out, func(o netstate.Route) bool { return o.Destination == r.Destination }) {
				out = append(out, netstate.Route{Destination: r.Destination, Gateway: r.NextHop, Link: ep.Interface})
			}
		}
	}
	return out
}

// attached reports whether a destination is within the subnet of one of the endpoints.
func attached(members []*cnm.Endpoint, destination netip.Prefix) bool {
	return slices.ContainsFunc(members, func(ep *cnm.Endpoint) bool {
		return ep.IPv4.Contains(destination.Addr()) && destination.Bits() >= ep.IPv4.Bits()
	})
}
