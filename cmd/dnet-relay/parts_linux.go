package main

import (
	"encoding/binary"
	"slices"
	"sync"
)

// A packet that exceeds a frame is sent in parts. Each begins with partMark, the packet's serial number, and the part's index and
// their count.
const (
	// partMark is no WireGuard message type.
	partMark        = 0xff
	partHeaderBytes = 5
	// partBytes keeps the frame of a part within the least path MTU of IPv6.
	partBytes = 1200
	// mostParts is enough for the longest UDP datagram.
	mostParts = 1<<16/partBytes + 1
)

// split returns the frames of a packet, with their headers still to be set.
func split(packet []byte, serial uint16) (out []frame) {
	if headerBytes+len(packet) <= longestFrame {
		return []frame{append(make(frame, headerBytes, headerBytes+len(packet)), packet...)}
	}
	count := (len(packet) + partBytes - 1) / partBytes
	for part := range slices.Chunk(packet, partBytes) {
		f := append(make(frame, headerBytes, headerBytes+partHeaderBytes+len(part)), partMark)
		f = append(binary.BigEndian.AppendUint16(f, serial), byte(len(out)), byte(count))
		out = append(out, append(f, part...))
	}
	return out
}

// joiner puts parts together. It keeps one unfinished packet for each sender, and loses a packet whose parts come out of order.
type joiner struct {
	mu      sync.Mutex // guards pending
	pending map[route]unfinished
}

type unfinished struct {
	serial uint16
	next   byte
	packet []byte
}

// join takes what follows the header of a frame, and returns a whole packet or nil.
func (j *joiner) join(from route, body []byte) []byte {
	if body[0] != partMark {
		return body
	}
	if len(body) <= partHeaderBytes || body[4] > mostParts {
		return nil
	}
	serial, index, count := binary.BigEndian.Uint16(body[1:]), body[3], body[4]
	j.mu.Lock()
	defer j.mu.Unlock()
	u := j.pending[from]
	delete(j.pending, from)
	if index == 0 {
		u = unfinished{serial: serial}
	}
	if u.serial != serial || u.next != index || index >= count {
		return nil
	}
	if u.next, u.packet = index+1, append(u.packet, body[partHeaderBytes:]...); u.next == count {
		return u.packet
	}
	if j.pending == nil {
		j.pending = make(map[route]unfinished)
	}
	j.pending[from] = u
	return nil
}

// forget drops all unfinished packets.
func (j *joiner) forget() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.pending = nil
}
