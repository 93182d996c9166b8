package cluster

import (
	"context"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// IPv6Room is how much longer an IPv6 header is than an IPv4 one, in bytes.
const IPv6Room = 20

// Reach is what a host publishes so that others find a path to it through NAT and firewalls. Hosts of earlier releases, and those
// that share an external store, have none.
type Reach struct {
	// Key authenticates the host's pings, and the host at relays. Unlike its WireGuard keys, it is never rotated.
	Key PublicKey `json:"key"`
	// NAT says that the host cannot be called. It has no Address.
	NAT bool `json:"nat,omitempty"`
	// Translated says that the host's Address is on none of its links, as behind 1:1 NAT.
	Translated bool `json:"translated,omitempty"`
	// Testing says that the host has just joined, and wants its pings answered. Blocked says that they were not.
	Testing bool `json:"testing,omitempty"`
	Blocked bool `json:"blocked,omitempty"`
	// Detour says that the host reaches etcd only through another host.
	Detour bool `json:"detour,omitempty"`
	// Relay says that the host offers to relay.
	Relay bool `json:"relay,omitempty"`
	// Addresses are those of its links, and Mappings those of its WireGuard ports outside its NAT.
	Addresses []netip.Addr `json:"addresses,omitempty"`
	Mappings  []Mapping    `json:"mappings,omitempty"`
}

// Mapping is where another host has seen packets from a port come from.
type Mapping struct {
	Port   uint16         `json:"port"`
	Public netip.AddrPort `json:"public"`
}

// Equal reports whether both are nil, or say the same.
func (r *Reach) Equal(o *Reach) bool {
	if r == nil || o == nil {
		return r == o
	}
	return r.Key == o.Key && r.NAT == o.NAT && r.Translated == o.Translated && r.Testing == o.Testing && r.Blocked == o.Blocked &&
		r.Detour == o.Detour && r.Relay == o.Relay && slices.Equal(r.Addresses, o.Addresses) && slices.Equal(r.Mappings, o.Mappings)
}

// BehindNAT reports whether packets to and from the host are translated, which unencrypted tunnels do not survive.
func (h Host) BehindNAT() bool { return h.Reach != nil && (h.Reach.NAT || h.Reach.Translated) }

// UsesIPv6 reports whether the host's WireGuard endpoint is an IPv6 address.
func (h Host) UsesIPv6() bool { return len(h.Keys) > 0 && h.Keys[0].Endpoint.Addr().Is6() }

// Steered reports whether two hosts look for a path to each other, instead of using the endpoints in their records.
func Steered(a, b Host) bool {
	if a.Reach == nil || b.Reach == nil || len(a.Keys) == 0 || len(b.Keys) == 0 {
		return false
	}
	return a.BehindNAT() || b.BehindNAT() || a.Reach.Blocked || b.Reach.Blocked || a.UsesIPv6() != b.UsesIPv6()
}

// Site finds the paths from this host to others.
type Site interface {
	// Advertise turns what this host is on its links into what it publishes.
	Advertise(*Host)
	// Run finds paths until ctx is done, and Look tells it that other hosts have changed. Look must not block.
	Run(context.Context, Mesh)
	Look()
	// Paths returns those to the hosts that this one is Steered with, by id.
	Paths() map[string]Path
	// Trouble returns why paths cannot be found or relayed; nil if they can.
	Trouble() error
}

// Mesh is what a Site works with.
type Mesh struct {
	// Self returns this host as it is published, and Others the other hosts; nil before they are known.
	Self   func() Host
	Others func() []Host
	// View has this host's WireGuard links, and Steer is that of kernel.Host.
	View  *cnm.View
	Steer func(ctx context.Context, link string, decide func(PublicKey, netstate.Session) netstate.Course) error
	// Changed is called when Advertise has something new. It does not block.
	Changed func()
}

// Path is how encrypted packets get to another host. The zero Path is none.
type Path struct {
	// Endpoint is where a direct path leads, and Relay the id of the host that relays otherwise.
	Endpoint netip.AddrPort
	Relay    string
}
