package netstate

import "net/netip"

// Mesh is a namespace's NAT table for connections from Docker Swarm's load balancers. All addresses are IPv4, as in a
// swarm. The zero Mesh translates nothing.
type Mesh struct {
	// Link is the namespace's interface in the swarm's ingress network; empty if it has none. On this link, a task
	// accepts only connections to the ports listed in Ports.
	Link string
	// Balancer is true if the namespace is the host's load balancer. The namespace then accepts connections to the
	// published ports on its other links, and forwards them into the ingress network with SNAT.
	Balancer bool
	Ports    []MeshPort
	// Direct maps service VIPs to the namespace's own addresses. It is used with direct server return, where load
	// balancers forward packets without NAT.
	Direct map[netip.Addr]netip.Addr
}

// IsZero reports whether m is empty, which means that the namespace needs no NAT rules for the routing mesh.
func (m Mesh) IsZero() bool { return m.Link == "" && len(m.Direct) == 0 }

// MeshPort is a port that a swarm publishes on all hosts.
type MeshPort struct {
	Protocol Protocol
	Port     uint16
	// Targets receive new connections in round-robin order. Without targets, connections are dropped.
	Targets []netip.AddrPort
}
