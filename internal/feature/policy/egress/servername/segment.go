package servername

import (
	"encoding/binary"
	"net/netip"

	"github.com/docker/libnetwork/internal/netstate"
)

// Flags of a TCP header (RFC 9293 section 3.1).
const (
	flagFIN = 1 << 0
	flagSYN = 1 << 1
	flagRST = 1 << 2
	flagACK = 1 << 4
	flagURG = 1 << 5
)

// Sizes of headers without options.
const headerIPv4, headerIPv6, headerTCP = 20, 40, 20

// segment is a TCP segment.
type segment struct {
	from, to netip.AddrPort
	seq, ack uint32
	flags    byte
	// data shares memory with the packet.
	data []byte
}

func (s segment) has(flags byte) bool { return s.flags&flags != 0 }

// parseSegment reads an IP packet, which conntrack has reassembled. It fails unless TCP follows the IP header directly.
func parseSegment(packet []byte) (s segment, ok bool) {
	var from, to netip.Addr
	var start int
	switch {
	case len(packet) >= headerIPv4 && packet[0]>>4 == 4 && netstate.Protocol(packet[9]) == netstate.TCP:
		from, to, start = netip.AddrFrom4([4]byte(packet[12:])), netip.AddrFrom4([4]byte(packet[16:])), int(packet[0]&0xf)*4
	case len(packet) >= headerIPv6 && packet[0]>>4 == 6 && netstate.Protocol(packet[6]) == netstate.TCP:
		from, to, start = netip.AddrFrom16([16]byte(packet[8:])), netip.AddrFrom16([16]byte(packet[24:])), headerIPv6
	}
	if start < headerIPv4 || len(packet) < start+headerTCP {
		return s, false
	}

	tcp := packet[start:]
	size := int(tcp[12]>>4) * 4
	if size < headerTCP || size > len(tcp) {
		return s, false
	}

	return segment{
		from: netip.AddrPortFrom(from, binary.BigEndian.Uint16(tcp)), to: netip.AddrPortFrom(to, binary.BigEndian.Uint16(tcp[2:])),
		seq: binary.BigEndian.Uint32(tcp[4:]), ack: binary.BigEndian.Uint32(tcp[8:]), flags: tcp[13], data: tcp[size:],
	}, true
}
