package nft

import (
	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/docker/libnetwork/internal/netstate"
)

// Each tunnel is mapped to one chain for incoming frames and one for outgoing frames. A chain's name is the direction
// followed by the kind of encryption.
const (
	chainIn, chainOut             = "in-", "out-"
	byNothing, byWireGuard, byESP = "clear", "wireguard", "ipsec"
	chainAdmitted                 = "admitted"
)

// Expression keys that the nftables library does not define. They test whether a packet arrived through IPsec
// (NFT_META_SECPATH), and whether it will leave through IPsec (NFT_RT_XFRM). See
// include/uapi/linux/netfilter/nf_tables.h.
const (
	metaIPsec  expr.MetaKey = 25
	routeIPsec expr.RtKey   = 4
)

func tunnelShapes() []setShape {
	tunnel, verdict := types(nftables.TypeInetService, typeTunnelID), types(nftables.TypeVerdict)
	return []setShape{
		{name: setAdmit + ipv4, key: types(nftables.TypeIPAddr, typeTunnelID)}, {name: setAdmit + ipv6, key: types(nftables.TypeIP6Addr, typeTunnelID)},
		{name: setTunnelIn, key: tunnel, data: verdict}, {name: setTunnelOut, key: tunnel, data: verdict},
		{name: setEncrypting, key: types(nftables.TypeIFName)}, {name: string(netstate.Meter), key: types(nftables.TypeIFName)},
		families()[0].recipients(), families()[1].recipients(),
	}
}

// tunnelElements returns the map elements that send one network's VXLAN packets (netstate.Tunneled) to the chains that
// check them.
func tunnelElements(i netstate.Intent) []element {
	key, protection := join(port(i.Port), tunnelID(i.TunnelID)), byNothing
	if i.Channeled {
		protection = byESP
	} else if i.Encrypted {
		protection = byWireGuard
	}
	return []element{verdictElement(setTunnelIn, key, expr.VerdictGoto, chainIn+protection), verdictElement(setTunnelOut, key, expr.VerdictGoto, chainOut+protection)}
}

// byTunnel dispatches VXLAN datagrams of our networks to their chain, by UDP port and VNI.
func byTunnel(set string) match {
	return all(transport(), equals(byte(netstate.UDP)), destinationPort(register1), loadTunnelID(behindOne), verdictMap(set))
}

// tunnelChains returns the chains for tunnel traffic, in dependency order: a jump's target comes before the chain that
// contains the jump.
func (o Options) tunnelChains() []chain {
	admitted := chain{name: chainAdmitted}
	for _, f := range families() {
		admitted.rules = append(admitted.rules, static("accept VXLAN from the network's hosts, without conntrack",
			f.is(), f.address(f.source, register1), loadTunnelID(f.afterAddress), inSet(setAdmit+f.suffix), match{&expr.Notrack{}}, accept()))
	}
	admitted.rules = append(admitted.rules, static("drop VXLAN from other hosts", drop()))
	inClear := func(link expr.MetaKey) match { return all(meta(link, register1), notInSet(setEncrypting)) }
	var cameClear, leavesClear match // match unencrypted packets; without IPsec support they stay empty and match all
	if o.IPsec {
		cameClear, leavesClear = all(meta(metaIPsec, register1), equals(0)), all(match{&expr.Rt{Key: routeIPsec, Register: register1}}, equals(0))
	}
	unless := func(name, comment string, dropped match, next string) chain {
		return chain{name: name, rules: []rule{static(comment, dropped, drop()), static("continue with the next check", goTo(next))}}
	}
	return []chain{
		admitted,
		{name: chainIn + byNothing, rules: []rule{byLink(), static("continue with the next check", goTo(chainAdmitted))}},
		unless(chainIn+byWireGuard, "drop VXLAN that did not arrive through WireGuard", inClear(expr.MetaKeyIIFNAME), chainAdmitted),
		unless(chainIn+byESP, "drop VXLAN that did not arrive through IPsec", cameClear, chainIn+byNothing),
		{name: chainOut + byNothing, rules: []rule{
			families()[0].noteRecipient(), families()[1].noteRecipient(),
			static("accept VXLAN that carries the host's connections to published services", meta(expr.MetaKeyPRIORITY, register1), equals(native(netstate.TunnelPriority)...),
				setPriority(0), match{&expr.Notrack{}}, accept()),
			static("drop VXLAN that a local process sends", ofProcess(), drop()),
			// The outer VXLAN packet needs no conntrack entry: the inner packet is tracked separately where needed.
			static("skip conntrack for VXLAN", match{&expr.Notrack{}}),
		}},
		unless(chainOut+byWireGuard, "drop VXLAN that would not leave through WireGuard", inClear(expr.MetaKeyOIFNAME), chainOut+byNothing),
		unless(chainOut+byESP, "drop VXLAN that would not leave through IPsec", leavesClear, chainOut+byNothing),
	}
}

// ofProcess matches packets sent by a process on the host. Packets from the kernel's own tunnels have no socket owner.
func ofProcess() match {
	return append(meta(expr.MetaKeySKUID, register1), &expr.Cmp{Op: expr.CmpOpGte, Register: register1, Data: make([]byte, 4)})
}

// loadTunnelID loads the VNI, which follows the UDP header and the VXLAN flags (RFC 7348 section 5).
func loadTunnelID(register uint32) match {
	return match{&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: 12, Len: 3, DestRegister: register}}
}
