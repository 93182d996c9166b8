package access

import (
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/overlay"
	"github.com/docker/libnetwork/internal/netstate"
)

// On a network with one_interface, the host already has a route to the subnet, through the network's bridge. It needs that
// route for its own containers' outbound traffic and published ports. So with host access, two more specific routes lead
// the subnet to the access sandbox, and each local container keeps a route of its own through the bridge.

// routedPrefixes returns the destinations of the host's routes to the access sandbox for one network.
func routedPrefixes(n *cnm.Network) (out []netip.Prefix) {
	if !n.OneInterface() {
		return subnetsOf(n)
	}

	for _, subnet := range subnetsOf(n) {
		for _, half := range netstate.SubnetRoutes("", subnet, 0) {
			out = append(out, half.Destination)
		}
	}
	return out
}

// localRoutes returns the host's routes to the local containers that a change affects. The routes belong to the network,
// as its bridge does.
func localRoutes(v *cnm.View, c *cnm.Change) (out []netstate.Part) {
	var endpoints []*cnm.Endpoint
	networkIDs := c.NetworkIDs()
	for _, id := range networkIDs {
		if hasLocalRoutes(v.Network(id)) {
			endpoints = append(endpoints, v.EndpointsOf(id)...)
		}
	}
	if c.Found == nil { // a sandbox's repair has not observed the network's routes
		for _, id := range c.SandboxIDs() {
			for _, ep := range v.Members(id) {
				if hasLocalRoutes(v.Network(ep.NetworkID)) && !slices.Contains(networkIDs, ep.NetworkID) {
					endpoints = append(endpoints, ep)
				}
			}
		}
	}

	for _, ep := range endpoints {
		if sb := v.Sandbox(ep.SandboxID); sb == nil || sb.Access.Kind != "" {
			continue
		}

		n := v.Network(ep.NetworkID)
		part := netstate.Part{Owner: n.Owner()}
		for _, address := range cnm.Addresses(ep) {
			part.Routes = append(part.Routes, netstate.Route{Destination: netip.PrefixFrom(address, address.BitLen()), Link: overlay.BridgeName(n.ID)})
		}
		out = append(out, part)
	}
	return out
}

func hasLocalRoutes(n *cnm.Network) bool { return n != nil && n.HostAccess && n.OneInterface() }
