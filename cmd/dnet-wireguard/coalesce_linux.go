package main

import (
	"bytes"
	"encoding/binary"
	"syscall"
)

// These constants locate the headers in an overlay packet, and define its VXLAN flag. Overlay packets are VXLAN (RFC
// 7348) over IPv6, without a UDP checksum.
const (
	outerUDPAt  = ipv6Size
	vxlanAt     = outerUDPAt + udpSize
	innerIPAt   = vxlanAt + 8 + 14
	vxlanHasVNI = 0x08
)

// segment is a VXLAN packet whose inner packet is a TCP segment with data.
type segment struct {
	packet       []byte
	tcp, payload int // offsets of the inner TCP header and its payload in packet
}

// parseSegment parses p as TCP in VXLAN, and reports whether it can be coalesced with other segments. It must have
// plain IP headers, a payload, and no TCP flags other than ACK and PSH.
func parseSegment(p []byte) (s segment, ok bool) {
	if len(p) < innerIPAt+ipv4Size+tcpSize || p[0]>>4 != 6 || p[6] != syscall.IPPROTO_UDP || p[vxlanAt] != vxlanHasVNI ||
		int(get16(p[outerUDPAt+4:])) != len(p)-outerUDPAt || get16(p[outerUDPAt+6:]) != 0 {
		return s, false
	}
	const fragmented = 0x3fff
	switch ip := p[innerIPAt:]; get16(p[innerIPAt-2:]) {
	case syscall.ETH_P_IP:
		s.tcp = innerIPAt + ipv4Size
		ok = ip[0] == 0x45 && ip[9] == syscall.IPPROTO_TCP && get16(ip[6:])&fragmented == 0 && int(get16(ip[2:])) == len(ip)
	case syscall.ETH_P_IPV6:
		s.tcp = innerIPAt + ipv6Size
		ok = ip[0]>>4 == 6 && ip[6] == syscall.IPPROTO_TCP && int(get16(ip[4:])) == len(ip)-ipv6Size
	}
	if !ok || len(p) < s.tcp+tcpSize {
		return s, false
	}
	s.packet, s.payload = p, s.tcp+int(p[s.tcp+tcpOffset]>>4)*4
	return s, s.payload >= s.tcp+tcpSize && s.payload < len(p) && p[s.tcp+tcpFlags]&^flagPSH == flagACK
}

func (s segment) is4() bool { return s.tcp == innerIPAt+ipv4Size }

func (s segment) size() int { return len(s.packet) - s.payload }

func (s segment) sequence() uint32 { return binary.BigEndian.Uint32(s.packet[s.tcp+tcpSequence:]) }

func (s segment) pseudoHeaderSum() uint16 {
	addresses := innerIPAt + 8
	if s.is4() {
		addresses = innerIPAt + 12
	}
	return sum(s.packet[addresses:s.tcp], uint32(syscall.IPPROTO_TCP+len(s.packet)-s.tcp))
}

// intact reports whether the inner IP and TCP checksums are valid. The kernel does not verify them after segments are
// coalesced. WireGuard's authentication is no substitute, because the other host forwards packets from external clients
// unchanged.
func (s segment) intact() bool {
	return (!s.is4() || sum(s.packet[innerIPAt:s.tcp], 0) == 0xffff) && sum(s.packet[s.tcp:], uint32(s.pseudoHeaderSum())) == 0xffff
}

// follows reports whether s can be coalesced with the previous segment. That requires s to be next in the TCP stream,
// and the headers to match so closely that splitting the coalesced packet would reproduce both segments.
func (s segment) follows(previous segment) bool {
	same := func(from, to int) bool { return bytes.Equal(s.packet[from:to], previous.packet[from:to]) }
	if s.tcp != previous.tcp || s.payload != previous.payload || previous.packet[s.tcp+tcpFlags] != flagACK ||
		s.sequence() != previous.sequence()+uint32(previous.size()) {
		return false
	}
	const ip = innerIPAt
	sameIP := same(ip, ip+4) && same(ip+6, s.tcp)
	if s.is4() {
		const dontFragment = 0x40 // with DF set, the IP ID is meaningless (RFC 6864)
		idFollows := s.packet[ip+6]&dontFragment != 0 || get16(s.packet[ip+4:]) == get16(previous.packet[ip+4:])+1
		sameIP = same(ip, ip+2) && same(ip+6, ip+10) && same(ip+12, s.tcp) && idFollows
	}
	return sameIP && same(0, 4) && same(6, outerUDPAt+4) && same(vxlanAt, ip) && same(s.tcp, s.tcp+tcpSequence) &&
		same(s.tcp+tcpAck, s.tcp+tcpFlags) && same(s.tcp+tcpFlags+1, s.tcp+tcpChecksum) && same(s.tcp+tcpChecksum+2, s.payload)
}

// coalesce merges consecutive TCP segments of one stream, as GRO does. It copies packets[0] into buffer, and appends
// the payload of each following packet that continues the stream. Each packet's data starts at offset. It returns the
// virtio header with the given GSO tunnel type, the merged packet and the number of packets consumed.
func coalesce(buffer []byte, packets [][]byte, offset int, tunnelType byte) (h header, packet []byte, taken int) {
	packet, taken = append(buffer[:0], packets[0][offset:]...), 1
	first, ok := parseSegment(packets[0][offset:])
	for last := first; ok && taken < len(packets) && last.size() == first.size(); taken++ {
		next, ok := parseSegment(packets[taken][offset:])
		fits := ok && next.size() <= first.size() && len(packet)+next.size() < 1<<16
		if !fits || !next.follows(last) {
			break
		}
		if !next.intact() || (taken == 1 && !first.intact()) {
			break
		}
		packet, last = append(packet, next.packet[next.payload:]...), next
		packet[first.tcp+tcpFlags] = next.packet[next.tcp+tcpFlags]
	}
	if taken == 1 {
		return header{}, packet, 1
	}
	resizeIP(packet, 0)
	put16(packet[outerUDPAt+4:], uint16(len(packet)-outerUDPAt))
	resizeIP(packet[innerIPAt:], 0)
	put16(packet[first.tcp+tcpChecksum:], segment{packet, first.tcp, first.payload}.pseudoHeaderSum())
	h = header{
		flags: needsChecksum, gsoType: gsoTCP6 | tunnelType, headers: first.payload, segmentSize: first.size(),
		checksumStart: first.tcp, checksumOffset: tcpChecksum, outerUDP: outerUDPAt, innerIP: innerIPAt,
	}
	if first.is4() {
		h.gsoType = gsoTCP4 | tunnelType
	}
	return h, packet, taken
}
