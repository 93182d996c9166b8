// Package stats summarizes the samples of benchmarks.
package stats

import (
	"cmp"
	"slices"
)

// Median returns the middle sample, or the greater of the two middle ones. It does not reorder samples, which must not be empty.
func Median[T cmp.Ordered](samples []T) T {
	return slices.Sorted(slices.Values(samples))[len(samples)/2]
}
