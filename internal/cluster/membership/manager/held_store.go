package manager

import (
	"context"
	"iter"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// heldStore stands in for the cluster's store on a host that may be a clone. It fails every request with the reason why
// the host is kept out of the cluster.
type heldStore struct{ manager *Manager }

// heldRetry is how often heldStore.Watch repeats its error.
const heldRetry = 5 * time.Second

// View always fails, with the reason why this host is kept out of the cluster.
func (s heldStore) View(context.Context, func(cnm.Tx) error) error { return s.manager.whyHeld() }

// Update always fails, with the reason why this host is kept out of the cluster.
func (s heldStore) Update(context.Context, func(cnm.Tx) error) error { return s.manager.whyHeld() }

// Close does nothing, since there is no connection.
func (heldStore) Close() error { return nil }

// Watch yields the reason why this host is kept out of the cluster, every heldRetry until ctx is done.
func (s heldStore) Watch(ctx context.Context, _ string) iter.Seq2[[]cnm.StoreChange, error] {
	return func(yield func([]cnm.StoreChange, error) bool) {
		for yield(nil, s.manager.whyHeld()) {
			if backoff.Sleep(ctx, heldRetry) != nil {
				return
			}
		}
	}
}
