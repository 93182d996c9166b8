package main

import (
	"bytes"
	"slices"
	"testing"
)

func packetOf(size int, fill byte) []byte {
	packet := make([]byte, size)
	for i := range packet {
		packet[i] = fill + byte(i%251)
	}
	packet[0] = wireGuardData
	return packet
}

func joinAll(j *joiner, from route, frames []frame) (packets [][]byte) {
	for _, f := range frames {
		if packet := j.join(from, f[headerBytes:]); packet != nil {
			packets = append(packets, packet)
		}
	}
	return packets
}

func TestPacketsOfAnySize(t *testing.T) {
	var j joiner
	for serial, size := range []int{1, maxFrame - headerBytes, maxFrame - headerBytes + 1, 2 * partBytes, 9102, 65507} {
		packet := packetOf(size, 0)
		frames := split(packet, uint16(serial))
		if slices.ContainsFunc(frames, func(f frame) bool { return len(f) > maxFrame }) {
			t.Errorf("%d bytes: a frame is too long", size)
		}
		if got := joinAll(&j, route{}, frames); len(got) != 1 || !bytes.Equal(got[0], packet) || len(j.pending) != 0 {
			t.Errorf("%d bytes: %d packets or other bytes arrive, and %d are pending", size, len(got), len(j.pending))
		}
	}
}

func TestLostAndForeignParts(t *testing.T) {
	var j joiner
	whole := packetOf(1602, 7)
	a, b := split(packetOf(1602, 0), 1), split(whole, 2)
	malformed := func(body ...byte) frame { return append(make(frame, headerBytes), body...) }
	for name, frames := range map[string][]frame{
		"parts of two packets": {a[0], b[1]},
		"no first part":        {a[1]},
		"out of order":         {a[1], a[0]},
		"malformed":            {malformed(partMark), malformed(partMark, 0, 0, 0, 0, 1), malformed(partMark, 0, 0, 0, 255, 1)},
	} {
		if got := joinAll(&j, route{}, append(frames, b...)); len(got) != 1 || !bytes.Equal(got[0], whole) {
			t.Errorf("%s: %d packets arrive, want only the next one", name, len(got))
		}
	}
	joinAll(&j, route{}, b[:1])
	joinAll(&j, route{port: 1}, a)
	if got := joinAll(&j, route{}, b[1:]); len(got) != 1 || !bytes.Equal(got[0], whole) {
		t.Error("another sender's parts disturb a packet")
	}
}
