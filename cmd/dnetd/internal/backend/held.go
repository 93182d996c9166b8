package backend

import (
	"context"
	"iter"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/remotestore"
)

// heldStore stands in for the cluster's store on a host that may be a clone. It fails every request with the reason.
type heldStore struct{ why func() error }

// heldRetry is how often a watch repeats its error.
const heldRetry = 5 * time.Second

// View implements cnm.Store.
func (s heldStore) View(context.Context, func(cnm.Tx) error) error { return s.why() }

// Update implements cnm.Store.
func (s heldStore) Update(context.Context, func(cnm.Tx) error) error { return s.why() }

// Close implements cnm.Store.
func (heldStore) Close() error { return nil }

// Watch implements cnm.Watcher.
func (s heldStore) Watch(ctx context.Context, _ string) iter.Seq2[[]cnm.StoreChange, error] {
	return func(yield func([]cnm.StoreChange, error) bool) {
		for yield(nil, s.why()) {
			if remotestore.Sleep(ctx, heldRetry) != nil {
				return
			}
		}
	}
}
