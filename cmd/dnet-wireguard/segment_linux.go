package main

import (
	"cmp"
	"encoding/binary"
)

// segmenter splits a large packet from the kernel into wire-sized ones, as a NIC's segmentation offload does. The zero value yields no
// packets.
type segmenter struct {
	header
	packet []byte
	// done is the number of segments produced so far.
	done int
}

// newSegmenter returns a segmenter for a packet from the kernel. If the packet is inconsistent with its virtio header,
// the segmenter yields nothing. Both the packet and the header are untrusted, because a container with CAP_NET_RAW
// controls most of their content.
func newSegmenter(h header, packet []byte) segmenter {
	if h.gsoType == 0 {
		if h.flags&needsChecksum != 0 {
			at := h.checksumStart + h.checksumOffset
			if at+2 > len(packet) {
				return segmenter{}
			}
			put16(packet[at:], cmp.Or(^sum(packet[h.checksumStart:], 0), 0xffff)) // in UDP, a zero checksum means "no checksum"
		}
		return segmenter{header: h, packet: packet}
	}
	tcp, kind := h.checksumStart, h.gsoType&^gsoInTunnel
	isTSO := (kind == gsoTCP4 || kind == gsoTCP6) && h.flags&needsChecksum != 0 && h.segmentSize != 0
	if !isTSO || tcp+tcpSize > len(packet) || h.innerIP > tcp || ipHeaderSize(packet[h.innerIP:tcp]) == 0 {
		return segmenter{}
	}
	if h.gsoType&gsoInTunnel != 0 && (h.outerUDP+udpSize > h.innerIP || ipHeaderSize(packet[:h.outerUDP]) == 0) {
		return segmenter{}
	}
	// Recompute the length of the headers, because the kernel's value may include payload.
	if h.headers = tcp + int(packet[tcp+tcpOffset]>>4)*4; h.headers < tcp+tcpSize || h.headers > len(packet) {
		return segmenter{}
	}
	return segmenter{header: h, packet: packet}
}

// next writes the next segment into the given buffer and returns the segment's size. It returns 0 if no segment is
// left, or if the buffer is too small.
func (s *segmenter) next(to []byte) int {
	whole := s.packet
	if s.gsoType == 0 || whole == nil {
		s.packet = nil
		if len(whole) > len(to) {
			return 0
		}
		return copy(to, whole)
	}
	start := s.headers + s.done*s.segmentSize
	end := min(start+s.segmentSize, len(whole))
	size := s.headers + end - start
	if size > len(to) {
		s.packet = nil
		return 0
	}
	to = to[:size]
	copy(to[copy(to, whole[:s.headers]):], whole[start:end])
	if s.gsoType&gsoInTunnel != 0 {
		resizeIP(to, s.done)
		put16(to[s.outerUDP+4:], uint16(size-s.outerUDP))
	}
	resizeIP(to[s.innerIP:], s.done)

	tcp := to[s.checksumStart:]
	binary.BigEndian.PutUint32(tcp[tcpSequence:], binary.BigEndian.Uint32(tcp[tcpSequence:])+uint32(start-s.headers))
	if s.done > 0 {
		tcp[tcpFlags] &^= flagCWR
	}
	s.done++
	if end < len(whole) {
		tcp[tcpFlags] &^= flagFIN | flagPSH
	} else {
		s.packet = nil
	}
	// Compute the segment's TCP checksum. The checksum field starts with the pseudo-header sum of the unsegmented
	// packet, so subtract that packet's TCP length and add the segment's TCP length.
	put16(tcp[tcpChecksum:], ^sum(tcp, uint32(^uint16(len(whole)-s.checksumStart))+uint32(len(tcp))))
	return size
}
