package cnm

import (
	"net/netip"
	"slices"
)

// Access marks a sandbox that is no container: it forwards the connections of one client into its networks, with SNAT. To
// policies, services and DNS the client is then a container like any other. The zero Access is a container.
type Access struct {
	Kind AccessKind `json:"kind,omitempty"`
	// Number selects the addresses of a peer's tunnel.
	Number uint16 `json:"number,omitempty"`
}

// AccessKind says who the client of an access sandbox is. It is also the value of LabelAccess.
type AccessKind string

// Kinds of client.
const (
	// AccessHost is the host's own processes.
	AccessHost AccessKind = "host"
	// AccessPeer is a WireGuard client.
	AccessPeer AccessKind = "peer"
)

// Labels by which policies select the endpoints of access sandboxes.
const (
	LabelAccess = "dnet.access"
	// LabelHost has the name of the host.
	LabelHost = "dnet.host"
)

// IsHostAccess reports whether an endpoint is the host's own. It does not keep its network from being deleted.
func (v *View) IsHostAccess(ep *Endpoint) bool {
	sb := v.Sandbox(ep.SandboxID)
	return sb != nil && sb.Access.Kind == AccessHost
}

// InUse reports whether a network has an endpoint here, besides that for host access.
func (v *View) InUse(networkID string) bool {
	for _, ep := range v.EndpointsOf(networkID) {
		if !v.IsHostAccess(ep) {
			return true
		}
	}
	return false
}

// HostAddresses returns the host's own addresses in the network.
func (n *Network) HostAddresses() (out []netip.Addr) {
	for _, subnet := range slices.Concat(n.Subnets4, n.Subnets6) {
		if subnet.Host.IsValid() {
			out = append(out, subnet.Host.Addr())
		}
		if n.Driver == "bridge" && subnet.Gateway.IsValid() {
			out = append(out, subnet.Gateway.Addr())
		}
	}
	return out
}
