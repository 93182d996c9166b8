package netstate

import "net/netip"

// IngressSlots is the number of load-balancing slots of a published port. A hash of the client's address and port
// selects the slot, and so the backend. The number is constant so that all hosts choose alike.
const IngressSlots = 256

// ServiceMark is the bit of the packet mark that forwarded packets carry, in both directions, if this host has translated their
// connection to a backend of a published service. Docker's firewall accepts them by it. ServiceMarkText is its value/mask form.
const (
	ServiceMark     = 0x8000000
	ServiceMarkText = "0x8000000/0x8000000"
)

// Ingress is a host's forwarding table for service ports published on all hosts of a cluster. The host that receives a
// packet forwards it unchanged to a host with a backend, which applies DNAT; replies return through the first host. An
// Ingress without ports means no table.
type Ingress struct {
	// Links are the tunnels over which hosts forward packets to each other.
	Links []string
	// Hosts are the other hosts of the cluster.
	Hosts []IngressHost
	Ports []IngressPort
	// Disconnected are the addresses of this host's backends that have left since the last table, together with their port.
	Disconnected []netip.Addr
	// Filters are the FilterClients and AllowClients of this host's backends.
	Filters []Intent
	// MTU is the size in bytes of the largest packet that fits into a tunnel. The TCP MSS of forwarded connections is
	// clamped to it.
	MTU int
	// Mask selects the connection mark bits that identify the host a connection was forwarded from or to. They must be
	// contiguous, and at least two.
	Mask uint32
	// IPv4Only says that no tunnel carries IPv6, and no port has IPv6 slots.
	IPv4Only bool
}

// IngressHost is another host that packets are forwarded to or received from.
type IngressHost struct {
	// Number identifies the host in this host's connection marks, starting at 1.
	Number int
	// MAC is the address of the host's end of the tunnel.
	MAC MAC
	// IPv4 and IPv6 are placeholder addresses that route to the host. They never appear in a packet outside this host.
	IPv4, IPv6 netip.Addr
}

// IngressPort is a published port, or a range of them. IPv4 and IPv6 have IngressSlots slots, or none for a family that no member takes.
type IngressPort struct {
	Protocol Protocol
	Port     uint16
	// PortEnd, if it is not zero, ends a range. Targets have the backends' port for Port, and the others follow one by one.
	PortEnd uint16
	// Floating is set for a port at a floating address. It overrides a port of the same number without one.
	Floating netip.Addr
	// Closed is true if another program has bound the port on this host. The host then accepts only connections
	// forwarded by other hosts.
	Closed bool
	// Addresses are the only ones at which it is published; none means all. With 127.0.0.1, the host's own processes reach
	// it at any address, because the userland proxy is one of them.
	Addresses  []netip.Addr
	IPv4, IPv6 []IngressSlot
	// Backends are all that may keep their UDP flows or TCP connections, draining and unhealthy ones too.
	Backends []IngressBackend
}

// Last returns the last port of the range, or the only port.
func (p IngressPort) Last() uint16 { return max(p.Port, p.PortEnd) }

// IngressBackend is a destination for flows of one address family: another host, by its number, or a Target on this
// host.
type IngressBackend struct {
	IPv6   bool
	Host   int
	Target netip.AddrPort
}

// IngressSlot is the destination of the connections that hash to one slot.
type IngressSlot struct {
	// Host is the number of the host to forward to; zero means this host.
	Host int
	// Target is the local backend for connections that are handled on this host; zero if there is none.
	Target netip.AddrPort
}
