package netstate

import "net/netip"

// Gateway is the firewall of a namespace that forwards the connections of one client into networks, with SNAT. Nothing else is
// forwarded: no connection to the client, and none between the networks.
type Gateway struct {
	// Link leads to the client, and Address is the namespace's IPv4 address there.
	Link    string
	Address netip.Addr
	// Subnets are those that the client may reach.
	Subnets []netip.Prefix
	// Except are addresses in those subnets that it may not reach.
	Except []netip.Addr
	// DNSOverUDP and DNSOverTCP are the loopback sockets that get the client's queries to port 53 of Address; zero if there are none.
	DNSOverUDP, DNSOverTCP netip.AddrPort
}

// HostGateway returns the addresses by which a host reaches the networks with host access, with the prefix length of the link.
// The host has the next address of each. The IPv4 address is also the DNS server, which users write into their configuration.
func HostGateway() (four, six netip.Prefix) {
	return netip.MustParsePrefix("169.254.53.53/30"), netip.MustParsePrefix("fd48:abaf:743a::1/126")
}

// IsHostAccess reports whether the route leads to a network with host access.
func (r Route) IsHostAccess() bool {
	four, six := HostGateway()
	return r.Gateway == four.Addr() || r.Gateway == six.Addr()
}
