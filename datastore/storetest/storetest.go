// Package storetest is the conformance suite for implementations of engine.Store.
//
// Deprecated: It is kept for tests written against the first release.
package storetest

import (
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/storetest"
)

// A Factory opens the stores under test. CountingStore and FailingStore wrap a store.
//
//nolint:revive // each type is documented where it is defined
type (
	Factory       = storetest.Factory
	CountingStore = storetest.CountingStore
	FailingStore  = storetest.FailingStore
)

// Run tests the behaviour required of every store.
func Run(t *testing.T, f Factory) { storetest.Run(t, f) }

// RunShared tests a store that several clients use at once.
func RunShared(t *testing.T, f Factory) { storetest.RunShared(t, f) }

// NoLeaks checks that Close ends the goroutines of a store.
func NoLeaks(t *testing.T, open func() cnm.Store) { storetest.NoLeaks(t, open) }

// Disturbed runs several writers against a store while the disturb function breaks its connections. It checks that no
// update is lost or applied twice.
func Disturbed(t *testing.T, s cnm.Store, rounds int, disturb func(done <-chan struct{})) {
	storetest.Disturbed(t, s, rounds, disturb)
}

// Outage tests how a store behaves while its servers are down. The "gone" callback must stop the servers, and the
// "back" callback must restart them.
func Outage(t *testing.T, s cnm.Store, timeout time.Duration, gone, back func()) {
	storetest.Outage(t, s, timeout, gone, back)
}

// Follow watches the keys below prefix, and passes the current keys and values to the callback as they change. Once the
// callback returns true, Follow returns that map.
func Follow(t testing.TB, s cnm.Store, prefix string, done func(map[string]string) bool) map[string]string {
	return storetest.Follow(t, s, prefix, done)
}

// Counting wraps a store to count its updates.
func Counting(store cnm.Store) *CountingStore { return storetest.Counting(store) }

// Failing wraps a store so that a test can make a chosen update fail.
func Failing(store cnm.Store) *FailingStore { return storetest.Failing(store) }
