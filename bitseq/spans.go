package bitseq

import (
	"slices"
	"sort"
)

// span is an inclusive range of numbers.
type span struct{ First, Last uint64 }

// spans is a set of numbers, stored as sorted ranges that neither overlap nor touch.
type spans []span

// at returns the index of the first range that ends at or after n.
func (s spans) at(n uint64) int {
	return sort.Search(len(s), func(i int) bool { return s[i].Last >= n })
}

func (s spans) has(n uint64) bool {
	i := s.at(n)
	return i < len(s) && s[i].First <= n
}

// free returns the lowest number in the inclusive range [first, last] that the set does not contain. It returns ok ==
// false if there is no such number.
func (s spans) free(first, last uint64) (n uint64, ok bool) {
	i := s.at(first)
	if i == len(s) || first < s[i].First {
		return first, first <= last
	}
	// The set never holds two adjacent ranges, so the number just past the end of s[i] is free.
	return s[i].Last + 1, s[i].Last < last
}

// with returns the set with n added. n must not be in the set.
func (s spans) with(n uint64) spans {
	i := s.at(n)
	before, behind := i > 0 && s[i-1].Last+1 == n, i < len(s) && s[i].First == n+1
	switch {
	case before && behind:
		s[i-1].Last = s[i].Last
		return slices.Delete(s, i, i+1)
	case before:
		s[i-1].Last = n
	case behind:
		s[i].First = n
	default:
		return slices.Insert(s, i, span{n, n})
	}
	return s
}

// without returns the set with n removed. n must be in the set.
func (s spans) without(n uint64) spans {
	i := s.at(n)
	switch run := s[i]; {
	case run.First == run.Last:
		return slices.Delete(s, i, i+1)
	case run.First == n:
		s[i].First++
	case run.Last == n:
		s[i].Last--
	default:
		s[i].First = n + 1
		return slices.Insert(s, i, span{run.First, n - 1})
	}
	return s
}

// count returns the size of the set. It cannot overflow, because no set holds all 2^64 numbers.
func (s spans) count() (total uint64) {
	for _, run := range s {
		total += run.Last - run.First + 1
	}
	return total
}

// valid reports whether the ranges are sorted, separate, and below limit.
func (s spans) valid(limit uint64) bool {
	for i, run := range s {
		touchesPrevious := i > 0 && (run.First <= s[i-1].Last || run.First == s[i-1].Last+1)
		if run.First > run.Last || run.Last >= limit || touchesPrevious {
			return false
		}
	}
	return true
}
