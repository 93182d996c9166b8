package subnets

import "net/netip"

// Bounds parses the first and last address of an address range. An empty start defaults to the first address of the
// pool, and an empty end to the last address of the pool.
func Bounds(pool netip.Prefix, start, end string) (first, last netip.Addr, err error) {
	first, last = pool.Addr(), Last(pool)
	if start != "" {
		if first, err = netip.ParseAddr(start); err != nil {
			return first, last, err
		}
	}
	if end != "" {
		last, err = netip.ParseAddr(end)
	}
	return first, last, err
}

// Last returns the highest address of a prefix.
func Last(p netip.Prefix) netip.Addr {
	bytes := p.Addr().AsSlice()
	for i := p.Bits(); i < len(bytes)*8; i++ {
		bytes[i/8] |= 1 << (7 - i%8)
	}
	last, _ := netip.AddrFromSlice(bytes)
	return last
}

// Covering returns the CIDR prefix that is equivalent to the address range from first to last, and whether there is one
// within pool. A range still counts as the whole pool if it omits any of three addresses: the network address, the
// broadcast address, and the first usable address, which is usually the gateway.
func Covering(first, last netip.Addr, pool netip.Prefix) (netip.Prefix, bool) {
	for bits := pool.Bits(); bits <= pool.Addr().BitLen(); bits++ {
		p := netip.PrefixFrom(first, bits).Masked()
		low, high := p.Addr(), Last(p)
		whole := p == pool
		firstFits := first == low || (whole && (first == low.Next() || first == low.Next().Next()))
		lastFits := last == high || (whole && last == high.Prev())
		if firstFits && lastFits {
			return p, pool.Contains(first) && pool.Contains(last)
		}
	}
	return netip.Prefix{}, false
}

// Inside returns the largest CIDR prefix that lies entirely within the address range from first to last. If several
// prefixes have that size, it returns the one with the lowest address.
func Inside(first, last netip.Addr) netip.Prefix {
	for bits := 0; bits < first.BitLen(); bits++ {
		p := netip.PrefixFrom(first, bits).Masked()
		if p.Addr() != first {
			next := Last(p).Next()
			if !next.IsValid() {
				continue
			}
			p = netip.PrefixFrom(next, bits)
		}
		if high := Last(p); !last.Less(high) {
			return p
		}
	}
	return netip.PrefixFrom(first, first.BitLen())
}
