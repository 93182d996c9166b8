package store

import (
	"context"
	"errors"
	"hash/maphash"
	"maps"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/record"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/ipams/shared"
)

// progress records what the table's watches have applied. Not every store has revisions, so a reader finds out whether
// the table is current by comparing contents.
type progress struct {
	seed maphash.Seed

	mu sync.Mutex // guards what follows
	// applied has a hash of each entry, by watched prefix and key. A prefix is absent until its first batch.
	applied map[string]map[string]uint64
	// changed is closed by the next call of Table.Wake. It is nil while nobody waits.
	changed chan struct{}
}

func newProgress() *progress {
	return &progress{seed: maphash.MakeSeed(), applied: make(map[string]map[string]uint64)}
}

// note records a batch that the table has applied.
func (p *progress) note(prefix string, changes []cnm.StoreChange) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.applied[prefix] == nil {
		p.applied[prefix] = make(map[string]uint64)
	}
	for _, c := range changes {
		if c.Deleted {
			delete(p.applied[prefix], c.Key)
		} else {
			p.applied[prefix][c.Key] = maphash.Bytes(p.seed, c.Value)
		}
	}
}

func (p *progress) wake() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.changed != nil {
		close(p.changed)
		p.changed = nil
	}
}

// next returns a channel that is closed at the next change.
func (p *progress) next() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.changed == nil {
		p.changed = make(chan struct{})
	}
	return p.changed
}

// differing returns the keys under a prefix whose applied value is not the stored one. A watch without a first batch
// differs at the prefix itself.
func (p *progress) differing(prefix string, stored []cnm.KeyValue) map[string]bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	applied, out := p.applied[prefix], make(map[string]bool)
	if applied == nil {
		out[prefix] = true
	}
	for key := range applied {
		out[key] = true
	}
	for _, entry := range stored {
		if sum, has := applied[entry.Key]; has && sum == maphash.Bytes(p.seed, entry.Value) {
			delete(out, entry.Key)
		} else {
			out[entry.Key] = true
		}
	}
	return out
}

// Await waits until done returns true, or returns the error of ctx. It calls done at once, and again whenever the table, the
// store's availability or this host's copy of the other hosts' records has changed, or someone has called Wake.
func (t *Table) Await(ctx context.Context, done func() bool) error {
	for {
		changed := t.progress.next()
		if done() {
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// AwaitFor is Await with a time limit. It reports whether done has returned true.
func (t *Table) AwaitFor(ctx context.Context, limit time.Duration, done func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return t.Await(ctx, done) == nil
}

// AwaitClaims is Await for a caller that reads address claims from the store, and acknowledgements of other hosts' releases in
// a network. The table does not have these, so they are watched meanwhile. The callback returns the hosts whose releases it
// is waiting for.
func (t *Table) AwaitClaims(ctx context.Context, networkID string, done func() (releasing []string, done bool)) error {
	w, end := newWatches(ctx)
	defer end()
	ignore := func(bool, []cnm.StoreChange) {}
	return t.Await(ctx, func() bool {
		releasing, is := done()
		if is {
			return true
		}
		w.add(t, shared.Keys, ignore)
		for _, node := range releasing {
			w.add(t, receiptsOf(networkID, node), ignore)
		}
		return false
	})
}

// Wake makes the callers of Await check their condition again. Call it after changing something else that they wait for.
func (t *Table) Wake() { t.progress.wake() }

// Sync waits until the table has every record that the store holds now, or a later version of it. The work that these
// records cause is then in the core's queue.
func (t *Table) Sync(ctx context.Context) error {
	for _, prefix := range []string{cluster.Admissions, keyHost, keyNetwork, keyEndpoints} {
		if err := t.syncPrefix(ctx, prefix, t.list); err != nil {
			return err
		}
	}
	select {
	case <-t.claimsNeeded.done: // claims are watched too: a worker's endpoint takes effect only with them
		return errors.Join(t.syncPrefix(ctx, shared.Keys, t.list), t.syncPrefix(ctx, record.Names, t.list))
	default:
		return nil
	}
}

// syncPrefix waits until the watch of a key prefix has caught up with the store, which it reads with list. A key has
// caught up as soon as its watched value matches one of these reads. It is not compared again, so steady changes do not
// prolong the wait.
func (t *Table) syncPrefix(ctx context.Context, prefix string, list func(context.Context, string) ([]cnm.KeyValue, error)) error {
	var laggingKeys map[string]bool // set by the first comparison; later ones only remove keys
	caughtUp := func(stored []cnm.KeyValue) bool {
		differing := t.progress.differing(prefix, stored)
		if laggingKeys == nil {
			laggingKeys = differing
		}
		maps.DeleteFunc(laggingKeys, func(key string, _ bool) bool { return !differing[key] })
		return len(laggingKeys) == 0
	}

	for { // read again after each batch that is not enough, because a watch may skip a value
		changed := t.progress.next()
		stored, err := list(ctx, prefix)
		if err != nil || caughtUp(stored) {
			return err
		}

		select {
		case <-changed:
		case <-ctx.Done():
			return cnm.E("", cnm.Timeout, errors.New("its watch lags behind the cluster store"))
		}
		if caughtUp(stored) {
			return nil
		}
	}
}

// AwaitStore waits while the store is unreachable or has no quorum. It returns the cause of an outage that remains.
func (t *Table) AwaitStore(ctx context.Context) error {
	_ = t.Await(ctx, func() bool { return !t.NoQuorum() }) // the outage's error says more
	if outage := t.Outage(); outage != nil {
		return outage.Err
	}
	return nil
}

// AwaitPublished waits until Run has written this host's pending changes to the store: its record, its endpoints and its
// acknowledgements.
func (t *Table) AwaitPublished(ctx context.Context) error {
	done := make(chan error, 1)
	late := cnm.E("", cnm.Timeout, errors.New("it is still writing its records to the cluster store"))
	select {
	case t.publishNow <- done:
	case <-ctx.Done():
		return late
	}
	select {
	case err := <-done:
		return cnm.Wrap("write its records to the cluster store", err)
	case <-ctx.Done():
		return late
	}
}

// Restricted reports whether a host lacks administrator permissions.
func (t *Table) Restricted(node string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return restricted(t.admissions, node)
}
