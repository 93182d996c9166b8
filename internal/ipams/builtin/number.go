package builtin

import (
	"encoding/binary"
	"math"
	"math/bits"
	"net/netip"
)

// number is an unsigned 128-bit integer that holds an IP address (IPv4 in the low 32 bits), or the distance between
// two.
type number struct{ high, low uint64 }

func numberOf(address netip.Addr) number {
	if address.Is4() {
		b := address.As4()
		return number{low: uint64(binary.BigEndian.Uint32(b[:]))}
	}
	b := address.As16()
	return number{binary.BigEndian.Uint64(b[:8]), binary.BigEndian.Uint64(b[8:])}
}

func (n number) address(ipv4 bool) netip.Addr {
	if ipv4 {
		var b [4]byte
		binary.BigEndian.PutUint32(b[:], uint32(n.low))
		return netip.AddrFrom4(b)
	}
	var b [16]byte
	binary.BigEndian.PutUint64(b[:8], n.high)
	binary.BigEndian.PutUint64(b[8:], n.low)
	return netip.AddrFrom16(b)
}

func (n number) less(m number) bool { return n.high < m.high || (n.high == m.high && n.low < m.low) }

// plus returns n+m. Like minus, it wraps around.
func (n number) plus(m number) number {
	low, carry := bits.Add64(n.low, m.low, 0)
	return number{n.high + m.high + carry, low}
}

func (n number) minus(m number) number {
	low, borrow := bits.Sub64(n.low, m.low, 0)
	return number{n.high - m.high - borrow, low}
}

func (n number) next() number { return n.plus(number{low: 1}) }

// uint64 converts n to a uint64. It returns math.MaxUint64 if n does not fit.
func (n number) uint64() uint64 {
	if n.high != 0 {
		return math.MaxUint64
	}
	return n.low
}

// shiftRight returns n>>by. The shift count must be from 1 to 63, here and in shiftLeft.

func (n number) shiftRight(by uint) number {
	return number{n.high >> by, n.low>>by | n.high<<(64-by)}
}

func (n number) shiftLeft(by uint) number {
	return number{n.high<<by | n.low>>(64-by), n.low << by}
}

// ones returns a mask with the lowest count bits set. count ranges from 0 to 128.
func ones(count int) number {
	if count > 64 {
		return number{1<<(count-64) - 1, math.MaxUint64}
	}
	return number{low: 1<<count - 1}
}

// hostBits returns the number of host bits in a prefix.
func hostBits(prefix netip.Prefix) int { return prefix.Addr().BitLen() - prefix.Bits() }

// last returns the highest address of a masked prefix.
func last(prefix netip.Prefix) number {
	return numberOf(prefix.Addr()).plus(ones(hostBits(prefix)))
}
