package builtin

import (
	"cmp"
	"net/netip"
	"slices"
)

// prefixes is a list of prefixes that do not overlap, sorted by address.
type prefixes []netip.Prefix

// prefixesOf builds a sorted list from arbitrary prefixes. It drops invalid ones, and those contained in another.
func prefixesOf(given ...netip.Prefix) prefixes {
	list := make(prefixes, 0, len(given))
	for _, prefix := range given {
		if prefix.IsValid() {
			list = append(list, prefix.Masked())
		}
	}
	slices.SortFunc(list, func(a, b netip.Prefix) int {
		return cmp.Or(a.Addr().Compare(b.Addr()), a.Bits()-b.Bits())
	})
	kept := list[:0]
	for _, prefix := range list {
		if len(kept) == 0 || !kept[len(kept)-1].Overlaps(prefix) {
			kept = append(kept, prefix)
		}
	}
	return kept
}

// find searches for the prefix that starts at the address. If there is one, it returns its index and true. Otherwise it
// returns the index at which such a prefix would be inserted, and false.
func (p prefixes) find(address netip.Addr) (int, bool) {
	return slices.BinarySearchFunc(p, address, func(e netip.Prefix, a netip.Addr) int { return e.Addr().Compare(a) })
}

// overlapping returns an element that overlaps the given prefix, and whether there is one. Only two elements need
// checking: the first that starts within the prefix, and the last that starts before it.
func (p prefixes) overlapping(prefix netip.Prefix) (netip.Prefix, bool) {
	at, _ := p.find(prefix.Addr())
	for _, i := range []int{at, at - 1} {
		if i >= 0 && i < len(p) && p[i].Overlaps(prefix) {
			return p[i], true
		}
	}
	return netip.Prefix{}, false
}

// from returns the tail of the list, starting at the first prefix that overlaps base or comes after it.
func (p prefixes) from(base netip.Prefix) prefixes {
	at, _ := p.find(base.Addr())
	if at > 0 && p[at-1].Overlaps(base) {
		at--
	}
	return p[at:]
}

// add inserts a prefix, which must not overlap any in the list.
func (p *prefixes) add(prefix netip.Prefix) {
	at, _ := p.find(prefix.Addr())
	*p = slices.Insert(*p, at, prefix)
}

// remove deletes a prefix from the list, if it is present.
func (p *prefixes) remove(prefix netip.Prefix) {
	if at, ok := p.find(prefix.Addr()); ok && (*p)[at] == prefix {
		*p = slices.Delete(*p, at, at+1)
	}
}
