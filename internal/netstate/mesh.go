package netstate

import "net/netip"

// Mesh says how a namespace translates the connections that load balancers of a Docker Swarm send to it. All addresses are
// of IPv4, as in a swarm. The zero Mesh translates nothing.
type Mesh struct {
	// Link is the namespace's interface in the swarm's ingress network; empty if it has none. A task takes connections to
	// Ports by this link, and no others.
	Link string
	// Balancer says that the namespace is the host's load balancer. It takes connections to Ports by its other links, and
	// sends them on by Link, from its own address.
	Balancer bool
	Ports    []MeshPort
	// Direct maps virtual addresses of services to the namespace's own: in networks with direct server return, a load
	// balancer sends packets on without translating them.
	Direct map[netip.Addr]netip.Addr
}

// IsZero reports whether the namespace translates nothing.
func (m Mesh) IsZero() bool { return m.Link == "" && len(m.Direct) == 0 }

// MeshPort is a port that a swarm publishes on all hosts.
type MeshPort struct {
	Protocol Protocol
	Port     uint16
	// Targets take new connections in turns. Without targets these are dropped.
	Targets []netip.AddrPort
}
