package netstate

import "net/netip"

// Gateway is the firewall of a namespace that connects one client to container networks. The namespace forwards the
// client's connections into the networks, with SNAT. It forwards no connection to the client, and none between the
// networks.
type Gateway struct {
	// Link is the interface towards the client, and Address is the namespace's IPv4 address on it.
	Link    string
	Address netip.Addr
	// Subnets lists the subnets that the client may reach.
	Subnets []netip.Prefix
	// Except lists addresses in Subnets that the client may not reach.
	Except []netip.Addr
	// DNSOverUDP and DNSOverTCP are the loopback addresses and ports of the DNS server, or zero if there is no server.
	// The client's queries to port 53 of Address are redirected to them.
	DNSOverUDP, DNSOverTCP netip.AddrPort
}

// HostGateway returns the IPv4 and IPv6 next hops, with prefix lengths, through which the host's processes reach
// networks that have host access enabled. The host's own address on that link is the next hop's address plus one. Users
// also configure the IPv4 next hop as their DNS server.
func HostGateway() (four, six netip.Prefix) {
	return netip.MustParsePrefix("169.254.53.53/30"), netip.MustParsePrefix("fd48:abaf:743a::1/126")
}

// IsHostAccess reports whether the route leads to a network with host access.
func (r Route) IsHostAccess() bool {
	four, six := HostGateway()
	return r.Gateway == four.Addr() || r.Gateway == six.Addr()
}
