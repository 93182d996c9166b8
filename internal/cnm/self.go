package cnm

import (
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/netstate"
)

// Self is the record of this host's end of the tunnels to other hosts. On a host outside any cluster, only ID is set.
type Self struct {
	// ID is the engine ID.
	ID string
	Underlay
	// Subnets are the private IPv4 subnets that the host has routes to. Other hosts avoid them for new networks.
	Subnets []netip.Prefix
	// Segments are the subnets of the host's Ethernet links, in which it can hold floating addresses.
	Segments []netip.Prefix
	// Candidacies lists the floating addresses that this host could take over, sorted by address. Each entry has this
	// host's status in the election that chooses the address's holder.
	Candidacies []Candidacy
	// Routed lists the routed floating addresses that this host's configuration names.
	Routed []netip.Addr
	// Floating lists the floating addresses of all services, sorted. No endpoint may get one of them.
	Floating []netip.Addr

	// WireGuard lists the host's WireGuard links, one for each of its keys. A host has two keys during a key rotation.
	// It sends through the first link in the list.
	WireGuard []WireGuardLink
	// NoWireGuard is the reason why the host cannot use encrypted networks; nil if it can.
	NoWireGuard error
	// Rotation is the sequence number of the last WireGuard key rotation that the host started.
	Rotation int
	// RotationWaits says what the current key rotation is waiting for; empty if it is not waiting.
	RotationWaits string

	IngressTunnels []IngressTunnel

	// SwarmAddress is the host's data path address in a Docker Swarm; zero until it has joined.
	SwarmAddress netip.Addr
	// SAs are the IPsec security associations of encrypted Swarm networks. While SAs is nil, the associations already
	// in the kernel are left alone.
	SAs []netstate.SAPair
}

// Underlay describes the path from this host to the others that share its store. MTUs are in bytes.
type Underlay struct {
	// Address is this host's underlay address; zero if it has no route to the other hosts.
	Address netip.Addr
	// LinkMTU is the MTU of the link that has the host's underlay address. PathMTU is the lowest path MTU to another
	// host if that is below LinkMTU, and zero otherwise.
	LinkMTU, PathMTU int
	// MTU is the lowest underlay MTU among all hosts. Zero means netstate.DefaultMTU.
	MTU int
}

// WireGuardLink is the WireGuard link for one of this host's keys.
type WireGuardLink struct {
	// Name and Address are derived from PublicKey.
	Name       string
	Address    netip.Addr
	PrivateKey netstate.Secret
	PublicKey  netstate.PublicKey
	// Port is the link's UDP port.
	Port uint16
}

// SelfOwner is the owner tag that [Change.Owners] returns for a change of this host's own record. Unlike tags such as
// "network/ID", it is only a placeholder and marks no kernel object.
const SelfOwner = "host"

// VTEP returns the address at which this host receives a network's VXLAN frames; the zero Addr if it receives none.
func (s *Self) VTEP(n *Network, encrypted bool) netip.Addr {
	switch {
	case n.Dynamic:
		return s.SwarmAddress
	case !encrypted:
		return s.Address
	case len(s.WireGuard) > 0:
		return s.WireGuard[0].Address
	}
	return netip.Addr{}
}

// SameLinks reports whether s and o have the same tunnel addresses and MTU settings, so that networks and containers
// need no update.
func (s *Self) SameLinks(o *Self) bool {
	return s.Address == o.Address && s.MTU == o.MTU && s.SwarmAddress == o.SwarmAddress
}

// Self returns this host's record, which is never nil.
func (v *View) Self() *Self {
	for _, c := range slices.Backward(v.changes) {
		if c.Self.Is != nil {
			return c.Self.Is
		}
	}
	if v.self != nil {
		return v.self
	}
	v.records.mu.RLock()
	defer v.records.mu.RUnlock()
	return v.records.self
}

// PinSelf returns a view that keeps returning the current Self record, even if a later commit replaces it.
func (v *View) PinSelf() *View { return &View{v.records, v.changes, v.Self()} }

// Tunneled returns the overlay networks, sorted by name.
func (v *View) Tunneled() []*Network {
	return slices.DeleteFunc(v.Networks(), func(n *Network) bool { return n.TunnelID == 0 })
}
