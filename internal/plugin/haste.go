package plugin

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// hasteTime is the timeout for calls under Haste. It covers a plugin that the embedding program finds, and that may
// itself be waiting for that program.
const hasteTime = time.Second

// haste records the plugins that could not be reached.
type haste struct {
	mu   sync.Mutex
	away map[string]error
}

type hasteKey struct{}

// Haste returns a context for calls that can be repeated later. They do not wait for plugins to start, and an
// unreachable plugin is not tried again. This lets a program start even if it has messages for plugins that are gone
// for good.
func Haste(ctx context.Context) context.Context {
	return context.WithValue(ctx, hasteKey{}, &haste{away: make(map[string]error)})
}

// inHaste returns the state that Haste added to ctx, or nil.
func inHaste(ctx context.Context) *haste {
	h, _ := ctx.Value(hasteKey{}).(*haste)
	return h
}

// reached runs do, unless the plugin was already found unreachable.
func (h *haste) reached(ctx context.Context, name string, do func(context.Context) error) error {
	if h == nil {
		return do(ctx)
	}
	h.mu.Lock()
	err := h.away[name]
	h.mu.Unlock()
	if err != nil {
		return err
	}
	timed, cancel := context.WithTimeoutCause(ctx, hasteTime, cnm.E("", cnm.Unavailable, fmt.Errorf("does not answer within %s", hasteTime)))
	defer cancel()
	if err = do(timed); errors.Is(err, cnm.Unavailable) || errors.Is(err, cnm.Timeout) {
		h.mu.Lock()
		h.away[name] = unsent{cnm.E("", cnm.Unavailable, err)}
		h.mu.Unlock()
	}
	return err
}
