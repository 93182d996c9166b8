package nft

import (
	"maps"
	"net"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

const (
	gatewayTable = "libnetwork-gateway"
	portDNS      = 53
)

// Gateway writes the gateway table in the calling thread's namespace. The returned closeSocket function
// may take 10 ms, so callers run it in the background. It is nil if there is an error.
func Gateway(want netstate.Gateway) (closeSocket func() error, err error) {
	return update("gateway", func(s socket) error { return gatewayLayout(want).sync(s, nil, nil) })
}

// HasGateway reports whether the table that [Gateway] writes exists with all its rules.
func HasGateway(want netstate.Gateway) (bool, error) {
	return query("look for the gateway", func(s socket) (bool, error) { return gatewayLayout(want).holds(s, nil, false) })
}

func gatewayLayout(want netstate.Gateway) layout {
	by := func(link expr.MetaKey) match { return all(meta(link, register1), equals(linkName(want.Link)...)) }
	fromClient := by(expr.MetaKeyIIFNAME)
	queries := base("dns", nftables.ChainHookPrerouting, priorityOffset(nftables.ChainPriorityNATDest, -1), nftables.ChainTypeNAT,
		translateQueries(fromClient, want.Address, want.DNSOverUDP, want.DNSOverTCP)...)
	forward := base("forward", nftables.ChainHookForward, nftables.ChainPriorityFilter, nftables.ChainTypeFilter,
		static("accept established connections", answers(), accept()))
	for _, address := range want.Except {
		forward.rules = append(forward.rules, static("drop packets to the host's own address in a network", toSubnet(netip.PrefixFrom(address, address.BitLen())), drop()))
	}
	for _, subnet := range want.Subnets {
		forward.rules = append(forward.rules, static("accept the client's new connections into a network",
			fromClient, bits(expr.CtKeySTATE, stateNew), toSubnet(subnet), accept()))
	}
	forward.rules = append(forward.rules, static("drop all other traffic", drop()))
	return layout{table: &nftables.Table{Name: gatewayTable, Family: tableFamily}, chains: []chain{
		queries, forward,
		base("postrouting", nftables.ChainHookPostrouting, nftables.ChainPriorityNATSource, nftables.ChainTypeNAT,
			static("masquerade the client's traffic to the gateway's address in the network", fromClient, masquerade())),
	}}
}

// translateQueries returns the rules that DNAT a client's DNS queries for an IPv4 address to the server's sockets. It returns
// no rule for a zero socket address.
func translateQueries(fromClient match, address netip.Addr, udp, tcp netip.AddrPort) (rules []rule) {
	v4 := families()[0]
	servers := map[netstate.Protocol]netip.AddrPort{netstate.UDP: udp, netstate.TCP: tcp}

	for _, protocol := range slices.Sorted(maps.Keys(servers)) {
		server := servers[protocol]
		if !server.IsValid() {
			continue
		}
		rules = append(rules, static("DNAT the client's DNS queries to dnet's DNS server",
			fromClient, v4.is(), v4.address(v4.destination, register1), equals(address.AsSlice()...),
			transport(), equals(byte(protocol)), destinationPort(register1), equals(port(portDNS)...),
			match{
				immediate(server.Addr().AsSlice()), &expr.Immediate{Register: register2, Data: port(server.Port())},
				&expr.NAT{Type: expr.NATTypeDestNAT, Family: unix.NFPROTO_IPV4, RegAddrMin: register1, RegProtoMin: register2},
			}))
	}
	return rules
}

func toSubnet(subnet netip.Prefix) match {
	f := families()[0]
	if subnet.Addr().Is6() {
		f = families()[1]
	}
	mask := net.CIDRMask(subnet.Bits(), subnet.Addr().BitLen())
	return all(f.is(), f.address(f.destination, register1),
		match{&expr.Bitwise{SourceRegister: register1, DestRegister: register1, Len: f.bytes, Mask: mask, Xor: make([]byte, f.bytes)}},
		equals(subnet.Masked().Addr().AsSlice()...))
}
