package kerneltest

import (
	"encoding/binary"
	"net/netip"

	"github.com/docker/libnetwork/internal/netstate"
)

// EtherType values (IEEE 802 Numbers, IANA).
const (
	typeIPv4 = 0x0800
	typeARP  = 0x0806
	typeIPv6 = 0x86dd
)

// IP protocol numbers (IANA Assigned Internet Protocol Numbers).
const (
	protocolICMP   = 1
	protocolTCP    = 6
	protocolUDP    = 17
	protocolICMPv6 = 58
)

// Messages of ICMP (RFC 792) and ICMPv6 (RFC 4861 section 4).
const (
	Redirect                = 5
	RouterAdvertisement     = 134
	NeighbourAdvertisement  = 136
	RedirectIPv6            = 137
	solicitedOverride       = 0x60 // flags of a neighbour advertisement
	optionTargetLinkAddress = 2
)

// Frame returns an Ethernet frame with an IP packet in it.
func Frame(to, from netstate.MAC, packet []byte) []byte {
	kind := uint16(typeIPv4)
	if packet[0]>>4 == 6 {
		kind = typeIPv6
	}
	return ethernet(to, from, kind, packet)
}

func ethernet(to, from netstate.MAC, kind uint16, payload []byte) []byte {
	out := append(append([]byte(nil), to[:]...), from[:]...)
	return append(binary.BigEndian.AppendUint16(out, kind), payload...)
}

// ARPReply returns an ARP reply frame. It says that the IPv4 address in the "address" parameter has the MAC address in
// the "where" parameter. The "asked" parameter is the IPv4 address of the reply's receiver.
func ARPReply(to, from, where netstate.MAC, address, asked netip.Addr) []byte {
	// Hardware type Ethernet, protocol IPv4, address lengths 6 and 4, operation reply (RFC 826).
	body := append([]byte{0, 1, 8, 0, 6, 4, 0, 2}, where[:]...)
	body = append(append(body, address.AsSlice()...), to[:]...)
	return ethernet(to, from, typeARP, append(body, asked.AsSlice()...))
}

// NeighbourReply returns an IPv6 neighbour advertisement. The "address" parameter is the target address, and the
// "where" parameter is the MAC address advertised for it.
func NeighbourReply(from, to, address netip.Addr, where netstate.MAC) []byte {
	body := append([]byte{solicitedOverride, 0, 0, 0}, address.AsSlice()...)
	return ICMP(from, to, NeighbourAdvertisement, 0, append(append(body, optionTargetLinkAddress, 1), where[:]...))
}

// RouterAdvert returns a router advertisement that offers its sender as the default router, and a /64 prefix for
// autoconfiguration.
func RouterAdvert(from, to netip.Addr, prefix netip.Prefix) []byte {
	const lifetime, hour = 1800, 3600
	body := binary.BigEndian.AppendUint16([]byte{64, 0}, lifetime)
	body = append(body, make([]byte, 8)...)
	// Prefix information option, with the on-link and autonomous flags (RFC 4861 section 4.6.2).
	body = append(body, 3, 4, 64, 0xc0)
	body = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(body, hour), hour)
	return ICMP(from, to, RouterAdvertisement, 0, append(append(body, 0, 0, 0, 0), prefix.Masked().Addr().AsSlice()...))
}

// ICMP returns an ICMP or ICMPv6 packet. body is what follows the 4-byte header.
func ICMP(from, to netip.Addr, kind, code byte, body []byte) []byte {
	message := append([]byte{kind, code, 0, 0}, body...)
	protocol := byte(protocolICMP)
	if from.Is6() {
		protocol = protocolICMPv6
	}
	return ip(from, to, protocol, message, 2, from.Is6())
}

// Datagram returns an IP packet with a UDP datagram.
func Datagram(from, to netip.AddrPort, text string) []byte {
	head := binary.BigEndian.AppendUint16(nil, from.Port())
	head = binary.BigEndian.AppendUint16(head, to.Port())
	head = binary.BigEndian.AppendUint16(head, uint16(8+len(text)))
	return ip(from.Addr(), to.Addr(), protocolUDP, append(append(head, 0, 0), text...), 6, true)
}

// Flags of a TCP segment (RFC 9293 section 3.1).
const (
	FIN = 1 << 0
	RST = 1 << 2
	PSH = 1 << 3
	ACK = 1 << 4
)

// Segment returns an IP packet with a TCP segment.
func Segment(from, to netip.AddrPort, sequence, acknowledged uint32, flags byte, text string) []byte {
	head := binary.BigEndian.AppendUint16(nil, from.Port())
	head = binary.BigEndian.AppendUint16(head, to.Port())
	head = binary.BigEndian.AppendUint32(head, sequence)
	head = binary.BigEndian.AppendUint32(head, acknowledged)
	// Data offset of five words, a small window, no checksum yet, and no urgent pointer.
	head = append(head, 5<<4, flags, 1, 0, 0, 0, 0, 0)
	return ip(from.Addr(), to.Addr(), protocolTCP, append(head, text...), 16, true)
}

// Next returns the source and destination of the TCP segment in a frame, and the sequence and acknowledgement numbers
// for the receiver's next segment.
func Next(frame []byte) (from, to netip.AddrPort, sequence, acknowledge uint32) {
	packet := frame[14:]
	addresses, length, segment := packet[12:20], 4, packet[20:]
	if packet[0]>>4 == 6 {
		addresses, length, segment = packet[8:40], 16, packet[40:]
	} else {
		segment = segment[:int(binary.BigEndian.Uint16(packet[2:]))-20]
	}
	source, _ := netip.AddrFromSlice(addresses[:length])
	target, _ := netip.AddrFromSlice(addresses[length:])
	from = netip.AddrPortFrom(source, binary.BigEndian.Uint16(segment))
	to = netip.AddrPortFrom(target, binary.BigEndian.Uint16(segment[2:]))
	data := len(segment) - int(segment[12]>>4)*4
	return from, to, binary.BigEndian.Uint32(segment[8:]), binary.BigEndian.Uint32(segment[4:]) + uint32(data)
}

// ip prepends an IPv4 (RFC 791) or IPv6 (RFC 8200) header to a message, and writes the message's checksum at offset. If
// the addresses parameter is true, the checksum includes the pseudo-header.
func ip(from, to netip.Addr, protocol byte, message []byte, offset int, addresses bool) []byte {
	var pseudo []byte
	if addresses {
		pseudo = append(append(pseudo, from.AsSlice()...), to.AsSlice()...)
		pseudo = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(pseudo, uint32(len(message))), uint32(protocol))
	}
	binary.BigEndian.PutUint16(message[offset:], checksum(append(pseudo, message...)))
	const hops = 255 // required by neighbour discovery
	if from.Is6() {
		head := binary.BigEndian.AppendUint16([]byte{0x60, 0, 0, 0}, uint16(len(message)))
		head = append(append(append(head, protocol, hops), from.AsSlice()...), to.AsSlice()...)
		return append(head, message...)
	}
	head := binary.BigEndian.AppendUint16([]byte{0x45, 0}, uint16(20+len(message)))
	head = append(append(append(head, 0, 1, 0, 0, hops, protocol, 0, 0), from.AsSlice()...), to.AsSlice()...)
	binary.BigEndian.PutUint16(head[10:], checksum(head))
	return append(head, message...)
}

// checksum returns the Internet checksum (RFC 1071).
func checksum(data []byte) uint16 {
	var sum uint32
	for i, b := range data {
		if i%2 == 0 {
			sum += uint32(b) << 8
		} else {
			sum += uint32(b)
		}
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	return ^uint16(sum)
}
