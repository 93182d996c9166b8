package cnm

import (
	"net/netip"
	"slices"
)

// Access marks a sandbox that holds no container, but acts as a router for one outside client: the host's own processes,
// or a WireGuard peer. It forwards that client's connections into its networks with SNAT, so that policies, services and
// DNS treat the client like any container. The zero value means an ordinary container.
type Access struct {
	Kind AccessKind `json:"kind,omitempty"`
	// Number selects the subnet from which a WireGuard peer and its sandbox take their tunnel addresses.
	Number uint16 `json:"number,omitempty"`
}

// AccessKind identifies the type of client that an access sandbox serves. It is also the value of LabelAccess.
type AccessKind string

// These are the kinds of client for which an access sandbox (see [Access]) can route traffic.
const (
	// AccessHost means that the access sandbox routes traffic for the host's own processes.
	AccessHost AccessKind = "host"
	// AccessPeer means that the access sandbox routes traffic for a WireGuard client.
	AccessPeer AccessKind = "peer"
)

// Labels on the endpoints of access sandboxes (see [Access]), with which policies can select a host or a WireGuard peer.
const (
	LabelAccess = "dnet.access"
	// LabelHost is a label on the endpoint that connects a host's own processes to a network. Its value is the host's
	// name.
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
		if (n.Driver == "bridge" || n.OneInterface()) && subnet.Gateway.IsValid() {
			out = append(out, subnet.Gateway.Addr())
		}
	}
	return out
}
