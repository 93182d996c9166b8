package nflog

import (
	"encoding/binary"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// Sizes of the fixed headers (RFC 791 section 3.1, RFC 8200 section 3).
const header4, header6 = 20, 40

// parse reads the addresses, protocol and ports from the start of an untrusted IP packet into p. It reports false if
// the packet is malformed, or is a fragment other than the first.
func parse(packet []byte, p *netstate.LoggedPacket) bool {
	var from, to netip.Addr
	var protocol byte
	var transport []byte
	switch {
	case len(packet) >= header4 && packet[0]>>4 == 4:
		size := int(packet[0]&0xf) * 4
		if size < header4 || size > len(packet) || binary.BigEndian.Uint16(packet[6:])&0x1fff != 0 {
			return false
		}
		from, to = netip.AddrFrom4([4]byte(packet[12:])), netip.AddrFrom4([4]byte(packet[16:]))
		protocol, transport = packet[9], packet[size:]
	case len(packet) >= header6 && packet[0]>>4 == 6:
		var first bool
		from, to = netip.AddrFrom16([16]byte(packet[8:])), netip.AddrFrom16([16]byte(packet[24:]))
		if protocol, transport, first = skipExtensions(packet[6], packet[header6:]); !first {
			return false
		}
	default:
		return false
	}
	var source, destination uint16
	switch p.Protocol = netstate.Protocol(protocol); p.Protocol {
	case unix.IPPROTO_ICMPV6:
		p.Protocol = netstate.ICMP
	case netstate.TCP, netstate.UDP, netstate.SCTP:
		if len(transport) >= 4 {
			source, destination = binary.BigEndian.Uint16(transport), binary.BigEndian.Uint16(transport[2:])
		}
	}
	p.From, p.To = netip.AddrPortFrom(from, source), netip.AddrPortFrom(to, destination)
	return true
}

// skipExtensions skips IPv6 extension headers (RFC 8200 section 4), as far as data reaches, and returns the next
// protocol and its bytes. first is false for a fragment other than the first.
func skipExtensions(next byte, data []byte) (protocol byte, rest []byte, first bool) {
	const unit = 8
	for len(data) >= unit {
		size := unit
		switch next {
		case unix.IPPROTO_HOPOPTS, unix.IPPROTO_ROUTING, unix.IPPROTO_DSTOPTS:
			size += unit * int(data[1])
		case unix.IPPROTO_FRAGMENT:
			if binary.BigEndian.Uint16(data[2:])>>3 != 0 {
				return next, nil, false
			}
		default:
			return next, data, true
		}
		next, data = data[0], data[min(size, len(data)):]
	}
	return next, data, true
}
