package main

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
)

// plainSum is RFC 1071 as it is written.
func plainSum(pieces ...[]byte) uint16 {
	total := 0
	for i, b := range slices.Concat(pieces...) {
		total += int(b) << (8 * (1 - i%2))
	}
	for total > 0xffff {
		total = total>>16 + total&0xffff
	}
	return uint16(total)
}

func random(size int) []byte {
	out := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(size)}).Read(out)
	return out
}

func TestSum(t *testing.T) {
	for size := range 200 {
		for _, b := range [][]byte{random(size), bytes.Repeat([]byte{0xff}, size)} {
			if got, want := sum(b, 0x1fffe), plainSum([]byte{0, 1, 0xff, 0xfe}, b); got != want {
				t.Errorf("sum of %x is %x, want %x", b, got, want)
			}
		}
	}
}

// wire builds the nth packet of a stream, as it travels between hosts.
func wire(ipv6 bool, n int, sequence uint32, flags byte, data []byte) []byte {
	be := func(value int) []byte { return []byte{byte(value >> 8), byte(value)} }
	tcp := slices.Concat(be(1234), be(80), be(int(sequence>>16)), be(int(sequence)), []byte{1, 2, 3, 4, 6 << 4, flags, 9, 9, 0, 0, 0, 0, 1, 1, 1, 1}, data)
	etherType, addresses := syscall.ETH_P_IPV6, random(32)
	ip := slices.Concat([]byte{0x60, 0, 0, 0}, be(len(tcp)), []byte{syscall.IPPROTO_TCP, 64}, addresses)
	if !ipv6 {
		etherType, addresses = syscall.ETH_P_IP, random(8)
		ip = slices.Concat([]byte{0x45, 0}, be(20+len(tcp)), be(0xfffe+n), []byte{0, 0, 64, syscall.IPPROTO_TCP, 0, 0}, addresses)
		put16(ip[10:], ^plainSum(ip))
	}
	put16(tcp[tcpChecksum:], ^plainSum(addresses, be(syscall.IPPROTO_TCP), be(len(tcp)), tcp))
	frame := slices.Concat([]byte{vxlanHasVNI, 0, 0, 0, 0, 16, 1, 0}, random(12), be(etherType), ip, tcp)
	return slices.Concat([]byte{0x60, 0, 0, 0}, be(8+len(frame)), []byte{syscall.IPPROTO_UDP, 64}, random(32), be(5000), be(4788), be(8+len(frame)), be(0), frame)
}

// stream returns consecutive segments whose sequence numbers and IDs wrap around. The last is short, and has PSH.
func stream(ipv6 bool, count, size int) (out [][]byte) {
	for n := range count {
		flags, data := byte(flagACK), random(size)
		if n == count-1 {
			flags, data = flagACK|flagPSH, data[:size-1]
		}
		out = append(out, wire(ipv6, n, 0xffffff00+uint32(n*size), flags, data))
	}
	return out
}

// roundTrip coalesces the packets and segments them again. It counts the packets in between.
func roundTrip(packets [][]byte) (out [][]byte, merged int) {
	buffer, one := make([]byte, tunnelHeaderSize+largestPacket), make([]byte, largestPacket)
	for ; len(packets) > 0; merged++ {
		h, packet, taken := coalesce(buffer[tunnelHeaderSize:], packets, 0, gsoInTunnel6)
		h.put(buffer[:tunnelHeaderSize])
		s := newSegmenter(parseHeader(buffer[:tunnelHeaderSize]), packet)
		for size := s.next(one); size > 0; size = s.next(one) {
			out = append(out, slices.Clone(one[:size]))
		}
		packets = packets[taken:]
	}
	return out, merged
}

func TestSegmentingUndoesCoalescing(t *testing.T) {
	for _, ipv6 := range []bool{false, true} {
		for _, c := range []struct{ count, size, merged int }{{1, 100, 1}, {2, 2, 1}, {40, 1301, 1}, {128, 1300, 3}, {300, 3, 1}} {
			packets := stream(ipv6, c.count, c.size)
			if got, merged := roundTrip(packets); !slices.EqualFunc(got, packets, bytes.Equal) || merged != c.merged {
				t.Errorf("IPv6 %v, %+v: merged into %d, and got %d other packets back", ipv6, c, merged, len(got))
			}
		}
	}
}

// A merge must not move data into another network or connection, or give a damaged segment a valid checksum.
func TestCoalescingLosesNoDifference(t *testing.T) {
	for _, ipv6 := range []bool{false, true} {
		for which := range 3 {
			for at := range len(stream(ipv6, 3, 10)[which]) {
				if at == 4 || at == 5 { // wireguard-go has cut the packet to this length
					continue
				}
				packets := stream(ipv6, 3, 10)
				packets[which][at] ^= 0x10
				if got, _ := roundTrip(packets); !slices.EqualFunc(got, packets, bytes.Equal) {
					t.Errorf("IPv6 %v: the change in byte %d of packet %d is lost", ipv6, at, which)
				}
			}
		}
		// These have valid checksums.
		for name, second := range map[string][]byte{
			"gap": wire(ipv6, 1, 11, flagACK, random(10)), "longer": wire(ipv6, 1, 10, flagACK, random(11)),
			"FIN": wire(ipv6, 1, 10, flagACK|flagFIN, random(10)), "no data": wire(ipv6, 1, 10, flagACK, nil),
		} {
			if _, merged := roundTrip([][]byte{wire(ipv6, 0, 0, flagACK, random(10)), second}); merged != 2 {
				t.Errorf("IPv6 %v, %s: merged", ipv6, name)
			}
		}
	}
}

func FuzzSegmenter(f *testing.F) {
	for _, ipv6 := range []bool{false, true} {
		h, packet, _ := coalesce(nil, stream(ipv6, 3, 10), 0, gsoInTunnel6)
		encoded := make([]byte, tunnelHeaderSize)
		h.put(encoded)
		f.Add(slices.Concat(encoded, packet))
		for at := range encoded {
			for _, value := range []byte{0, 1, 70, 0xff} {
				f.Add(slices.Concat(encoded[:at], []byte{value}, encoded[at+1:], packet))
			}
		}
	}
	f.Fuzz(func(t *testing.T, read []byte) {
		if len(read) <= tunnelHeaderSize {
			return
		}
		packet, to := slices.Clone(read[tunnelHeaderSize:]), make([]byte, 200)
		coalesce(nil, [][]byte{packet, packet}, 0, gsoInTunnel6)
		s := newSegmenter(parseHeader(read[:tunnelHeaderSize]), packet)
		for count := 0; s.next(to) > 0; count++ {
			if count > len(packet) {
				t.Fatal("more segments than bytes")
			}
		}
	})
}
