package store

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cluster/local"
	"github.com/docker/libnetwork/internal/cnm"
)

const (
	// lookupTime is the timeout for Refresh's reads. It limits how long an answer is delayed when quorum has
	// just been lost.
	lookupTime = 1500 * time.Millisecond
	// refreshTime is how long Refresh waits for the watches to deliver records that it has found in the store.
	refreshTime = 5 * time.Second
)

// Extent says which records [Table.Refresh] waits for.
type Extent int

const (
	// Networks are the networks with their policies.
	Networks Extent = iota + 1
	// Endpoints are the networks, and also all services and containers.
	Endpoints
)

// Refresh waits a few seconds at most until this host's records show the commands that have finished on other hosts. Call
// it before listing records or checking a name. It returns at once while the store is unreachable.
func (t *Table) Refresh(ctx context.Context, extent Extent) {
	if t.Failing() || t.slow.Load() {
		return
	}
	if t.refusal.Load() != nil { // a full cluster has refused this host, which therefore has no watches yet
		return
	}

	ctx, cancel := context.WithTimeout(ctx, refreshTime)
	defer cancel()

	if err := t.syncPrefix(ctx, keyNetwork, t.listPromptly); err != nil {
		return // the caller uses the cached records
	}

	// A network that a sync is deleting is no longer listed, but still holds its name and subnets.
	queue := t.local.Core.Queue
	if !t.hasCopiedNetworks() || queue.Busy(local.KindNetworks, "") {
		queue.WaitWhilePending(ctx, local.KindNetworks, "") // a sync skips the networks that are locked
	}

	if extent == Endpoints {
		t.refreshEndpoints(ctx)
	}
}

// hasCopiedNetworks reports whether this host has exactly the cluster networks that the cached copy of the store lists,
// each with its current policies.
func (t *Table) hasCopiedNetworks() bool {
	unmatched := t.Networks()
	for _, n := range t.local.Core.View().Networks() {
		if n.Scope == cnm.Global && (unmatched[n.ID] == nil || !cnm.HasStoredPolicies(n, unmatched[n.ID])) {
			return false
		}
		delete(unmatched, n.ID)
	}
	return len(unmatched) == 0
}

// refreshEndpoints waits until this host has received and applied the endpoint records that the store holds now. It
// gives up silently on an error, or when ctx is done.
func (t *Table) refreshEndpoints(ctx context.Context) {
	if t.syncPrefix(ctx, keyEndpoints, t.listPromptly) != nil {
		return
	}

	// A worker's endpoint is ignored until the claims of its name and addresses have arrived too, which takes a full
	// sync.
	awaitsClaim := func(record Ignored) bool { return isUnconfirmed(record.Err) }
	if slices.ContainsFunc(t.Ignored(), awaitsClaim) && t.Sync(ctx) != nil {
		return
	}

	// Wait for the queued work that applies other hosts' endpoints (KindLearn). Queue.Wait needs a network's ID, but
	// also waits for all networks that are queued already, so one call with any network is enough.
	queue := t.local.Core.Queue
	mustAwaitQueue := queue.Busy(local.KindLearn, "")
	for id := range t.Networks() {
		if mustAwaitQueue {
			queue.Wait(ctx, local.KindLearn, id)
			mustAwaitQueue = false
		}

		// Wait until this host has dropped the network's services that other hosts have taken over.
		if t.awaitView(ctx, func() (bool, error) { return t.takenForgotten(ctx, id) }) != nil {
			return
		}
	}
}

// listPromptly lists a prefix within lookupTime. After a timeout, Refresh does not ask the store until it answers again,
// because one command may make many requests.
func (t *Table) listPromptly(ctx context.Context, prefix string) ([]cnm.KeyValue, error) {
	reading, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()

	entries, err := t.list(reading, prefix)
	if err != nil && ctx.Err() == nil && errors.Is(reading.Err(), context.DeadlineExceeded) {
		t.slow.Store(true)
		t.Recheck()
	}
	return entries, err
}
