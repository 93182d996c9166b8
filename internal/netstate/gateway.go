package netstate

import "net/netip"

// Gateway is the firewall of a namespace that connects one client to container networks. The namespace forwards the
// client's connections into the networks, with SNAT. It forwards no connection to the client, and none between the
// networks.
type Gateway struct {
	// Link is the name of the gateway namespace's interface that faces the client. Address is that interface's IPv4
	// address.
	Link    string
	Address netip.Addr
	// Subnets lists the subnets that the client may reach.
	Subnets []netip.Prefix
	// Except lists addresses in Subnets that the client may not reach.
	Except []netip.Addr
	// DNSOverUDP and DNSOverTCP are the loopback addresses and ports on which the DNS server listens, or zero if there
	// is no server. Queries that the client sends to port 53 of Gateway.Address are redirected to these sockets.
	DNSOverUDP, DNSOverTCP netip.AddrPort
}

// HostGateway returns the IPv4 and IPv6 next hops, with prefix lengths, through which the host's processes reach
// networks that have host access enabled. The host's own address in each prefix is the next hop's address plus one. The
// IPv4 next hop also serves DNS, so users can configure it as their name server.
func HostGateway() (four, six netip.Prefix) {
	return netip.MustParsePrefix("169.254.53.53/30"), netip.MustParsePrefix("fd48:abaf:743a::1/126")
}

// IsHostAccess reports whether the route leads to a network with host access.
func (r Route) IsHostAccess() bool {
	four, six := HostGateway()
	return r.Gateway == four.Addr() || r.Gateway == six.Addr()
}
