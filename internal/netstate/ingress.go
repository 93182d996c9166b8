package netstate

import (
	"crypto/subtle"
	"net/netip"
)

// IngressSlots is the number of load-balancing slots of a published port with few backends. A hash of the client's
// address and port selects the slot, and so the backend.
const IngressSlots = 256

// IngressSizes returns the numbers of slots that a published port can have, in ascending order. There are few, because
// each needs its own firewall rules.
func IngressSizes() []int { return []int{IngressSlots, 1024, 8192} }

// ServiceMark is a bit of the packet mark that lets Docker's firewall accept service traffic. The bit is set on the
// forwarded packets, in both directions, of each connection that this host has DNATed to a backend of a published
// service. ServiceMarkText is the same bit in value/mask form.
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
	// MayStay lists the ports whose new connections are counted, and may be given to a local backend regardless of their
	// slot. Each must have a ready local backend.
	MayStay []ServicePort
	// Disconnected lists the IP addresses of local backends whose open TCP connections must be reset, because the
	// backends have left their networks since the previous table was applied. The reset affects only published ports
	// that this table removes, or whose port range it resizes.
	Disconnected []netip.Addr
	// Filters are the FilterClients and AllowClients rules, which restrict the clients that may reach this host's
	// backends.
	Filters []Intent
	// Hairpins lists the subnets of other programs' bridges that have local backends. HairpinPorts lists the bridge ports of
	// these backends. A container on such a bridge needs hairpin NAT to reach a backend on the same bridge, including
	// itself.
	Hairpins     []IngressHairpin
	HairpinPorts []string
	// MTU is the size in bytes of the largest packet that fits into a tunnel. The TCP MSS of forwarded connections is
	// clamped to it.
	MTU int
	// BackendMTU is the lowest MTU, in bytes, of the overlay networks through which published ports can enter a backend. It
	// is zero if there is no such network, or if all of them accept any packet that fits through an ingress tunnel.
	BackendMTU int
	// Mask selects the bits of the connection mark that identify the other host of a forwarded connection. The mask
	// must have at least two bits, and they must be contiguous.
	Mask uint32
	// IPv4Only says that no tunnel carries IPv6, and no port has IPv6 slots.
	IPv4Only bool
}

// IngressHairpin is a subnet on another program's bridge that needs hairpin NAT.
type IngressHairpin struct {
	Bridge string
	Subnet netip.Prefix
}

// IngressHost is another host that packets are forwarded to or received from.
type IngressHost struct {
	// Number is the value that stands for the remote host in the local host's conntrack marks. Numbers start at 1.
	Number int
	// MAC is the address of the host's end of the tunnel.
	MAC MAC
	// IPv4 and IPv6 are placeholder addresses for the remote host. To route a packet into the tunnel to that host, the
	// packet's destination is temporarily set to the placeholder. A placeholder never leaves the local host.
	IPv4, IPv6 netip.Addr
}

// IngressPort is a service port, or port range, that is published on all hosts of the cluster. Its fields IPv4 and IPv6
// each hold load-balancing slots, as many as one of IngressSizes, or none if no backend serves that family.
type IngressPort struct {
	Protocol Protocol
	Port     uint16
	// PortEnd, if not zero, is the last port of a published range that starts at Port. For a range, IngressSlot.Target
	// holds the backend port to which Port maps. Port+1 maps to the next backend port, and so on.
	PortEnd uint16
	// Floating is the floating address at which the port is published, if any. Such a port overrides a port with the
	// same number and no floating address.
	Floating netip.Addr
	// Affinity selects the slot by the client's address alone, so that all its connections have one backend.
	Affinity bool
	// Closed is true if another program has bound the port on this host. The host then accepts only connections
	// forwarded by other hosts.
	Closed bool
	// Addresses lists the host addresses at which the port is published; empty means all. If the list includes
	// 127.0.0.1, connections from the host's own processes are accepted at every host address. The userland proxy that
	// serves 127.0.0.1 needs this exception. :: stands for all IPv6 addresses, and must be the only one of that family.
	Addresses  []netip.Addr
	IPv4, IPv6 []IngressSlot
	// Backends lists every backend that may keep its existing UDP flows and TCP connections, including draining and
	// unhealthy ones.
	Backends []IngressBackend
}

// Last returns the last port of the range, or the only port.
func (p IngressPort) Last() uint16 { return max(p.Port, p.PortEnd) }

// IngressBackend is a destination for a published port's traffic of one IP family. It is either another host,
// identified by its number in Host, or a local backend at Target.
type IngressBackend struct {
	IPv6   bool
	Host   int
	Target netip.AddrPort
	// Down is true, for a TCP port, if the other host answers no probes. Established connections to it are kept, and
	// unanswered connections are balanced again.
	Down bool
}

// IngressSlot is the destination of the connections that hash to one slot.
type IngressSlot struct {
	// Host identifies the cluster host to forward the connections to, by its IngressHost.Number. Zero means the local
	// host.
	Host int
	// Target is the local backend for connections that are handled on this host; zero if there is none.
	Target netip.AddrPort
}

// NarrowBits returns the bits in which the destination of a [NarrowRoute] differs from the [IngressHost]'s address. It stays
// within the tunnel's prefix, for which operators may have a routing rule.
func NarrowBits(ipv6 bool) []byte {
	if ipv6 {
		return netip.MustParseAddr("::2:0").AsSlice()
	}
	return netip.MustParseAddr("0.0.128.0").AsSlice()
}

// NarrowRoute returns a second route to an [IngressHost], with IPv6's minimum MTU (RFC 8200 section 5). It carries this
// host's own datagrams if a backend's network may be narrower than the tunnel. Path MTU discovery cannot serve them: it
// would teach the route to the published address, which is a local one, and the tunnel's route does the fragmenting.
func NarrowRoute(host, gateway netip.Addr, link string) Route {
	bytes := host.AsSlice()
	subtle.XORBytes(bytes, bytes, NarrowBits(host.Is6()))
	to, _ := netip.AddrFromSlice(bytes)
	return Route{Destination: netip.PrefixFrom(to, to.BitLen()), Gateway: gateway, Link: link, MTU: 1280}
}
