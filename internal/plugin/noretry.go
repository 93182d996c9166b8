package plugin

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// noRetryTime is the timeout for plugin calls made with a context from NoRetry. The timeout also covers asking the
// embedding program, such as Docker Engine, to find the plugin. That lookup could otherwise hang, because the plugin
// may be waiting for the embedding program to start.
const noRetryTime = time.Second

// noRetry is the state of a context from NoRetry: the plugins that were found unreachable, which are not tried again.
type noRetry struct {
	mu   sync.Mutex
	away map[string]error
}

type noRetryKey struct{}

// NoRetry returns a context that makes plugin calls fail fast. Use it for calls that can be repeated later. Calls with
// this context do not wait for plugins to start, and an unreachable plugin is not tried again. This lets a program
// start even if it has queued notifications for plugins that are gone for good.
func NoRetry(ctx context.Context) context.Context {
	return context.WithValue(ctx, noRetryKey{}, &noRetry{away: make(map[string]error)})
}

// noRetryOf returns the state that NoRetry added to ctx, or nil.
func noRetryOf(ctx context.Context) *noRetry {
	h, _ := ctx.Value(noRetryKey{}).(*noRetry)
	return h
}

// reached runs a call to the named plugin, given as a callback, with a short timeout. If the plugin turns out to be
// unreachable, later calls to it fail at once. If h is nil, the callback runs without these limits.
func (h *noRetry) reached(ctx context.Context, name string, do func(context.Context) error) error {
	if h == nil {
		return do(ctx)
	}
	h.mu.Lock()
	err := h.away[name]
	h.mu.Unlock()
	if err != nil {
		return err
	}
	timed, cancel := context.WithTimeoutCause(ctx, noRetryTime, cnm.E("", cnm.Unavailable, fmt.Errorf("does not answer within %s", noRetryTime)))
	defer cancel()
	if err = do(timed); errors.Is(err, cnm.Unavailable) || errors.Is(err, cnm.Timeout) {
		h.mu.Lock()
		h.away[name] = unsent{cnm.E("", cnm.Unavailable, err)}
		h.mu.Unlock()
	}
	return err
}
