// Package journal keeps the most recent entries of a sequence, for readers that connect and disconnect.
package journal

import (
	"context"
	"iter"
	"sync"
)

// Log is a ring buffer of numbered entries. Writers never wait for readers.
type Log[E any] struct {
	mu sync.Mutex
	// ring is the ring buffer. The entry with sequence number n is at index n % len(ring).
	ring []E
	// first is the sequence number of the log's very first entry. next is the number that the next entry will get.
	first, next uint64
	// grown is closed and replaced whenever an entry is added, to wake up readers.
	grown  chan struct{}
	closed bool
}

// New returns a log that keeps size entries and numbers them from first, which must be at least 1.
func New[E any](size int, first uint64) *Log[E] {
	return &Log[E]{ring: make([]E, size), first: first, next: first, grown: make(chan struct{})}
}

// Add calls build with the next sequence number, and appends the entry that it returns. build must not use the log.
func (l *Log[E]) Add(build func(number uint64) E) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return
	}
	l.ring[l.next%uint64(len(l.ring))] = build(l.next)
	l.next++
	close(l.grown)
	l.grown = make(chan struct{})
}

// Close closes the log. Each running Read yields the remaining entries and then stops.
func (l *Log[E]) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed {
		l.closed = true
		close(l.grown)
	}
}

// Read yields the stored entries that follow the given sequence number, and then new entries as they are added. It
// stops when ctx is done or the log is closed. If the number is zero, Read starts with the oldest entry and reports no
// gap. If the number is beyond the newest entry, Read starts with the next entry that is added.
//
// Entries can be missing because they were overwritten, or because the given number came from another log. For each
// such gap, Read calls the "missed" callback with the last missing number, and yields the result.
func (l *Log[E]) Read(ctx context.Context, after uint64, missed func(last uint64) E) iter.Seq[E] {
	return func(yield func(E) bool) {
		next := l.start(after)
		for {
			batch, from, grown := l.from(next)
			if from > next && next != 0 && !yield(missed(from-1)) {
				return
			}
			for _, entry := range batch {
				if ctx.Err() != nil || !yield(entry) {
					return
				}
			}
			next = from + uint64(len(batch))
			if len(batch) > 0 {
				continue
			}
			if grown == nil {
				return
			}
			select {
			case <-ctx.Done():
				return
			case <-grown:
			}
		}
	}
}

// start returns the sequence number of the first entry to read, for a reader that resumes after the given number. A
// result of zero means that reading starts at the oldest stored entry.
func (l *Log[E]) start(after uint64) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case after == 0:
		return 0
	case after >= l.next:
		return l.next
	}
	return after + 1
}

// from returns the stored entries from the given sequence number onwards, and the sequence number of the first one
// returned. It also returns a channel on which to wait for a new entry. The channel is nil if the log is closed and
// there are no entries to return.
func (l *Log[E]) from(number uint64) (batch []E, first uint64, grown <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	oldest := l.first
	if size := uint64(len(l.ring)); l.next-l.first > size {
		oldest = l.next - size
	}
	first = max(number, oldest)
	for n := first; n < l.next; n++ {
		batch = append(batch, l.ring[n%uint64(len(l.ring))])
	}
	if len(batch) == 0 && l.closed {
		return nil, first, nil
	}
	return batch, first, l.grown
}
