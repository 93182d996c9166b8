package main

import (
	"encoding/binary"
	"slices"
	"sync"
)

// A packet that does not fit in a frame is sent in fragments. Each starts with partMark, the packet's serial number, the fragment's
// index and the number of fragments.
const (
	// partMark identifies a fragment. WireGuard has no message of this type.
	partMark        = 0xff
	partHeaderBytes = 5
	// partBytes is the payload size of a fragment. It keeps the fragment's frame within IPv6's minimum path MTU.
	partBytes = 1200
	// maxParts is the maximum number of fragments per packet, enough for the longest UDP datagram.
	maxParts = 1<<16/partBytes + 1
)

// split puts a packet into one frame, or fragments it into several if it is too large. The caller fills in the frame
// headers.
func split(packet []byte, serial uint16) (out []frame) {
	if headerBytes+len(packet) <= maxFrame {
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

// joiner reassembles fragments. It keeps one incomplete packet for each sender, and drops a packet whose fragments arrive out of
// order.
type joiner struct {
	mu      sync.Mutex // guards pending
	pending map[route]unfinished
}

type unfinished struct {
	serial uint16
	next   byte
	packet []byte
}

// join takes the payload of a frame, which is a whole packet or one fragment. It returns the packet once it is
// complete, and nil until then.
func (j *joiner) join(from route, body []byte) []byte {
	if body[0] != partMark {
		return body
	}
	if len(body) <= partHeaderBytes || body[4] > maxParts {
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
