package cluster

import (
	"net/netip"
	"slices"
)

// IPv6Room is how much longer an IPv6 header is than an IPv4 one, in bytes.
const IPv6Room = 20

// Reach is what a host publishes so that others find a path to it through NAT and firewalls. Hosts that use an
// external cluster store do not publish it.
type Reach struct {
	// Key is the public key that authenticates the host in NAT traversal pings and to relays. Unlike the host's
	// WireGuard keys, it is never rotated.
	Key PublicKey `json:"key"`
	// NAT is true if the host accepts no inbound connections. Such a host has no Address.
	NAT bool `json:"nat,omitempty"`
	// Translated is true if the host's Address is not assigned to any of its interfaces, as behind 1:1 NAT.
	Translated bool `json:"translated,omitempty"`
	// Testing is true while a newly joined host is still waiting for replies to its UDP pings.
	Testing bool `json:"testing,omitempty"`
	// Blocked is true if the host's UDP pings to the other hosts got no reply. Its UDP traffic is then assumed to be
	// blocked.
	Blocked bool `json:"blocked,omitempty"`
	// Detour is true if the host reaches etcd only through another host.
	Detour bool `json:"detour,omitempty"`
	// Relay is true if the host offers to relay traffic between hosts that cannot reach each other directly.
	Relay bool `json:"relay,omitempty"`
	// Addresses are the addresses of the host's interfaces.
	Addresses []netip.Addr `json:"addresses,omitempty"`
	// Mappings are the public endpoints of the host's WireGuard ports, as seen from outside its NAT.
	Mappings []Mapping `json:"mappings,omitempty"`
}

// Mapping is a NAT mapping from a local port to a public address and port, as observed by another host.
type Mapping struct {
	Port   uint16         `json:"port"`
	Public netip.AddrPort `json:"public"`
}

// Equal reports whether r and o are both nil or have equal contents.
func (r *Reach) Equal(o *Reach) bool {
	if r == nil || o == nil {
		return r == o
	}
	return r.Key == o.Key && r.NAT == o.NAT && r.Translated == o.Translated && r.Testing == o.Testing && r.Blocked == o.Blocked &&
		r.Detour == o.Detour && r.Relay == o.Relay && slices.Equal(r.Addresses, o.Addresses) && slices.Equal(r.Mappings, o.Mappings)
}

// BehindNAT reports whether the host is behind NAT, including 1:1 NAT. Unencrypted tunnels do not work through NAT.
func (h Host) BehindNAT() bool { return h.Reach != nil && (h.Reach.NAT || h.Reach.Translated) }

// UsesIPv6 reports whether the host's WireGuard endpoint is an IPv6 address.
func (h Host) UsesIPv6() bool { return len(h.Keys) > 0 && h.Keys[0].Endpoint.Addr().Is6() }

// Steered reports whether two hosts need NAT traversal to reach each other, instead of using the endpoints in their
// records.
func Steered(a, b Host) bool {
	if a.Reach == nil || b.Reach == nil || len(a.Keys) == 0 || len(b.Keys) == 0 {
		return false
	}
	return a.BehindNAT() || b.BehindNAT() || a.Reach.Blocked || b.Reach.Blocked || a.UsesIPv6() != b.UsesIPv6()
}

// Path is the route that encrypted packets take to another host: direct or through a relay. The zero Path means
// unreachable.
type Path struct {
	// Endpoint is the destination of a direct path. It is the zero value for a relayed path.
	Endpoint netip.AddrPort
	// Relay is the ID of the relaying host, or empty for a direct path.
	Relay string
}
