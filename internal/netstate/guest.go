package netstate

import "net/netip"

// GuestLink is the name of the tap through which a sandbox routes for a VM.
const GuestLink = "tap0"

// GuestGateways returns the sandbox's IPv4 and IPv6 addresses on [GuestLink], with prefix lengths. They are the same in every
// sandbox, and never leave it. The IPv4 range is reserved for translation inside one machine (RFC 7335).
func GuestGateways() (four, six netip.Prefix) {
	return netip.MustParsePrefix("192.0.0.1/30"), netip.MustParsePrefix("fd48:abaf:743a:2::1/64")
}

// GuestAddress returns the guest's address that belongs to one of [GuestGateways].
func GuestAddress(gateway netip.Prefix) netip.Prefix {
	return netip.PrefixFrom(gateway.Addr().Next(), gateway.Bits())
}

// GuestMACs returns the MAC addresses of [GuestLink] and of the guest's interface. They are fixed, so that the neighbour
// cache of a restored snapshot is still right.
func GuestMACs() (gateway, guest MAC) { return MAC{2, 0, 192, 0, 0, 1}, MAC{2, 0, 192, 0, 0, 2} }

// Guest is the firewall table that lets a VM behind [GuestLink] use its sandbox's addresses. It masquerades the guest's
// connections, and DNATs the connections to the sandbox's addresses to the guest. It forwards nothing else.
type Guest struct {
	// DNSOverUDP and DNSOverTCP are the loopback sockets of the sandbox's DNS server, or zero if there is no server. They
	// get the guest's queries to port 53 of the IPv4 gateway.
	DNSOverUDP, DNSOverTCP netip.AddrPort
}

func (Guest) object() {}
func (Guest) table()  {}

// String returns a short description of the table, for messages. The text also identifies the table in its namespace.
func (Guest) String() string { return "the rules for the guest" }
