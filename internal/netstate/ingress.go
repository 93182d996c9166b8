package netstate

import "net/netip"

// IngressSlots is how many slots a published port has. The sender's address and port choose the slot, and with it who
// takes a connection: a constant number, so that all hosts choose the same.
const IngressSlots = 256

// ServiceMark is the bit of the packet mark that forwarded packets carry, in both directions, if this host has translated their
// connection to a backend of a published service. Docker's firewall accepts them by it. ServiceMarkText is its value/mask form.
const (
	ServiceMark     = 0x8000000
	ServiceMarkText = "0x8000000/0x8000000"
)

// Ingress says what a host does with packets to ports that all hosts of a cluster publish for services. Whoever gets one
// hands it over to a host with a member, as it is: that one translates it, and answers go back by the host that was asked.
// Without ports it stands for no table.
type Ingress struct {
	// Links are the tunnels by which hosts hand packets over.
	Links []string
	// Hosts are the others.
	Hosts []IngressHost
	Ports []IngressPort
	// Disconnected are the addresses of this host's backends that have left since the last table, together with their port.
	Disconnected []netip.Addr
	// Filters are the FilterClients and AllowClients of this host's backends.
	Filters []Intent
	// MTU is how long packets are that fit into a tunnel, in bytes: connections that lead through one agree on segments of
	// that length.
	MTU int
	// Mask has the bits of a connection's mark that say who has handed it over, or whom it is handed to. They are
	// neighbours, and two at least.
	Mask uint32
	// IPv4Only says that no tunnel carries IPv6, and no port has IPv6 slots.
	IPv4Only bool
}

// IngressHost is one that packets are handed to, or come from.
type IngressHost struct {
	// Number is unique among the host's others, from 1 on.
	Number int
	// MAC is that of the host's end of the tunnel.
	MAC MAC
	// IPv4 and IPv6 are addresses that are routed there, and that no packet bears outside of this host.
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
	// Closed says that this host takes what others hand over, and nothing else: another program has the port here.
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

// IngressBackend is where flows of one family go: another host by its number, or a Target on this one.
type IngressBackend struct {
	IPv6   bool
	Host   int
	Target netip.AddrPort
}

// IngressSlot says who takes the connections of a slot.
type IngressSlot struct {
	// Host is the number of the one that they are handed to; zero is this host.
	Host int
	// Target is the member of this host that takes them if they get here; the zero AddrPort if it has none.
	Target netip.AddrPort
}
