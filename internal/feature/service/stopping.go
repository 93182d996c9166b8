package service

import (
	"context"
	"errors"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// lapseRetry is the pause before we try again to clear an expired stopping mark. Clearing it can fail, for example on a full
// disk.
const lapseRetry = time.Second

// followStopping starts a goroutine that clears a backend's stopping mark when it expires, if the record has a new expiry
// time. It does nothing before Start, which calls it for the existing records.
func (f *Feature) followStopping(was, is *cnm.Endpoint) {
	if is == nil || is.StoppingUntil.IsZero() || (was != nil && was.StoppingUntil.Equal(is.StoppingUntil)) {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if ctx := f.running; ctx != nil {
		f.group.Go(func() { f.lapse(ctx, is) })
	}
}

// lapse clears a stopping mark when it expires, unless it has been replaced by then.
func (f *Feature) lapse(ctx context.Context, marked *cnm.Endpoint) {
	same := func(ep *cnm.Endpoint) bool { return ep != nil && ep.StoppingUntil.Equal(marked.StoppingUntil) }
	for pause := time.Until(marked.StoppingUntil); backoff.Sleep(ctx, pause) == nil && same(f.Core.View().Endpoint(marked.ID)); pause = lapseRetry {
		err := f.Edit(ctx, marked, func(draft *cnm.Endpoint) {
			if same(draft) {
				draft.Stopping, draft.StoppingUntil = false, time.Time{}
			}
		})
		if err == nil || errors.Is(err, cnm.Forbidden) {
			return
		}
	}
}
