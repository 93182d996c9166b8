package identity

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// SameMAC describes another endpoint of network n, on any host, that has the MAC address of ep. It returns "" if there is none.
func SameMAC(v *cnm.View, n *cnm.Network, ep *cnm.Endpoint) string {
	if ep.MAC.IsZero() {
		return ""
	}
	for _, other := range v.EndpointsOf(n.ID) {
		if other.ID != ep.ID && other.MAC == ep.MAC {
			return fmt.Sprintf("endpoint %q", other.Name)
		}
	}
	if n.TunnelID == 0 || ep.Balanced { // no frame with this MAC address crosses a tunnel
		return ""
	}
	own := func(address netip.Addr) bool { return address == ep.IPv4.Addr() || address == ep.IPv6.Addr() }
	for _, other := range cnm.RemotesOf(v, n.ID).All() {
		// Skip a record with the same IP address. IPAM keeps these unique, so it must be a predecessor whose deletion has
		// not reached us yet.
		if other.MAC == ep.MAC && !slices.ContainsFunc(other.Addresses, own) {
			return fmt.Sprintf("%q on host %q", cmp.Or(cnm.RemoteName(other), other.Name), hostName(v, other.Node))
		}
	}
	return ""
}

func hostName(v *cnm.View, id string) string {
	for _, node := range cmp.Or(v.Cluster(), &cnm.Cluster{}).Nodes {
		if node.ID == id {
			return node.Name
		}
	}
	return id
}
