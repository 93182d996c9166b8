// Package opstats counts operations, their durations and their failures.
package opstats

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// Recorder counts operations by name. The zero Recorder is empty and ready.
type Recorder[K comparable] struct {
	mu    sync.Mutex
	names map[string]*Count[K]
}

// Count holds the statistics of the operations with one name.
type Count[K comparable] struct {
	Name string
	// Failures counts the failed operations by kind of error. The type parameter K is the caller's type for error
	// kinds.
	Failures map[K]uint64
	// Buckets is a histogram of the operations' durations. Bounds()[i] is the upper bound of Buckets[i]. One extra
	// bucket at the end counts the durations above the highest bound.
	Buckets []uint64
	Count   uint64
	Sum     time.Duration
}

// Bounds returns the upper bounds of the duration histogram's buckets. The lowest bounds suit attaching a container,
// which takes milliseconds. The highest suit operations that wait seconds for other hosts or a plugin.
func Bounds() []time.Duration {
	const ms = time.Millisecond
	return []time.Duration{
		ms / 2, 1 * ms, 2 * ms, 5 * ms, 10 * ms, 20 * ms, 50 * ms, 100 * ms, 200 * ms, 500 * ms,
		time.Second, 2 * time.Second, 5 * time.Second, 10 * time.Second, 30 * time.Second,
	}
}

// Add counts an operation. If failed is set, it also counts a failure of the given kind.
func (t *Recorder[K]) Add(name string, took time.Duration, failed bool, kind K) {
	bounds := Bounds()
	bucket, _ := slices.BinarySearch(bounds, took)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.names == nil {
		t.names = make(map[string]*Count[K])
	}
	c := t.names[name]
	if c == nil {
		c = &Count[K]{Name: name, Failures: make(map[K]uint64), Buckets: make([]uint64, len(bounds)+1)}
		t.names[name] = c
	}
	c.Buckets[bucket]++
	c.Count++
	c.Sum += took
	if failed {
		c.Failures[kind]++
	}
}

// Counts returns a copy of all counts, sorted by name.
func (t *Recorder[K]) Counts() []Count[K] {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := make([]Count[K], 0, len(t.names))
	for _, name := range slices.Sorted(maps.Keys(t.names)) {
		c := *t.names[name]
		c.Failures, c.Buckets = maps.Clone(c.Failures), slices.Clone(c.Buckets)
		out = append(out, c)
	}
	return out
}
