package survey

import (
	"encoding/binary"
	"math"

	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"

	"github.com/docker/libnetwork/internal/kernel/nftrules"
	"github.com/docker/libnetwork/internal/netstate"
)

// extension evaluates a match extension of iptables.
func (t *tableReader) extension(e nftrules.Expression) func(Packet) match {
	m := new(expr.Match)
	if !t.decode(e, m) {
		return unknown
	}
	return matchExtension(m)
}

// matchExtension returns the condition for a match extension, which iptables-nft and iptables-legacy encode alike.
func matchExtension(m *expr.Match) func(Packet) match {
	switch m.Name {
	case "comment":
		return func(Packet) match { return always }
	case "rt":
		return impossible
	case "mark": // struct xt_mark_mtinfo1: mark, mask, invert
		if info, ok := m.Info.(*xt.Unknown); ok && m.Rev == 1 && len(*info) > 8 {
			return hasMark((*info)[8] != 0, binary.NativeEndian.Uint32(*info), binary.NativeEndian.Uint32((*info)[4:]))
		}
	}
	if condition := destination(m); condition != nil {
		return condition
	}
	ct, ok := m.Info.(*xt.ConntrackMtinfo3)
	if !ok || xt.ConntrackFlags(ct.MatchFlags)&^xt.ConntrackStateAlias != xt.ConntrackState {
		return unknown
	}
	return inStates(ct.InvertFlags != 0, uint32(ct.StateMask))
}

// destination returns the condition for an iptables match extension that tests the destination port or address type, or
// nil for any other extension.
func destination(m *expr.Match) func(Packet) match {
	// ports builds the condition for a destination port range. The "further" parameter is true if the match extension
	// also has options that we do not evaluate. A packet to those ports is then only a possible match.
	ports := func(negated, further bool, to [2]uint16) func(Packet) match {
		condition := toPorts(negated, netstate.PortRange{First: to[0], Last: to[1]})
		if !further {
			return condition
		}
		return func(p Packet) match { return min(condition(p), perhaps) }
	}
	all := [2]uint16{0, math.MaxUint16}
	switch info := m.Info.(type) {
	case *xt.Tcp:
		return ports(info.InvFlags&xt.TcpInvDestPorts != 0, info.SrcPorts != all || info.Option != 0 || info.FlagsMask != 0, info.DstPorts)
	case *xt.Udp:
		return ports(info.InvFlags&xt.UdpInvDestPorts != 0, info.SrcPorts != all, info.DstPorts)
	case *xt.AddrTypeV1:
		const invertDestination = 2 // XT_ADDRTYPE_INVERT_DEST
		if types, negated := xt.AddrTypeFlags(info.Dest), info.Flags == invertDestination; info.Source == 0 && (info.Flags == 0 || negated) {
			return toTypes(types&xt.AddrTypeLocal != 0 != negated, types&xt.AddrTypeUnicast != 0 != negated)
		}
	case *xt.Unknown:
		if m.Name == "multiport" && m.Rev == 1 {
			return multiport(*info)
		}
	}
	return nil
}

// multiport converts an iptables multiport match to a function that tests a packet. The data parameter is a struct
// xt_multiport_v1 (include/uapi/linux/netfilter/xt_multiport.h). The result is nil unless the match tests destination
// ports.
func multiport(data []byte) func(Packet) match {
	const forDestination, most, ports, startsRange, inverted = 1, 15, 2, 32, 47
	if len(data) <= inverted || data[0] != forDestination {
		return nil
	}
	var ranges []netstate.PortRange
	for i := range min(int(data[1]), most) {
		port := binary.NativeEndian.Uint16(data[ports+2*i:])
		if i > 0 && data[startsRange+i-1] != 0 {
			ranges[len(ranges)-1].Last = port
		} else {
			ranges = append(ranges, netstate.PortRange{First: port, Last: port})
		}
	}
	return toPorts(data[inverted] != 0, ranges...)
}
