package netstate

import "net/netip"

// Floating lists the floating addresses that the host holds. Only published ports of services are reachable at them.
type Floating struct {
	// Addresses are sorted.
	Addresses []FloatingAddr
	// Mask is Ingress.Mask, which marks the connections to published services.
	Mask uint32
}

// FloatingAddr is a floating address on a link of the host.
type FloatingAddr struct {
	Link    string
	Address netip.Addr
}

func (Floating) object() {}
func (Floating) table()  {}

// String names the table.
func (Floating) String() string { return "the floating addresses" }

// Segment is an address of the host on an Ethernet link that is not ours.
type Segment struct {
	Link string
	MAC  MAC
	// Prefix is the address, with the length of its subnet.
	Prefix netip.Prefix
	// Carrier is true if the link is up and connected.
	Carrier bool
	// Floating is true if the address is one of Floating.
	Floating bool
}

// SubnetAdmits reports whether a machine in a subnet can have an address. That excludes the subnet's own address and its
// broadcast address.
func SubnetAdmits(subnet netip.Prefix, address netip.Addr) bool {
	if !subnet.Contains(address) || subnet.Bits() >= address.BitLen()-1 { // RFC 3021 and RFC 6164
		return subnet.Contains(address) && !subnet.IsSingleIP()
	}
	return subnet.Contains(address.Prev()) && (address.Is6() || subnet.Contains(address.Next()))
}

// ElectionKind is the meaning of an ElectionMessage.
type ElectionKind uint8

// Kinds of ElectionMessage. All but ElectionAnswer are ARP probes or neighbour solicitations for the address, so the kernel of any machine
// that has it answers them.
const (
	// ElectionAnswer is any other ARP message or neighbour advertisement which says that MAC has the address.
	ElectionAnswer ElectionKind = iota
	// ElectionWatch is a standby's unicast probe of the holder.
	ElectionWatch
	// ElectionClaim says that the sender will take the address unless somebody answers.
	ElectionClaim
	// ElectionHold says that the sender has the address.
	ElectionHold
	// ElectionLeave says that the sender has given the address up, or that its daemon is stopping.
	ElectionLeave
)

// ElectionMessage is a frame about a floating address.
type ElectionMessage struct {
	Kind ElectionKind
	// MAC is the sender of a received message, and the receiver of a sent one; zero broadcasts it.
	MAC MAC
	// Term counts the moves of the address, and wraps around.
	Term uint16
	// Watched is true if a standby probes the sender. CutOff is true if the sender's tunnels reach no other host.
	Watched, CutOff bool
}
