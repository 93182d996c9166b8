package cnm

import (
	"net/netip"
	"slices"
)

// Relay is the userland proxy's decision about an IPv6 client of a published service: where to relay it, or why to refuse
// it.
type Relay struct {
	// Refusal is zero if the client is relayed.
	Refusal RelayRefusal
	// Target is the published port at an IPv4 address of this host or, if Direct is true, a local backend.
	Target netip.AddrPort
	Direct bool
}

// RelayRefusal is a reason for which the userland proxy refuses a client.
type RelayRefusal int

// Values of RelayRefusal.
const (
	// RelayNoBackend means that no backend with IPv4 is ready.
	RelayNoBackend RelayRefusal = iota + 1
	// RelayNoIPv4 means that the backends are on other hosts, and this one has no IPv4 address to connect from.
	RelayNoIPv4
	// RelayDenied means that the policies of a backend do not allow the client.
	RelayDenied
	// RelayUnknownPolicies means that a backend on another host has policies that only its host can evaluate.
	RelayUnknownPolicies
)

// OthersRestrict reports whether the policies of a local backend's other networks may refuse a client of its published
// service, even though the service's own network allows that client. target is the container's address at which the
// connections arrive. When in doubt, it returns true.
func OthersRestrict(v *View, backend *Endpoint, target netip.Addr) bool {
	sb, members := v.Sandbox(backend.SandboxID), v.Members(backend.SandboxID)
	if sb == nil || !slices.ContainsFunc(members, func(ep *Endpoint) bool { return ep.ID != backend.ID && len(RulesOf(v, ep)) > 0 }) {
		return false
	}
	// The policies of a container's overlay networks form one allow list. So if the backend's own network has policies for
	// it, the other overlay networks' policies can only allow more clients.
	unselected := len(RulesOf(v, backend)) == 0
	entry := slices.IndexFunc(members, func(ep *Endpoint) bool { return slices.Contains(Addresses(ep), target) })
	switch {
	case entry < 0: // on a bridge of the runtime's, which enforces none unless it is the gateway
		return sb.Runtime.Uplink.Gateway != "" && unselected
	case members[entry].ID == backend.ID:
		return unselected || slices.ContainsFunc(members, func(ep *Endpoint) bool { return !(Attached{Network: v.Network}).onOverlay(ep) })
	}
	n := v.Network(members[entry].NetworkID)
	return unselected || n == nil || !n.IsGateway() || len(n.Policies) > 0 || !backend.SeeksGateway
}
