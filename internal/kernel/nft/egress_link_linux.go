package nft

import (
	"encoding/binary"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// This file has the rules that let a container send essential link-layer traffic, such as neighbour discovery, whatever
// its egress policies say. They match narrowly, so that such packets can smuggle out little other data.

const (
	// reportPriority is the packet priority that tags multicast listener reports and router solicitations. Packets with
	// this tag may reach the bridge, the host and uplinks, but not other containers.
	reportPriority = 0xfffa << 16
	// maxARP is the maximum size in bytes of an ARP message: the payload of a frame padded to 64 bytes.
	// maxDiscovery is the maximum size of an NDP packet: an IPv6 header plus a neighbour solicitation or
	// advertisement with one option (RFC 4861 section 4.3).
	maxARP, maxDiscovery = 50, 72
	// IGMP, MLD and NDP message types (RFC 2236, RFC 2710, RFC 3810 and RFC 4861).
	igmpQuery                                     = 0x11
	icmp6Report, icmp6RouterSolicit, icmp6Report2 = 131, 133, 143
	// offsetEtherType is the offset of the EtherType field, where a VLAN tag starts (IEEE 802.1Q).
	offsetEtherType = 12
)

// atMost matches packets with at most the given number of bytes after the Ethernet header.
func atMost(bytes uint32) match {
	return all(meta(expr.MetaKeyLEN, register1), match{
		&expr.Byteorder{SourceRegister: register1, DestRegister: register1, Op: expr.ByteorderHton, Len: 4, Size: 4},
		&expr.Cmp{Op: expr.CmpOpLte, Register: register1, Data: binary.BigEndian.AppendUint32(nil, bytes)},
	})
}

// discovery matches neighbour solicitations and advertisements.
func discovery() match {
	return all(icmp6Between(icmp6Solicit, icmp6Neighbour), atMost(maxDiscovery))
}

// destinationStart loads the first bytes of the destination address.
func (f family) destinationStart(bytes uint32) match {
	return match{&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: f.destination, Len: bytes, DestRegister: register1}}
}

// linkRules returns the link-layer rules for frames that no egress policy has allowed. They deny frames with a VLAN
// tag, and pass neighbour discovery and multicast reports.
func linkRules() (out []rule) {
	for _, kind := range []uint16{unix.ETH_P_8021Q, unix.ETH_P_8021AD} {
		out = append(out, static("deny VLAN-tagged frames, which would bypass br_netfilter",
			match{&expr.Payload{Base: expr.PayloadBaseLLHeader, Offset: offsetEtherType, Len: 2, DestRegister: register1}}, equals(port(kind)...), goTo(chainDenied)))
	}
	v4, v6, is6 := families()[0], families()[1], etherType(unix.ETH_P_IPV6)
	group4 := all(v4.destinationStart(1), match{&expr.Bitwise{SourceRegister: register1, DestRegister: register1, Len: 1, Mask: []byte{0xf0}, Xor: []byte{0}}}, equals(0xe0))
	group6 := all(v6.destinationStart(1), equals(0xff))
	return append(out,
		static("accept neighbour discovery that the host does not route", is6, discovery(), meta(expr.MetaKeyPKTTYPE, register1), differs(unix.PACKET_HOST), pass()),
		static("accept neighbour discovery to link-local addresses", is6, discovery(), v6.destinationStart(2), equals(0xfe, 0x80), pass()),
		static("handle IGMP reports", etherType(unix.ETH_P_IP), group4, isProtocol(unix.IPPROTO_IGMP), transportByte(0), differs(igmpQuery), goTo(chainReports)),
		static("handle MLD reports and router solicitations", is6, group6, icmp6Between(icmp6Report, icmp6RouterSolicit), goTo(chainReports)),
		static("handle MLDv2 reports", is6, group6, icmp6(icmp6Report2), goTo(chainReports)))
}

func reports() chain {
	return chain{name: chainReports, rules: []rule{
		static("accept under an audit-only policy", isAudited(""), pass()),
		static("tag the multicast report for the forward chain", setPriority(reportPriority), accept()),
	}}
}

// forwardedReports returns the rules that forward multicast reports to switches and routers, but not to other
// containers.
func forwardedReports() (out []rule) {
	for _, toContainer := range ourPorts(expr.MetaKeyOIFNAME) {
		out = append(out, static("drop multicast reports to other containers", priorityIs(reportPriority), toContainer, drop()))
	}
	return append(out, static("accept multicast reports to switches and routers", priorityIs(reportPriority), pass()))
}
