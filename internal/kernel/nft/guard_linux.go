package nft

import (
	"math"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// Sets of the guard tables.
const (
	setGuard      = "guard"      // bridges with containers
	setLinks      = "links"      // maps our links to the verdict for packets arriving on them
	setBound      = "bound"      // bridge ports restricted to their own addresses
	setSender     = "sender"     // allowed combinations of port, MAC address and IP address
	setTarget     = "target6"    // like setSender for IPv6, with the key type that ndTarget loads
	setTunnelIn   = "tunnelin"   // maps a tunnel's UDP port and VNI to the chain for its incoming frames
	setTunnelOut  = "tunnelout"  // like setTunnelIn, for outgoing frames
	setAdmit      = "admit"      // a host allowed to send through a tunnel, and the VNI
	setEncrypting = "encrypting" // WireGuard links
	setRelay      = "relay"      // bridge ports that frames may both enter and leave by; the key is the port's name twice
	// setIsolate holds the bridge ports that may reach each other only through the host.
	setIsolate = "isolated"
	// setDHCP holds the bridge ports whose container has published a DHCP server's port.
	setDHCP = string(netstate.ServeDHCP)
)

// Names of the regular (non-base) chains in the anti-spoofing tables.
const (
	chainBound   = "bound"
	chainIPv4    = "checked4"
	chainIPv6    = "checked6"
	chainRelayed = "relayed"
	chainSpoofed = "spoofed"
)

// These UDP ports and ICMP types identify DHCP, redirect and neighbour discovery messages. A container could use such
// messages to change another container's network configuration.
const (
	portDHCPServer   = 67  // RFC 2131 section 4.1
	portDHCPv6Server = 547 // RFC 8415 section 7.2
	icmpRedirect     = 5   // RFC 792
	icmp6Router      = 134 // router advertisement, RFC 4861 section 4
	icmp6Solicit     = 135 // neighbour solicitation
	icmp6Neighbour   = 136 // neighbour advertisement
	icmp6Redirect    = 137
)

// replies returns the layout of the anti-spoofing (guard) table of family inet. The table checks packets that pass from
// a bridge to the host. Its base chains see all of the host's traffic, so they are designed to cost an unrelated packet
// at most one lookup.
func (o Options) replies() layout {
	name, verdict := types(nftables.TypeIFName), types(nftables.TypeVerdict)
	l := layout{
		table:  &nftables.Table{Name: o.Table + guardSuffix, Family: tableFamily},
		shapes: append(tunnelShapes(), setShape{name: setGuard, key: name}, setShape{name: setLinks, key: name, data: verdict}),
	}
	l.shapes = append(l.shapes, limitShapes()...)
	// Run after other programs' reverse path checks, such as firewalld's, because this chain rewrites the source
	// address.
	answers := base("answers", nftables.ChainHookPrerouting, nftables.ChainPriorityNATSource, nftables.ChainTypeFilter)
	for _, f := range families() {
		answers.rules = append(answers.rules, static("route IPv"+f.suffix+" replies of published ports by the address that the client used",
			translated(), replying(), f.is(), f.notHandedOver(), meta(expr.MetaKeyIIFNAME, register1), inSet(setGuard), isNotLocal(&expr.Fib{FlagDADDR: true}),
			f.originalDestination(), f.write(f.source)).onlyFor(needReplyRouting), f.remoteAnswers().onlyFor(needReplyRouting))
	}
	v4 := families()[0]
	l.chains = append([]chain{{name: chainSpoofed, rules: []rule{
		static("drop packets that spoof an address of the host", isLocal(&expr.Fib{FlagSADDR: true}), drop()),
		static("drop packets from containers to the host's loopback", v4.loopback(v4.destination), drop()),
	}}}, o.tunnelChains()...)
	l.chains = append(l.chains,
		base("raw", nftables.ChainHookPrerouting, nftables.ChainPriorityRaw, nftables.ChainTypeFilter,
			static("check the VXLAN packets of overlay networks", byTunnel(setTunnelIn)).onlyFor(needTunnels), byLink().onlyFor(needLinkCheck)),
		base("sent", nftables.ChainHookOutput, nftables.ChainPriorityRaw, nftables.ChainTypeFilter,
			static("check the VXLAN packets of overlay networks", byTunnel(setTunnelOut)).onlyFor(needTunnels)))
	if !o.KeepPackets {
		l.chains = append(l.chains, answers)
	}
	return l
}

// remoteAnswers returns the rule that routes the replies of other hosts' backends by the address that the client used. Such
// a reply has a temporary source address until after routing; see [ingressLayout]. A masqueraded client is a container
// of this host, which an uplink's routing table does not lead to.
func (f family) remoteAnswers() rule {
	noNAT := bits(expr.CtKeySTATUS, statusSNAT|statusDNAT)
	noNAT[len(noNAT)-1].(*expr.Cmp).Op = expr.CmpOpEq
	fromTunnel := ingressLayout{}.over(expr.MetaKeyIIFNAME)
	return static("route IPv"+f.suffix+" replies of other hosts' backends by the address that the client used",
		fromTunnel, replying(), noNAT, bits(expr.CtKeyMARK, math.MaxUint32), f.is(), isNotLocal(&expr.Fib{FlagDADDR: true}),
		f.originalDestination(), f.writeAddress(f.source))
}

// byLink returns the rule that picks a verdict by the packet's input link:
//
//   - A packet from a bridge has its source address checked.
//   - A packet that a bridge hands back to its input port is dropped, because it bypasses all bridge rules.
//   - A packet from a WireGuard link is dropped. An earlier rule has already accepted our VXLAN traffic on that link.
func byLink() rule {
	return static("check packets from bridges, bridge ports and WireGuard links", meta(expr.MetaKeyIIFNAME, register1), verdictMap(setLinks))
}

// notHandedOver matches all packets except those that an ingress tunnel is about to carry to another host. The excluded
// packets have a temporary destination in 240.0.0.0/4, or in the /48 of the tunnels' IPv6 prefixes.
//
// The caller rewrites the source of matching packets to the connection's original destination. For an excluded packet,
// the new source may fail the reverse path check, or select a routing table that does not lead to the tunnel.
func (f family) notHandedOver() match {
	if f.suffix == ipv6 {
		const bytes = 48 / 8
		_, prefix := cnm.IngressTunnel{}.Prefixes()
		return match{
			&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: f.destination, Len: bytes, DestRegister: register1},
			&expr.Cmp{Op: expr.CmpOpNeq, Register: register1, Data: prefix.Addr().AsSlice()[:bytes]},
		}
	}
	return append(f.address(f.destination, register1),
		&expr.Bitwise{SourceRegister: register1, DestRegister: register1, Len: 4, Mask: []byte{0xf0, 0, 0, 0}, Xor: make([]byte, 4)},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: register1, Data: []byte{0xf0, 0, 0, 0}})
}

// senders returns the layout of the bridge guard table, which checks the source addresses of frames from bridge ports.
// It runs before the bridge learns the source MAC address.
func (o Options) senders() layout {
	l := layout{
		table: &nftables.Table{Name: o.Table + guardSuffix, Family: nftables.TableFamilyBridge},
		shapes: []setShape{
			{name: setBound, key: types(nftables.TypeIFName)}, {name: setRelay, key: types(nftables.TypeIFName, nftables.TypeIFName)},
			{name: setIsolate, key: types(nftables.TypeIFName)}, {name: setDHCP, key: types(nftables.TypeIFName)},
		},
	}
	for _, f := range families() {
		address := nftables.TypeIPAddr
		if f.suffix == ipv6 {
			address = nftables.TypeIP6Addr
		}
		l.shapes = append(l.shapes, setShape{name: setSender + f.suffix, key: types(nftables.TypeIFName, nftables.TypeEtherAddr, address)})
	}
	l.shapes = append(l.shapes, setShape{name: setTarget, key: types(nftables.TypeIFName, nftables.TypeEtherAddr, typeHalfAddress, typeHalfAddress)})
	fromPort := all(meta(expr.MetaKeyIIFNAME, register1), inSet(setBound))
	l.chains = []chain{
		checkedIPv4(), checkedIPv6(), bound(),
		base("prerouting", nftables.ChainHookPrerouting, bridgeFirst(), nftables.ChainTypeFilter,
			static("check the source addresses of container ports", fromPort, jump(chainBound))),
	}
	forward := base("forward", nftables.ChainHookForward, bridgeFilter(), nftables.ChainTypeFilter, isolated().onlyFor(needIsolation))
	if !o.KeepPackets {
		l.chains = append(l.chains, chain{name: chainRelayed, rules: relayed()})
		forward.rules = append(forward.rules, static("check frames that return to their VXLAN port", links(), inSet(setRelay), goTo(chainRelayed)).onlyFor(needRelay))
	}
	l.chains = append(l.chains, forward)
	return l
}

// isolated returns the rule that drops frames between isolated ports. It exempts frames sent to the bridge's own MAC
// address: a bridge forwards those only when br_netfilter has applied DNAT, and the IP forward chain then filters them.
func isolated() rule {
	return static("drop frames between isolated ports, except hairpin NAT",
		meta(expr.MetaKeyIIFNAME, register1), inSet(setIsolate), meta(expr.MetaKeyOIFNAME, register1), inSet(setIsolate),
		meta(expr.MetaKeyPKTTYPE, register1), differs(unix.PACKET_HOST), drop())
}

// publishedDHCP returns the rule that accepts the replies of a DHCP server with a published port, if they are sent to the gateway.
func publishedDHCP(port uint16) rule {
	return static("accept a published DHCP server's replies through the gateway", transport(), equals(byte(netstate.UDP)), fromTransportPort(port),
		meta(expr.MetaKeyPKTTYPE, register1), equals(unix.PACKET_HOST), meta(expr.MetaKeyIIFNAME, register1), inSet(setDHCP), accept())
}

// relayedHops is the TTL that a host writes into a packet when it relays the packet to another host. Only packets with a
// higher TTL are relayed, so none is relayed twice. A packet that has not been relayed yet has a higher TTL, because
// senders start at 64 or more (RFC 1340) and there are few routers between containers.
const relayedHops = 31

// relayed returns the rules for frames that a bridge sends back out of their input port. The rules accept a unicast IP
// packet and lower its TTL, which marks it as relayed. They drop packets that were already relayed, and all other
// frames.
func relayed() []rule {
	// To set the IPv4 TTL, write two bytes, because the header checksum is updated in 16-bit words. To set the IPv6 hop
	// limit, write only one byte: newer kernels refuse a write to the preceding byte.
	v4 := expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: 8, Len: 2, CsumType: expr.CsumTypeInet, CsumOffset: 10}
	v6 := expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: 7, Len: 1}
	return []rule{
		static("relay IPv4 once for a container that has moved, with a lower TTL", isUnicast(), etherType(unix.ETH_P_IP), lowerTTL(v4), accept()),
		static("relay IPv6 once for a container that has moved, with a lower hop limit", isUnicast(), etherType(unix.ETH_P_IPV6), lowerTTL(v6), accept()),
		static("drop frames that were relayed before, and all others", drop()),
	}
}

// isUnicast matches unicast frames (IEEE 802.3 section 3.2.3).
func isUnicast() match {
	const group = 1
	return append(match{
		&expr.Payload{Base: expr.PayloadBaseLLHeader, Offset: 0, Len: 1, DestRegister: register1},
		&expr.Bitwise{SourceRegister: register1, DestRegister: register1, Len: 1, Mask: []byte{group}, Xor: []byte{0}},
	}, equals(0)...)
}

// lowerTTL matches packets whose TTL exceeds relayedHops, and sets their TTL to relayedHops. The "field" parameter
// gives the one or two header bytes to write, of which the first is the TTL.
func lowerTTL(field expr.Payload) match {
	load := func(bytes uint32) expr.Any {
		return &expr.Payload{Base: field.Base, Offset: field.Offset, Len: bytes, DestRegister: register1}
	}
	out := match{load(1), &expr.Cmp{Op: expr.CmpOpGt, Register: register1, Data: []byte{relayedHops}}}
	field.OperationType, field.SourceRegister = expr.PayloadWrite, register1
	if field.Len == 1 {
		return append(out, immediate([]byte{relayedHops}), &field)
	}
	return append(out, load(2),
		&expr.Bitwise{SourceRegister: register1, DestRegister: register1, Len: 2, Mask: []byte{0, 0xff}, Xor: []byte{relayedHops, 0}}, &field)
}

// bound returns the chain that accepts an IP or ARP frame only if its source addresses are assigned to the input bridge
// port. The chain drops frames of all other protocols. Such frames are of no use between containers, and could fill the
// bridge's forwarding database.
func bound() chain {
	v4, v6 := families()[0], families()[1]
	return chain{name: chainBound, rules: []rule{
		static("drop 802.1Q link-local frames", toLinkLocal(), drop()),
		static("IPv4 from the port's own MAC and IP addresses", etherType(unix.ETH_P_IP), sender(etherSource, v4.address(v4.source, afterEther)), inSet(setSender+ipv4), goTo(chainIPv4)),
		static("IPv6 from the port's own MAC and IP addresses", etherType(unix.ETH_P_IPV6), sender(etherSource, v6.address(v6.source, afterEther)), inSet(setSender+ipv6), goTo(chainIPv6)),
		static("accept ARP from the port's own MAC and IP addresses", etherType(unix.ETH_P_ARP),
			sender(etherSource, arpAddress()), inSet(setSender+ipv4), sender(arpEther, arpAddress()), inSet(setSender+ipv4), accept()),
		static("accept duplicate address detection for the port's own addresses", etherType(unix.ETH_P_IPV6), unspecifiedSource(),
			icmp6(icmp6Solicit), sender(etherSource, ndTarget()), inSet(setTarget), accept()),
		static("drop spoofed sources and other protocols", drop()),
	}}
}

// toLinkLocal matches frames for 01:80:c2:00:00:XX (IEEE 802.1Q section 8.6.3).
func toLinkLocal() match {
	return append(match{&expr.Payload{Base: expr.PayloadBaseLLHeader, Len: 5, DestRegister: register1}}, equals(1, 0x80, 0xc2, 0, 0)...)
}

func checkedIPv4() chain {
	network := &expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: families()[0].destination, Len: 1, DestRegister: register1}
	return chain{name: chainIPv4, rules: []rule{
		static("drop packets to the host's loopback", match{network}, equals(127), drop()),
		publishedDHCP(portDHCPServer),
		static("drop DHCP server replies", transport(), equals(byte(netstate.UDP)), fromTransportPort(portDHCPServer), drop()),
		static("drop ICMP redirects", transport(), equals(unix.IPPROTO_ICMP), transportByte(0), equals(icmpRedirect), drop()),
	}}
}

func checkedIPv6() chain {
	return chain{name: chainIPv6, rules: []rule{
		publishedDHCP(portDHCPv6Server),
		static("drop DHCP server replies", transport(), equals(byte(netstate.UDP)), fromTransportPort(portDHCPv6Server), drop()),
		static("drop router advertisements", icmp6(icmp6Router), drop()),
		static("drop ICMP redirects", icmp6(icmp6Redirect), drop()),
		static("drop neighbour advertisements for addresses of others", icmp6(icmp6Neighbour), sender(etherSource, ndTarget()), notInSet(setTarget), drop()),
	}}
}

// These nftables registers hold the parts of a set key that identifies a frame's sender. The key is the bridge port's
// name (16 bytes), then the MAC address (6 bytes, padded to 8), then the IP address.
const (
	afterName  = unix.NFT_REG32_04
	afterEther = unix.NFT_REG32_06
)

// Locations of the sender's MAC address: in the Ethernet header (IEEE 802.3 section 3.1.1), and in an ARP message for
// Ethernet and IPv4 (RFC 826).
var (
	etherSource = expr.Payload{Base: expr.PayloadBaseLLHeader, Offset: 6, Len: 6, DestRegister: afterName}
	arpEther    = expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: 8, Len: 6, DestRegister: afterName}
)

// sender returns the expressions that build a set lookup key from the input port's name, a MAC address and an IP
// address.
func sender(ether expr.Payload, address match) match {
	return all(meta(expr.MetaKeyIIFNAME, register1), match{&ether}, address)
}

func arpAddress() match {
	return match{&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: 14, Len: 4, DestRegister: afterEther}}
}

// ndTarget loads the target address of a neighbour solicitation or advertisement (RFC 4861 sections 4.3 and 4.4). It
// loads two 64-bit halves, because every version of the nft program treats these as integers. Different versions would
// assign different types to a single 128-bit load.
func ndTarget() match { return ndTargetAt(afterEther) }

func ndTargetAt(register uint32) match {
	return match{
		&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: 8, Len: 8, DestRegister: register},
		&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: 16, Len: 8, DestRegister: register + 2},
	}
}

func etherType(protocol uint16) match {
	return all(meta(expr.MetaKeyPROTOCOL, register1), equals(byte(protocol>>8), byte(protocol)))
}

func icmp6(kind byte) match {
	return all(transport(), equals(unix.IPPROTO_ICMPV6), transportByte(0), equals(kind))
}

func transportByte(offset uint32) match {
	return match{&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: offset, Len: 1, DestRegister: register1}}
}

func fromTransportPort(number uint16) match {
	return append(match{transportPort(offsetSourcePort)}, equals(port(number)...)...)
}

func unspecifiedSource() match {
	v6 := families()[1]
	return append(v6.address(v6.source, register1), equals(make([]byte, 16)...)...)
}

// replying matches packets in a connection's reply direction (IP_CT_DIR_REPLY in
// include/uapi/linux/netfilter/nf_conntrack_tuple_common.h).
func replying() match {
	return append(match{&expr.Ct{Key: expr.CtKeyDIRECTION, Register: register1}}, equals(1)...)
}

// originalDestination loads the connection's pre-DNAT destination address into the first register. In an inet table the
// value is always 16 bytes long, and an IPv4 address occupies the first 4.
func (f family) originalDestination() match {
	return match{&expr.Ct{Key: expr.CtKeyDST, Register: register1, Direction: 0}}
}

// write stores the address in the first register into the packet at offset, and updates the checksums.
func (f family) write(offset uint32) match {
	write := &expr.Payload{
		OperationType: expr.PayloadWrite, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: f.bytes, SourceRegister: register1,
		CsumType: expr.CsumTypeInet, CsumOffset: 10, CsumFlags: unix.NFT_PAYLOAD_L4CSUM_PSEUDOHDR,
	}
	if f.suffix == ipv4 {
		return match{write}
	}
	// The transport checksum needs an update. The nftables library can only request updates of the transport and IP
	// header checksums together, but IPv6 has no header checksum. So let the kernel write a header checksum over the flow
	// label, and restore the label afterwards.
	write.CsumOffset = 2
	label := expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: 2, Len: 2}
	load, restore := label, label
	load.DestRegister = register2
	restore.OperationType, restore.SourceRegister = expr.PayloadWrite, register2
	return match{&load, write, &restore}
}
