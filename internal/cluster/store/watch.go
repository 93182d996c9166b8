package store

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/intervals"
)

const (
	// releaseTime is how long an operation waits at most until its claims are released in the
	// store.
	releaseTime = time.Second
	// compareEach is how often this host's endpoints are compared with what others know of them,
	// in any case.
	compareEach = 30 * time.Second
	// matchEach is how often a network of other hosts is tried again that could not be created
	// here.
	matchEach = 30 * time.Second
)

// Look implements cluster.Table.
func (t *Table) Look() {
	select {
	case t.wake <- struct{}{}:
	default: // a run is due already
	}
}

// Report tells other hosts at once what has changed about this one.
func (t *Table) Report() {
	t.due.Store(true)
	t.Look()
}

// Places implements cluster.Table.
func (t *Table) Places(networkID string) map[string]*cluster.Place {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.places == nil {
		return nil
	}
	out := make(map[string]*cluster.Place)
	for key, p := range t.places {
		if p.Node != t.Node && p.NetworkID == networkID {
			out[key[strings.LastIndexByte(key, '/')+1:]] = p
		}
	}
	return out
}

// Run implements cluster.Table.
func (t *Table) Run(ctx context.Context) {
	var watchers sync.WaitGroup
	watchers.Go(func() {
		t.watch(ctx, keyPlace, func(_ bool, changes []cnm.StoreChange) { t.note(changes) })
	})
	watchers.Go(func() {
		t.watch(ctx, keyHost, func(first bool, changes []cnm.StoreChange) {
			t.noteHosts(first, changes, func(h cluster.Host) { t.answer(ctx, first, h, watchers.Go) })
		})
	})
	defer watchers.Wait()
	compare, report := time.NewTicker(compareEach), time.NewTicker(intervals.Get().Heartbeat)
	defer compare.Stop()
	defer report.Stop()
	t.due.Store(true)
	for {
		// The report is first: others need this host's key before its endpoints.
		var err error
		if t.due.Swap(false) {
			err = t.report(ctx)
			t.due.CompareAndSwap(false, err != nil)
		}
		if err == nil {
			err = t.Compare(ctx)
		}
		if err == nil {
			err = t.acknowledge(ctx)
		}
		if err == nil {
			err = t.sweepAnswers(ctx)
		}
		if err != nil && ctx.Err() == nil {
			t.log.Warn("publish endpoints to other hosts; it is tried again", "error", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-t.wake:
		case <-compare.C:
		case <-report.C:
			t.due.Store(true)
		}
	}
}

// watch calls do with the changes below a prefix: first with all that there is. The store need not
// answer: then all stays as it is.
func (t *Table) watch(ctx context.Context, prefix string, do func(first bool, changes []cnm.StoreChange)) {
	watcher, ok := t.store.(cnm.Watcher)
	if !ok {
		t.log.Error("the store of global scope cannot be watched: changes by other hosts are seen after a restart only")
		return
	}
	first, failing := true, false
	for changes, err := range watcher.Watch(ctx, prefix) {
		if err != nil {
			if !failing {
				t.log.Warn("the store of global scope does not answer; networks stay as they are", "error", err)
			}
			failing = true
			t.away.Store(true)
			continue
		}
		failing = false
		t.away.Store(false)
		do(first, changes)
		first = false
	}
}

// note updates the endpoints of all hosts.
func (t *Table) note(changes []cnm.StoreChange) {
	touched := make(map[string]bool)
	t.mu.Lock()
	if t.places == nil {
		t.places = make(map[string]*cluster.Place)
	}
	for _, change := range changes {
		networkID, _, _ := strings.Cut(strings.TrimPrefix(change.Key, keyPlace), "/")
		touched[networkID] = true
		if change.Deleted {
			delete(t.places, change.Key)
			continue
		}
		p, err := decode[cluster.Place](change.Value)
		if err != nil {
			if last := t.places[change.Key]; last != nil && last.Node == t.Node {
				delete(t.places, change.Key) // so that Compare writes it again
			}
			t.log.Error("an endpoint of another host cannot be read", "key", change.Key, "error", err)
			continue
		}
		t.places[change.Key] = p
	}
	t.mu.Unlock()
	for id := range touched {
		t.Changed(id)
	}
	t.Look()
}

// Compare publishes the differences between this host's endpoints and what the store has of them,
// once.
func (t *Table) Compare(ctx context.Context) error {
	there, recorded := t.snapshot()
	if there == nil {
		return nil // the store was not read yet
	}
	// Our own records are read last: an endpoint without a pending operation has its record by now,
	// or none any more.
	wanted := make(map[string]*cluster.Place)
	for networkID, places := range t.Own() {
		for id, p := range places {
			wanted[placeKey(networkID, id)] = p
		}
	}
	changed, gone := make(map[string]*cluster.Place), make(map[string]*cluster.Place)
	for _, key := range recorded {
		if wanted[key] == nil {
			gone[key] = there[key]
		}
	}
	for key, p := range wanted {
		if there[key] == nil || !there[key].Equal(p) {
			// A clock that was set back makes others seem to know what they do not, and nothing is waited for.
			t.published = max(t.published+1, time.Now().UnixNano())
			p.Published = t.published
			changed[key] = p
		}
	}
	if err := t.remove(ctx, gone); err != nil {
		return err
	}
	for keys := range slices.Chunk(slices.Sorted(maps.Keys(changed)), together) {
		err := t.store.Update(ctx, func(tx cnm.Tx) error { return write(tx, keys, changed) })
		if err != nil {
			return err
		}
	}
	return nil
}

// snapshot returns the endpoints of all hosts, and the keys of those of this host that no operation
// is about to record.
func (t *Table) snapshot() (there map[string]*cluster.Place, recorded []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for key, p := range t.places {
		if p.Node == t.Node && t.claimed[key] == 0 {
			recorded = append(recorded, key)
		}
	}
	return maps.Clone(t.places), recorded
}

// Known returns how many endpoints of all hosts are in the store.
func (t *Table) Known() int {
	there, _ := t.snapshot()
	return len(there)
}

// write writes endpoints of networks that are there.
func write(tx cnm.Tx, keys []string, places map[string]*cluster.Place) error {
	for _, key := range keys {
		p := places[key]
		if _, err := tx.Get(keyNetwork + p.NetworkID); errors.Is(err, cnm.NotFound) {
			continue // it is being deleted here too
		} else if err != nil {
			return err
		}
		if err := put(tx, key, p); err != nil {
			return err
		}
	}
	return nil
}

// FollowNetworks calls match with the networks of all hosts, by id, after each change and now and
// then, until ctx is done. A network whose record cannot be read is nil.
func (t *Table) FollowNetworks(ctx context.Context, match func(there map[string]*cnm.Network)) {
	changes, done := make(chan func(map[string]*cnm.Network)), make(chan struct{})
	go func() {
		defer close(done)
		t.watch(ctx, keyNetwork, func(first bool, all []cnm.StoreChange) {
			select {
			case changes <- func(there map[string]*cnm.Network) { t.noteNetworks(there, first, all) }:
			case <-ctx.Done():
			}
		})
	}()
	defer func() { <-done }()
	ticker := time.NewTicker(matchEach)
	defer ticker.Stop()
	there, known := make(map[string]*cnm.Network), false
	for {
		select {
		case <-ctx.Done():
			return
		case note := <-changes:
			note(there)
			known = true
		case <-ticker.C:
		}
		if known {
			match(there)
		}
	}
}

func (t *Table) noteNetworks(there map[string]*cnm.Network, first bool, changes []cnm.StoreChange) {
	if first {
		clear(there)
	}
	for _, change := range changes {
		id := strings.TrimPrefix(change.Key, keyNetwork)
		delete(there, id)
		if change.Deleted {
			continue
		}
		n, err := decode[cnm.Network](change.Value)
		if err != nil || n.ID != id {
			t.log.Error("a network of other hosts cannot be read", "key", change.Key, "error", err)
			n = nil
		}
		there[id] = n
	}
}
