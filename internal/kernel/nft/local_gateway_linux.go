package nft

import (
	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// tunnelSuffix ends the name of the table that keeps the gateways of overlay networks apart from their tunnels.
const tunnelSuffix = "-tunnel"

// Sets and chains of that table. Each key starts with the name of a VXLAN link.
const (
	setGatewayTunnels = "tunnels"       // VXLAN links whose bridge has a gateway
	setGatewayMAC     = "gatewaymac"    // and the gateway's MAC address
	setGatewayAddress = "gateway"       // and one of its IP addresses
	setGatewayTarget  = "gatewaytarget" // and one of its IPv6 addresses, with the key type that ndTarget loads

	chainFromTunnel = "fromtunnel"
	chainToTunnel   = "totunnel"
)

// Offsets of the sender's and the target's IPv4 address in an ARP message (RFC 826).
const arpSenderIP, arpTargetIP = 14, 24

func isLocalGateway(i netstate.Intent) bool { return i.Kind == netstate.LocalGateway }

// localGateways returns the layout of the bridge table for [netstate.LocalGateway]. Without it, another host could send
// frames to this host's gateway and leave under this host's address, or pose as the gateway to this host's containers.
// The table exists only while a network needs it, so other hosts pay nothing for its four hooks.
func (o Options) localGateways() layout {
	name := nftables.TypeIFName
	in, out := expr.MetaKeyIIFNAME, expr.MetaKeyOIFNAME
	// The frames of every bridge on the host pass these hooks. The name's prefix spares most of them the set lookup.
	tunnel := func(link expr.MetaKey) match {
		return all(meta(link, register1), equals([]byte(netstate.TunnelPrefix)...), meta(link, register1), inSet(setGatewayTunnels))
	}
	field := func(base expr.PayloadBase, offset, bytes, register uint32) match {
		return match{&expr.Payload{Base: base, Offset: offset, Len: bytes, DestRegister: register}}
	}
	inARP := func(link expr.MetaKey, offset uint32) match {
		return all(etherType(unix.ETH_P_ARP), meta(link, register1), field(expr.PayloadBaseNetworkHeader, offset, 4, afterName), inSet(setGatewayAddress+ipv4))
	}
	inND := func(link expr.MetaKey, kind byte) match {
		return all(etherType(unix.ETH_P_IPV6), icmp6(kind), meta(link, register1), ndTargetAt(afterName), inSet(setGatewayTarget))
	}
	from := chain{name: chainFromTunnel, rules: []rule{
		static("drop frames from the gateway's MAC address", meta(in, register1), match{new(etherSource)}, inSet(setGatewayMAC), drop()),
		static("drop neighbour advertisements for the gateway", inND(in, icmp6Neighbour), drop()),
	}}
	for _, f := range families() {
		from.rules = append(from.rules, static("accept IPv"+f.suffix+" from any address but the gateway's", etherType(f.etherType()),
			meta(in, register1), f.address(f.source, afterName), notInSet(setGatewayAddress+f.suffix), accept()))
	}
	from.rules = append(from.rules,
		static("drop ARP from the gateway's address", inARP(in, arpSenderIP), drop()),
		static("accept other ARP", etherType(unix.ETH_P_ARP), accept()),
		static("drop the gateway's addresses, and other protocols such as nested VLAN tags", drop()))
	return layout{
		table: &nftables.Table{Name: o.Table + tunnelSuffix, Family: nftables.TableFamilyBridge}, only: isLocalGateway,
		shapes: []setShape{
			{name: setGatewayTunnels, key: types(name)},
			{name: setGatewayMAC, key: types(name, nftables.TypeEtherAddr)},
			{name: setGatewayAddress + ipv4, key: types(name, nftables.TypeIPAddr)},
			{name: setGatewayAddress + ipv6, key: types(name, nftables.TypeIP6Addr)},
			{name: setGatewayTarget, key: types(name, typeHalfAddress, typeHalfAddress)},
		},
		chains: []chain{
			from,
			{name: chainToTunnel, rules: []rule{
				static("drop ARP for the gateway", inARP(out, arpTargetIP), drop()),
				static("drop neighbour solicitations for the gateway", inND(out, icmp6Solicit), drop()),
			}},
			base("prerouting", nftables.ChainHookPrerouting, bridgeFirst(), nftables.ChainTypeFilter,
				static("check the source addresses of frames from other hosts", tunnel(in), jump(chainFromTunnel))),
			base("input", nftables.ChainHookInput, bridgeFilter(), nftables.ChainTypeFilter,
				static("drop frames from other hosts to this host", tunnel(in), drop())),
			base("forward", nftables.ChainHookForward, bridgeFilter(), nftables.ChainTypeFilter,
				static("check broadcasts and multicasts to other hosts", tunnel(out), isMulticast(), jump(chainToTunnel))),
			base("output", nftables.ChainHookOutput, bridgeFilter(), nftables.ChainTypeFilter,
				static("drop frames from this host to other hosts", tunnel(out), drop())),
		},
	}
}

// localGatewayElements returns the set elements of one [netstate.LocalGateway] intent.
func localGatewayElements(i netstate.Intent) []element {
	in := func(set string, value []byte) element {
		return element{set: set, item: nftables.SetElement{Key: join(linkName(i.Link), value)}}
	}
	switch {
	case i.Source.Is4():
		return []element{in(setGatewayAddress+ipv4, i.Source.AsSlice())}
	case i.Source.Is6():
		return []element{in(setGatewayAddress+ipv6, i.Source.AsSlice()), in(setGatewayTarget, i.Source.AsSlice())}
	}
	return []element{in(setGatewayTunnels, nil), in(setGatewayMAC, i.MAC[:])}
}
