package overlay

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// Docker gives each subnet of a swarm network its own VNI and bridge, and routes between them on the sending host. Here all subnets share
// one bridge, with a VXLAN link for each VNI. Either way a frame travels with the VNI of its destination's subnet.

// TunnelIDs returns the VNIs in the options of a swarm network, and reports whether the list is valid.
func TunnelIDs(options map[string]string) (ids []int, valid bool) {
	list, given := options[optTunnelID]
	if !given {
		return nil, true
	}
	for text := range strings.SplitSeq(list, ",") {
		id, err := strconv.Atoi(strings.TrimSpace(text))
		if err != nil || id < 1 || id > cnm.LastNetworkTunnelID || slices.Contains(ids, id) {
			return nil, false
		}
		ids = append(ids, id)
	}
	return ids, true
}

// tunnelIDs returns the VNIs that a network uses, in the order of its IPv4 subnets. Swarm managers also allocate a VNI
// for each IPv6 subnet. Those VNIs are omitted, because no host uses them.
func (o options) tunnelIDs(n *cnm.Network) []int {
	ids := append([]int{n.TunnelID}, o.moreTunnelIDs...)
	return ids[:min(len(ids), max(len(n.Subnets4), 1))]
}

// tunnelName returns the name of the VXLAN link for the network's VNI with the given index.
func tunnelName(networkID string, index int) string {
	if index > 0 {
		sum := sha256.Sum256(fmt.Appendf(nil, "tunnel %d %s", index, networkID))
		networkID = hex.EncodeToString(sum[:])
	}
	return netstate.TunnelPrefix + networkID[:min(12, len(networkID))]
}

// routeSubnets stores on-link routes to a swarm network's other IPv4 subnets in ep.Routes, and returns the same routes
// for the kernel.
func routeSubnets(n *cnm.Network, ep *cnm.Endpoint) (routes []netstate.Route) {
	if !n.Dynamic || !ep.IPv4.IsValid() {
		return nil
	}
	ep.Routes = nil
	for _, subnet := range n.Subnets4 {
		if to := subnet.Pool.Prefix.Masked(); !to.Contains(ep.IPv4.Addr()) {
			ep.Routes = append(ep.Routes, cnm.StaticRoute{Destination: to})
			routes = append(routes, netstate.Route{Destination: to, Link: ep.Interface})
		}
	}
	return routes
}
