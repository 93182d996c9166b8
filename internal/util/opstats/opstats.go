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
	// Failures counts the failed operations by error kind, as the caller defines it.
	Failures map[K]uint64
	// Buckets is a histogram of durations: Buckets[i] counts those in the range that ends at Bounds()[i]. The last
	// bucket counts durations above all bounds.
	Buckets []uint64
	Count   uint64
	Sum     time.Duration
}

// Bounds returns the upper bounds of the buckets. They range from an attach, which takes milliseconds, to operations
// that wait seconds for other hosts or a plugin.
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
