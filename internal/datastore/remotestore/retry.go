package remotestore

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// Initial and maximum pauses between retries. The Conflict constants apply after a write conflict, and the Answer
// constants after an unanswered request. A pause doubles with each retry. Each pause is shortened by a random amount,
// to keep hosts that collided from colliding again.
const (
	firstConflictPause = time.Millisecond
	lastConflictPause  = 100 * time.Millisecond
	firstAnswerPause   = 20 * time.Millisecond
	lastAnswerPause    = 500 * time.Millisecond
)

// attempts divides Options.Timeout: a single request may take at most Timeout/attempts. This leaves time to try another
// server if the first is unresponsive.
const attempts = 3

// maxLogged is the number of write conflicts at which Race starts logging. It logs again each time the number
// doubles.
const maxLogged = 8

// pause sleeps for a random time between 50% and 100% of b's next backoff interval. It returns early if ctx is done.
func pause(ctx context.Context, b *backoff.Backoff) error {
	d := b.Next()
	return backoff.Sleep(ctx, d/2+rand.N(d/2+1))
}

// Ask calls request, and retries while it returns Unavailable, for up to Options.Timeout. Each call gets a share of
// that time. If ctx is done first, Ask returns a Timeout error.
func (o Options) Ask(ctx context.Context, store string, request func(context.Context) error) error {
	start := time.Now()
	end, retry := start.Add(o.patience()), backoff.Backoff{First: firstAnswerPause, Max: lastAnswerPause}
	for n := 1; ; n++ {
		err := o.try(ctx, store, time.Until(end), request)
		if err == nil {
			if o.silent.Swap(false) || n > 1 {
				o.Log.Info("store answers again", "store", store, "after", time.Since(start).Round(time.Millisecond))
			}
			return nil
		}
		if !errors.Is(err, cnm.Unavailable) || errors.Is(err, ErrClosed) {
			return err
		}
		if n == 1 && !o.silent.Load() {
			o.Log.Warn("store does not answer", "store", store, "error", err)
		}
		waiting, cancel := context.WithDeadline(ctx, end)
		_ = pause(waiting, &retry)
		cancel()
		if ctx.Err() != nil {
			return Interrupted(ctx, store)
		}
		if !time.Now().Before(end) {
			o.silent.Store(true)
			return err
		}
	}
}

func (o Options) try(ctx context.Context, store string, left time.Duration, request func(context.Context) error) error {
	if ctx.Err() != nil {
		return Interrupted(ctx, store)
	}
	short, cancel := context.WithTimeout(ctx, min(o.AttemptTimeout(), left))
	defer cancel()
	err := request(short)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return Interrupted(ctx, store)
	case short.Err() != nil && !errors.Is(err, cnm.Unavailable):
		return cnm.E(store, cnm.Unavailable, fmt.Errorf("no answer: %w", err))
	}
	return err
}

// Interrupted returns the error for a context that is done: Timeout, or Unavailable if
// the store was closed.
func Interrupted(ctx context.Context, store string) error {
	cause := context.Cause(ctx)
	if errors.Is(cause, ErrClosed) {
		return cnm.E(store, cnm.Unavailable, ErrClosed)
	}
	return cnm.E(store, cnm.Timeout, cause)
}

// Race calls attempt, and retries while it returns ErrLost, until ctx is done.
func (o Options) Race(ctx context.Context, store string, attempt func(context.Context) error) error {
	start, retry := time.Now(), backoff.Backoff{First: firstConflictPause, Max: lastConflictPause}
	for n := 1; ; n++ {
		if ctx.Err() != nil {
			return Interrupted(ctx, store)
		}
		err := attempt(ctx)
		if !errors.Is(err, ErrLost) {
			return err
		}
		if n >= maxLogged && n&(n-1) == 0 {
			o.Log.Info("store: repeated write conflicts; retrying", "store", store, "tries", n,
				"for", time.Since(start).Round(time.Millisecond))
		}
		if pause(ctx, &retry) != nil {
			return Interrupted(ctx, store)
		}
	}
}

// Sentinel errors of remote stores. Do not modify them.
var (
	// ErrLost reports a write conflict. It makes Race retry the attempt.
	ErrLost = errors.New("another program changed what was read")
	// ErrClosed is wrapped by the error that an operation on a closed store returns.
	ErrClosed = errors.New("is closed")
)
