package storetest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/docker/libnetwork/internal/cnm"
)

// CountingStore wraps a store and counts its updates.
type CountingStore struct {
	cnm.Store
	updates atomic.Int64
}

// Counting wraps store in a CountingStore.
func Counting(store cnm.Store) *CountingStore { return &CountingStore{Store: store} }

// Updates returns the number of calls of Update.
func (c *CountingStore) Updates() int { return int(c.updates.Load()) }

// Update counts the call, and passes it to the wrapped store.
func (c *CountingStore) Update(ctx context.Context, fn func(cnm.Tx) error) error {
	c.updates.Add(1)
	return c.Store.Update(ctx, fn)
}

// FailingStore makes an Update fail on demand.
type FailingStore struct {
	cnm.Store

	mu     sync.Mutex // guards what follows
	calls  int
	failAt int
}

// Failing wraps store in a FailingStore.
func Failing(store cnm.Store) *FailingStore { return &FailingStore{Store: store} }

// FailAt makes the n-th Update call from now fail. That call runs its function, but writes nothing. Later calls succeed
// again. If n is zero, no call fails.
func (f *FailingStore) FailAt(n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls, f.failAt = 0, n
}

// Calls returns the number of Updates since FailAt.
func (f *FailingStore) Calls() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.calls
}

var errInjected = errors.New("injected failure")

// Update passes the call to the wrapped store, but makes it fail if it is the one selected by FailAt.
func (f *FailingStore) Update(ctx context.Context, fn func(cnm.Tx) error) error {
	f.mu.Lock()
	f.calls++
	call, fail := f.calls, f.calls == f.failAt
	f.mu.Unlock()
	return f.Store.Update(ctx, func(tx cnm.Tx) error {
		if err := fn(tx); err != nil || !fail {
			return err
		}
		return cnm.E("", cnm.Internal, fmt.Errorf("commit %d: %w", call, errInjected))
	})
}
