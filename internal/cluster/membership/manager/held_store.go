package manager

import (
	"context"
	"iter"
	"time"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// heldStore stands in for the cluster's store on a host that may be a clone, or has a damaged file. It fails every
// request with the reason why the host is kept out of the cluster.
type heldStore struct{ current *membership.Current }

// heldRetry is how often heldStore.Watch repeats its error.
const heldRetry = 5 * time.Second

// View always fails, with the reason why this host is kept out of the cluster.
func (s heldStore) View(context.Context, func(cnm.Tx) error) error { return whyHeld(s.current) }

// Update always fails, with the reason why this host is kept out of the cluster.
func (s heldStore) Update(context.Context, func(cnm.Tx) error) error { return whyHeld(s.current) }

// Close does nothing, since there is no connection.
func (heldStore) Close() error { return nil }

// Watch yields only errors, one every heldRetry, until ctx is done. Each error says why this host is kept out of the
// cluster.
func (s heldStore) Watch(ctx context.Context, _ string) iter.Seq2[[]cnm.StoreChange, error] {
	return func(yield func([]cnm.StoreChange, error) bool) {
		for yield(nil, whyHeld(s.current)) {
			if backoff.Sleep(ctx, heldRetry) != nil {
				return
			}
		}
	}
}

// whyHeld returns the error for requests that need the cluster while this host is kept out of it.
func whyHeld(current *membership.Current) error {
	if why := current.Held(); why != nil {
		return cnm.E("", cnm.Unavailable, why)
	}
	return errChanging
}
