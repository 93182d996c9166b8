package manager

import (
	"context"
	"iter"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// heldStore stands in for the cluster's store on a host that may be a clone. It fails every request with the reason.
type heldStore struct{ manager *Manager }

// heldRetry is how often a watch repeats its error.
const heldRetry = 5 * time.Second

// View implements cnm.Store.
func (s heldStore) View(context.Context, func(cnm.Tx) error) error { return s.manager.whyHeld() }

// Update implements cnm.Store.
func (s heldStore) Update(context.Context, func(cnm.Tx) error) error { return s.manager.whyHeld() }

// Close implements cnm.Store.
func (heldStore) Close() error { return nil }

// Watch implements cnm.Watcher.
func (s heldStore) Watch(ctx context.Context, _ string) iter.Seq2[[]cnm.StoreChange, error] {
	return func(yield func([]cnm.StoreChange, error) bool) {
		for yield(nil, s.manager.whyHeld()) {
			if backoff.Sleep(ctx, heldRetry) != nil {
				return
			}
		}
	}
}
