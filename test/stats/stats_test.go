package stats

import (
	"slices"
	"testing"
)

func TestMedian(t *testing.T) {
	for want, samples := range map[int][]int{7: {7}, 2: {9, 1, 2}, 5: {8, 5, 1, 3}} {
		before := slices.Clone(samples)
		if got := Median(samples); got != want || !slices.Equal(samples, before) {
			t.Errorf("Median(%v) = %d and left %v; want %d and the same order", before, got, samples, want)
		}
	}
}
