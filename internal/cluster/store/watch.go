package store

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/intervals"
)

const (
	// releaseTime is the longest that an operation waits for its endpoints and their names to be deleted from the
	// store.
	releaseTime = time.Second
	// compareInterval is the interval at which all of this host's endpoints are compared with the store, even without a
	// change.
	compareInterval = 30 * time.Second
)

// SyncAll implements cluster.Table. It makes Run compare all of this host's endpoints with the store, and write the
// differences.
func (t *Table) SyncAll() {
	t.allStale.Store(true)
	notify(t.wake)
}

// SyncEndpoints schedules a background sync of the given local endpoints to the cluster store. The list may include deleted
// endpoints. SyncEndpoints is cheaper than [Table.SyncAll], which compares all of this host's endpoints with the store.
func (t *Table) SyncEndpoints(endpoints []*cnm.Endpoint) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, ep := range endpoints {
		t.stale[endpointKey(ep.NetworkID, ep.ID)] = true
	}
	notify(t.wake)
}

// PublishHost schedules an immediate write of this host's record.
func (t *Table) PublishHost() {
	t.due.Store(true)
	t.SyncAll()
}

// Run implements cluster.Table. It watches the store, and writes this host's records to the store, until ctx is done.
// If the cluster has hosts with the worker role, endpoint records must be validated against their networks. Run then
// waits for FollowNetworks to read the networks before it reads any endpoints.
func (t *Table) Run(ctx context.Context) {
	var group sync.WaitGroup
	defer group.Wait()
	group.Go(func() { t.watch(ctx, cluster.Admissions, t.noteAdmissions) })
	group.Go(func() { t.followClaims(ctx) })
	group.Go(func() { t.followEndpoints(ctx) })
	group.Go(func() {
		if !t.admissionsRead.await(ctx) {
			return
		}
		defer t.awaitSavedHosts() // the disk may be closed after Run
		t.watch(ctx, keyHost, func(first bool, changes []cnm.StoreChange) {
			for _, h := range t.noteHosts(ctx, first, changes) {
				t.Requests.answer(ctx, first, h, group.Go)
			}
		})
	})
	group.Go(func() { t.followQuorum(ctx) })
	group.Go(func() { t.keepSaved(ctx) })
	group.Go(func() { t.Acks.runWatches(ctx) })
	compare, heartbeat := time.NewTicker(compareInterval), time.NewTicker(intervals.Get().Heartbeat)
	defer compare.Stop()
	defer heartbeat.Stop()
	t.due.Store(true)
	for asked := (chan<- error)(nil); ; {
		err := t.tryPublish(ctx)
		if asked != nil {
			asked <- err
			asked = nil
		}
		select {
		case <-ctx.Done():
			return
		case <-t.wake:
		case asked = <-t.publishNow:
		case <-compare.C:
			t.doubtWritten()
		case <-heartbeat.C:
			if t.outdated.Swap(false) {
				t.Acks.lost.Store(true)
				t.resync()
				t.due.Store(true)
			} else if t.needsHeartbeat() {
				t.due.Store(true)
			}
		}
	}
}

// tryPublish publishes unless the store is unreachable, and records the result for Trouble.
func (t *Table) tryPublish(ctx context.Context) error {
	if outage := t.Outage(); outage != nil {
		return outage.Err
	}
	err := t.publish(ctx)
	before := t.PublishError()
	t.trouble.Store(&err)
	if err != nil && ctx.Err() == nil && (before == nil || before.Error() != err.Error()) {
		t.log.Warn("cannot publish endpoints to other hosts; retrying", "error", err)
	}
	return err
}

// publish writes this host's pending changes to the store. The host record is written first, because other hosts need
// this host's WireGuard key before they learn of its endpoints.
func (t *Table) publish(ctx context.Context) error {
	if t.due.Swap(false) {
		if err := t.report(ctx); err != nil {
			t.due.Store(true)
			return err
		}
	}
	// Continue after an error: an endpoint that cannot be published must not delay the acknowledgements that other
	// hosts wait for.
	err := t.compareStale(ctx)
	for _, step := range []func(context.Context) error{t.Acks.acknowledge, t.Requests.sweepAnswers, t.Acks.sweepReleased} {
		if !t.Failing() {
			err = errors.Join(err, step(ctx))
		}
	}
	return err
}

func (t *Table) watcher() cnm.Watcher { return t.store.(watched).Store.(cnm.Watcher) }

// watch is like follow, for the records that [Table.Sync] waits for.
func (t *Table) watch(ctx context.Context, prefix string, do func(first bool, changes []cnm.StoreChange)) {
	t.follow(ctx, prefix, func(first bool, changes []cnm.StoreChange) {
		do(first, changes)
		t.progress.note(prefix, changes)
	})
}

// follow passes each batch of changes under a key prefix to the do function, and then wakes the callers of [Table.Await]. The
// first batch has all existing keys. The function is not called during an outage.
func (t *Table) follow(ctx context.Context, prefix string, do func(first bool, changes []cnm.StoreChange)) {
	first := true
	reportedOutage := false // by the previous result

	for changes, err := range t.watcher().Watch(ctx, prefix) {
		if err != nil {
			// If another request has ended the outage during this attempt, the error may be older. Let a read decide.
			mayBeStale := reportedOutage && !t.Failing() && errors.Is(err, cnm.Unavailable)
			reportedOutage = !mayBeStale
			if mayBeStale {
				t.Recheck()
			} else if ctx.Err() == nil {
				t.disconnected(err)
			}
			continue
		}

		reportedOutage = false
		t.endOutage()
		do(first, changes)
		t.Wake()
		first = false
	}
}

// watches is a set of watches that start on demand. It is not safe for concurrent use.
type watches struct {
	// start runs a function in a goroutine, with a context that the returned function ends.
	start func(run func(context.Context)) (stop func())
	stops map[string]func() // by key prefix
}

// newWatches returns an empty set, and a function that ends its watches and waits for them.
func newWatches(ctx context.Context) (_ *watches, end func()) {
	ctx, cancel := context.WithCancel(ctx)
	var group sync.WaitGroup
	start := func(run func(context.Context)) func() {
		ctx, stop := context.WithCancel(ctx)
		group.Go(func() { run(ctx) })
		return stop
	}
	return &watches{start, make(map[string]func())}, func() { cancel(); group.Wait() }
}

// add follows a prefix, unless the set already does.
func (w *watches) add(t *Table, prefix string, do func(first bool, changes []cnm.StoreChange)) {
	if w.stops[prefix] == nil {
		w.stops[prefix] = w.start(func(ctx context.Context) { t.follow(ctx, prefix, do) })
	}
}
