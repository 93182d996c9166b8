package cnm

import (
	"net/netip"
	"slices"
)

// Access marks a sandbox that is a gateway instead of a container: it forwards one client's connections (the host's, or
// a WireGuard peer's) into its networks with SNAT. Policies, services and DNS then treat the client like any container.
// The zero value means an ordinary container.
type Access struct {
	Kind AccessKind `json:"kind,omitempty"`
	// Number determines the tunnel addresses of a WireGuard peer.
	Number uint16 `json:"number,omitempty"`
}

// AccessKind identifies the type of client that an access sandbox serves. It is also the value of LabelAccess.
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
	// LabelHost holds the name of the host on a host-access endpoint.
	LabelHost = "dnet.host"
)

// IsHostAccess reports whether ep gives the host's own processes access to its network. Such an endpoint does not block
// the network's deletion.
func (v *View) IsHostAccess(ep *Endpoint) bool {
	sb := v.Sandbox(ep.SandboxID)
	return sb != nil && sb.Access.Kind == AccessHost
}

// InUse reports whether the network has any endpoint on this host other than the host-access endpoint.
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
