package nft

import (
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

const chainMSS = "mss"

// addClamp adds the rules that clamp the MSS of containers' routed connections to the route's MTU, in both directions. An
// uplink may have a smaller MTU than a bridge, and drop longer packets without an ICMP error. The rules go into the table's
// forward chain. A nat chain would not work, because it does not see the SYN-ACK.
//
// The early rules come before the test for a SYN.
func (l *layout) addClamp(group uint32, early []rule) {
	clamp := match{
		&expr.Rt{Key: expr.RtTCPMSS, Register: register1},
		&expr.Byteorder{Op: expr.ByteorderHton, SourceRegister: register1, DestRegister: register1, Len: 2, Size: 2},
		lowerMSS(),
	}
	ours := func(link expr.MetaKey) match { return all(meta(link, register1), equals(native(group)...)) }
	dockers := func(link expr.MetaKey) match {
		return all(meta(link, register1), equals(linkName(cnm.GatewayNetwork)...))
	}
	l.chains = slices.Insert(l.chains, 0, chain{name: chainMSS, rules: []rule{
		static("skip traffic between our links, which may be bridged and have no route", ours(expr.MetaKeyIIFGROUP), ours(expr.MetaKeyOIFGROUP), leave()),
		static("clamp the MSS from our links", ours(expr.MetaKeyIIFGROUP), clamp, leave()),
		static("clamp the MSS to our links", ours(expr.MetaKeyOIFGROUP), clamp, leave()),
		static("clamp the MSS from Docker's gateway bridge", dockers(expr.MetaKeyIIFNAME), clamp, leave()),
		static("clamp the MSS to Docker's gateway bridge", dockers(expr.MetaKeyOIFNAME), clamp, leave()),
		static("clamp the MSS of published services on other bridges", mark(netstate.ServiceMark, netstate.ServiceMark), clamp),
	}})
	syn := static("fit the MSS of TCP handshakes to the route", transport(), equals(byte(netstate.TCP)), synFlag(), jump(chainMSS))
	i := slices.IndexFunc(l.chains, func(c chain) bool { return c.hook == nftables.ChainHookForward })
	l.chains[i].rules = slices.Concat(early, []rule{syn}, l.chains[i].rules)
}

// pastHandshake returns rules that accept established traffic early, so that most packets in the forward chain
// skip the MSS clamp's test for a SYN. They accept only packets that the chain's later rules would accept anyway.
func (o Options) pastHandshake() []rule {
	const statusAssured = 1 << 2 // IPS_ASSURED
	assured := all(bits(expr.CtKeySTATUS, statusAssured), accept())
	bothFamilies := static("accept connections that are past their handshake", assured)
	if o.Tables == GuardTables { // that table filters no established connection
		return []rule{bothFamilies}
	}

	return []rule{
		bothFamilies.exceptFor(needStrict4 | needStrict6),
		static("accept IPv4 connections that are past their handshake", families()[0].is(), assured).exceptFor(needStrict4),
	}
}

// lowerMSS writes the first register into the MSS option; the kernel never raises it. The option has kind 2, and its value is at
// offset 2 (RFC 9293 section 3.2).
func lowerMSS() expr.Any {
	return &expr.Exthdr{Op: expr.ExthdrOpTcpopt, Type: 2, Offset: 2, Len: 2, SourceRegister: register1}
}
