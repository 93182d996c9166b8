package builtin

import "math/bits"

// A block is a bitmap of blockSize numbers. 512 bits fill one cache line.
const (
	blockBits = 9
	blockSize = 1 << blockBits
	words     = blockSize / 64
)

type block struct {
	words [words]uint64
	used  int
}

// set is a sparse set of numbers below 2^127, stored as bitmap blocks. Only non-empty blocks are allocated, so memory
// use depends on the set's contents and not on its range. Each operation takes a few steps, regardless of the set's
// size. The zero set is empty.
type set struct {
	blocks map[number]*block // the block that holds n has the key n / blockSize
	// full holds the keys of the full blocks, so that a search can skip any run of them at once. It is nil until a
	// block fills up.
	full *set
}

func split(n number) (key number, bit uint) {
	return n.shiftRight(blockBits), uint(n.low % blockSize)
}

func join(key number, bit uint) number {
	n := key.shiftLeft(blockBits)
	n.low |= uint64(bit)
	return n
}

func (s *set) has(n number) bool {
	key, bit := split(n)
	return s.blocks[key].has(bit)
}

// add inserts n, which must not be in the set yet.
func (s *set) add(n number) {
	key, bit := split(n)
	b := s.blocks[key]
	if b == nil {
		if s.blocks == nil {
			s.blocks = make(map[number]*block)
		}
		b = &block{}
		s.blocks[key] = b
	}
	b.words[bit/64] |= 1 << (bit % 64)
	if b.used++; b.used == blockSize {
		if s.full == nil {
			s.full = &set{}
		}
		s.full.add(key)
	}
}

// remove deletes a number, and reports whether it was in the set.
func (s *set) remove(n number) bool {
	key, bit := split(n)
	b := s.blocks[key]
	if !b.has(bit) {
		return false
	}
	if b.used == blockSize {
		s.full.remove(key)
	}
	b.words[bit/64] &^= 1 << (bit % 64)
	if b.used--; b.used == 0 {
		delete(s.blocks, key)
	}
	return true
}

// free returns the lowest number n >= from that is not in the set.
func (s *set) free(from number) number {
	key, bit := split(from)
	if found, ok := s.blocks[key].free(bit); ok {
		return join(key, found)
	}
	key = key.next()
	if s.full != nil {
		key = s.full.free(key)
	}
	// This block is not in s.full, so it has a free number.
	found, _ := s.blocks[key].free(0)
	return join(key, found)
}

// has reports whether a bit is set. A nil block is empty.

func (b *block) has(bit uint) bool {
	return b != nil && b.words[bit/64]&(1<<(bit%64)) != 0
}

// free returns the lowest clear bit whose index is >= from, and whether there is one.
func (b *block) free(from uint) (uint, bool) {
	if b == nil {
		return from, true
	}
	for i := from / 64; i < words; i++ {
		word := ^b.words[i]
		if i == from/64 {
			word &= ^uint64(0) << (from % 64)
		}
		if word != 0 {
			return i*64 + uint(bits.TrailingZeros64(word)), true
		}
	}
	return 0, false
}
