package main

import (
	"encoding/binary"
	"math/bits"
)

// Sizes of struct virtio_net_hdr and virtio_net_hdr_v1_hash_tunnel, and the values of their fields
// (include/uapi/linux/virtio_net.h).
const (
	plainHeaderSize, tunnelHeaderSize = 10, 24

	needsChecksum              = 1
	gsoTCP4, gsoTCP6           = 1, 4
	gsoInTunnel4, gsoInTunnel6 = 0x20, 0x40
	gsoInTunnel                = gsoInTunnel4 | gsoInTunnel6
)

// Header sizes, field offsets and flags of IPv4 (RFC 791), IPv6 (RFC 8200), UDP (RFC 768) and TCP (RFC 9293).
const (
	largestPacket                        = 1<<16 - 1 + ipv6Size
	ipv4Size, ipv6Size, udpSize, tcpSize = 20, 40, 8, 20

	tcpSequence, tcpAck, tcpOffset, tcpFlags, tcpChecksum = 4, 8, 12, 13, 16
	flagFIN, flagPSH, flagACK, flagCWR                    = 0x01, 0x08, 0x10, 0x80
)

// header is the decoded virtio_net_hdr that precedes each packet on the TUN interface. Offsets count from the start of
// the packet.
type header struct {
	flags, gsoType byte
	// headers is the offset of the TCP payload. segmentSize is the number of payload bytes per segment.
	headers, segmentSize int
	// The checksum covers the packet from checksumStart to its end, and is stored at checksumStart+checksumOffset.
	checksumStart, checksumOffset int
	outerUDP, innerIP             int
}

func parseHeader(b []byte) header {
	field := func(at int) int { return int(binary.NativeEndian.Uint16(b[at:])) }
	h := header{flags: b[0], gsoType: b[1], headers: field(2), segmentSize: field(4), checksumStart: field(6), checksumOffset: field(8)}
	if h.gsoType&gsoInTunnel != 0 && len(b) >= tunnelHeaderSize {
		h.outerUDP, h.innerIP = int(binary.LittleEndian.Uint16(b[20:])), int(binary.LittleEndian.Uint16(b[22:]))
	}
	return h
}

func (h header) put(b []byte) {
	clear(b)
	b[0], b[1] = h.flags, h.gsoType
	for i, value := range [...]int{h.headers, h.segmentSize, h.checksumStart, h.checksumOffset} {
		binary.NativeEndian.PutUint16(b[2+2*i:], uint16(value))
	}
	binary.LittleEndian.PutUint16(b[20:], uint16(h.outerUDP))
	binary.LittleEndian.PutUint16(b[22:], uint16(h.innerIP))
}

func get16(b []byte) uint16        { return binary.BigEndian.Uint16(b) }
func put16(b []byte, value uint16) { binary.BigEndian.PutUint16(b, value) }

// ipHeaderSize returns the size of the IP header at the start of b, excluding IPv6 extension headers. It returns 0 if b
// does not hold a complete header.
func ipHeaderSize(b []byte) int {
	size := 0
	switch {
	case len(b) == 0:
	case b[0]>>4 == 6:
		size = ipv6Size
	case b[0]>>4 == 4 && int(b[0]&15)*4 >= ipv4Size:
		size = int(b[0]&15) * 4
	}
	if size > len(b) {
		return 0
	}
	return size
}

// resizeIP writes the packet's length into its IP header. For IPv4, it also increases the ID field by the advance
// argument, and recomputes the header checksum.
func resizeIP(packet []byte, advance int) {
	if packet[0]>>4 == 6 {
		put16(packet[4:], uint16(len(packet)-ipv6Size))
		return
	}
	put16(packet[2:], uint16(len(packet)))
	put16(packet[4:], get16(packet[4:])+uint16(advance))
	put16(packet[10:], 0)
	put16(packet[10:], ^sum(packet[:ipHeaderSize(packet)], 0))
}

// sum returns the one's complement sum of RFC 1071, not inverted. It adds little-endian words, which is valid because
// the sum does not depend on byte order.
func sum(b []byte, initial uint32) uint16 {
	total, carry := uint64(bits.ReverseBytes32(initial)), uint64(0)
	for ; len(b) >= 32; b = b[32:] {
		total, carry = bits.Add64(total, binary.LittleEndian.Uint64(b), 0)
		total, carry = bits.Add64(total, binary.LittleEndian.Uint64(b[8:]), carry)
		total, carry = bits.Add64(total, binary.LittleEndian.Uint64(b[16:]), carry)
		total, carry = bits.Add64(total, binary.LittleEndian.Uint64(b[24:]), carry)
		total, carry = bits.Add64(total, 0, carry)
		total += carry
	}
	for total = total>>32 + total&0xffffffff; len(b) >= 2; b = b[2:] {
		total += uint64(binary.LittleEndian.Uint16(b))
	}
	if len(b) == 1 {
		total += uint64(b[0])
	}
	for total>>16 != 0 {
		total = total>>16 + total&0xffff
	}
	return bits.ReverseBytes16(uint16(total))
}
