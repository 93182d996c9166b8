package netstate

import "net/netip"

// Floating lists the floating (failover) addresses currently assigned to this host. Only the published ports of
// services are reachable at them.
type Floating struct {
	// Addresses lists the floating addresses that this host has, sorted.
	Addresses []FloatingAddr
	// Mask selects the connection mark bits that identify connections to published services. It equals Ingress.Mask.
	Mask uint32
}

// LoopbackLink is the link that carries routed floating addresses.
const LoopbackLink = "lo"

// FloatingAddr is a floating address on a link of the host.
type FloatingAddr struct {
	Link    string
	Address netip.Addr
}

func (Floating) object() {}
func (Floating) table()  {}

// String returns a short description of the table, for messages. The text also identifies the table in its namespace.
func (Floating) String() string { return "the floating addresses" }

// Segment describes an address of the host on an Ethernet link that this library did not create, or on LoopbackLink.
type Segment struct {
	Link string
	MAC  MAC
	// Prefix is the address, with the length of its subnet.
	Prefix netip.Prefix
	// Carrier is true if the link is up and connected.
	Carrier bool
	// Floating is true if the address is a floating address that this host has taken.
	Floating bool
}

// Uplink describes the link by which the host answers clients outside its own networks.
type Uplink struct {
	// Link is the link's name. It is empty if the host has no route to outside clients.
	Link string
	// Carrier is true if the link is up and connected.
	Carrier bool
}

// SubnetAdmits reports whether address is a usable host address in subnet. That excludes the network and broadcast
// addresses.
func SubnetAdmits(subnet netip.Prefix, address netip.Addr) bool {
	if !subnet.Contains(address) || subnet.Bits() >= address.BitLen()-1 { // RFC 3021 and RFC 6164
		return subnet.Contains(address) && !subnet.IsSingleIP()
	}
	return subnet.Contains(address.Prev()) && (address.Is6() || subnet.Contains(address.Next()))
}

// ElectionKind is the meaning of an ElectionMessage.
type ElectionKind uint8

// Kinds of ElectionMessage. All but ElectionAnswer are sent as ARP probes or neighbour solicitations for the floating
// address, so the kernel of any machine that has the address answers them.
const (
	// ElectionAnswer is an ordinary ARP message or neighbour advertisement, which says that the machine with the
	// message's MAC has the floating address.
	ElectionAnswer ElectionKind = iota
	// ElectionWatch is a unicast probe from a standby host to the host that has the floating address.
	ElectionWatch
	// ElectionClaim announces that the sender will take the floating address, unless another machine replies that it
	// has that address.
	ElectionClaim
	// ElectionHold says that the sender has the address.
	ElectionHold
	// ElectionLeave says that the sender has given the address up, or that its daemon is stopping.
	ElectionLeave
)

// ElectionMessage is an ARP or neighbour discovery frame by which hosts decide which of them has a floating address.
type ElectionMessage struct {
	Kind ElectionKind
	// MAC is the source address of a received message, or the destination address of a message to send. A message with
	// the zero MAC is broadcast.
	MAC MAC
	// Term counts how often the address has moved between hosts. It wraps around.
	Term uint16
	// Watched is true if a standby host is probing the sender, ready to take the address over. CutOff is true if the
	// sender cannot reach any other host through its tunnels.
	Watched, CutOff bool
}
