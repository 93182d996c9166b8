// Package backoff computes the growing pauses between retries.
package backoff

import (
	"cmp"
	"context"
	"time"
)

// Backoff is a sequence of pauses that grow from First to Max. It is not safe for concurrent use.
type Backoff struct {
	First, Max time.Duration
	// Factor is the ratio of a pause to the one before. Zero means 2.
	Factor float64

	last time.Duration
}

// Next returns the next pause.
func (b *Backoff) Next() time.Duration {
	b.last = min(max(time.Duration(float64(b.last)*cmp.Or(b.Factor, 2)), b.First), b.Max)
	return b.last
}

// Reset restarts the sequence, so that the next pause is First.
func (b *Backoff) Reset() { b.last = 0 }

// Wait sleeps for the next pause in the sequence. If ctx is done first, it returns the context's cause.
func (b *Backoff) Wait(ctx context.Context) error { return Sleep(ctx, b.Next()) }

// Sleep waits for d. If ctx is done first, it returns the cause.
func Sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
