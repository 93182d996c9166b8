package store

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/docker/libnetwork/internal/cluster/local"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/intervals"
)

// Outage describes why, and since when, this host cannot reach the store.
type Outage struct {
	Err   error
	Since time.Time
}

// Outage returns the current outage, or nil while the store is reachable.
func (t *Table) Outage() *Outage { return t.outage.Load() }

// Failing reports whether the last request to the cluster store failed because the store was unavailable.
func (t *Table) Failing() bool { return t.Outage() != nil }

// NoQuorum reports whether the cluster store is unreachable or has no quorum, so that this host works from cached
// records. It is false if the store answers but denies this host access.
func (t *Table) NoQuorum() bool {
	o := t.Outage()
	return o != nil && o.offline()
}

// kind returns the kind of the outage's error, or "" if there is no outage.
func (o *Outage) kind() cnm.Kind {
	if o == nil {
		return ""
	}
	return cnm.KindOf(o.Err)
}

func (o *Outage) offline() bool {
	return errors.Is(o.Err, cnm.Unavailable) || errors.Is(o.Err, cnm.Timeout)
}

// PublishError returns the error that prevents this host from writing its records to the cluster store, or nil.
func (t *Table) PublishError() error {
	if err := t.trouble.Load(); err != nil {
		return *err
	}
	return nil
}

// Store returns the cluster store, wrapped so that the table notices its outages.
func (t *Table) Store() cnm.Store { return t.store }

// watched wraps the cluster store, and reports its outages to the table.
type watched struct {
	cnm.Store
	t *Table
}

// View runs a read-only transaction, and records an outage if the store is unavailable.
func (w watched) View(ctx context.Context, fn func(cnm.Tx) error) error {
	return w.note(ctx, w.Store.View(cnm.Optimistic(ctx), fn))
}

// Update runs a transaction, and records an outage if the store is unavailable. It fails at once if this host is
// waiting to enter a cluster that already has its maximum number of hosts (see [Table.AwaitRoom]).
func (w watched) Update(ctx context.Context, fn func(cnm.Tx) error) error {
	if refusal := w.t.refusal.Load(); refusal != nil {
		return *refusal
	}
	return w.note(ctx, w.Store.Update(ctx, fn))
}

func (w watched) note(ctx context.Context, err error) error {
	if errors.Is(err, cnm.Unavailable) && ctx.Err() == nil {
		w.t.disconnected(err)
	}
	return err
}

// noteOutage records an outage, and reports whether it has just begun.
func (t *Table) noteOutage(err error) bool {
	now := &Outage{err, time.Now()}
	if before := t.outage.Load(); before != nil {
		now.Since = before.Since
	}
	before := t.outage.Swap(now)
	if before.kind() != now.kind() {
		t.local.HostsChanged()
		t.Wake()
	}
	return before == nil
}

func (t *Table) disconnected(err error) {
	if t.noteOutage(err) {
		t.log.Warn("the cluster store does not answer; this host works from its last view", "error", err)
		notify(t.recheck)
	}
}

// endOutage records that the store answers. If there was an outage, the store may have been restored from a backup
// meanwhile, so this host checks that its records are still there. It reads only its own records and rewrites only
// missing ones, to avoid adding load to a store that was merely slow.
func (t *Table) endOutage() {
	t.slow.Store(false) // lets Refresh ask the store again
	outage := t.outage.Swap(nil)
	if outage == nil {
		return
	}

	t.log.Info("the cluster store answers again")
	if time.Since(outage.Since) > intervals.Get().Heartbeat { // the others have not heard from this host for that long
		t.due.Store(true) // write this host's record at once
	}

	// Have this host's acknowledgements, its networks and addresses, and its endpoints compared with the store.
	t.Acks.reread.Store(true)
	t.local.Core.Queue.Add(local.KindResync, local.AfterOutage)
	t.doubtWritten()
	notify(t.wake)

	t.local.HostsChanged()
	t.Wake()
}

// Recheck tests now whether the store answers, without waiting for the next periodic read.
func (t *Table) Recheck() { notify(t.recheck) }

// recheckTime is the pause between two reads during an outage.
const recheckTime = 500 * time.Millisecond

// followQuorum periodically reads this host's record to detect outages, since a watch stays silent when its connection
// breaks.
func (t *Table) followQuorum(ctx context.Context) {
	for {
		pause := intervals.Get().Quorum
		if t.Failing() {
			pause = recheckTime
		}
		select {
		case <-ctx.Done():
			return
		case <-t.recheck:
		case <-time.After(pause):
		}
		t.CheckQuorum(ctx)
	}
}

// CheckQuorum reads this host's record from the cluster store, and updates [Table.Outage] before it returns.
func (t *Table) CheckQuorum(ctx context.Context) {
	written := t.reported.Load() // the host record that this host wrote last; nil if unknown
	var stored []byte
	err := t.store.View(ctx, func(tx cnm.Tx) (err error) {
		stored, err = get(tx, keyHost+t.Node)
		return err
	})
	if ctx.Err() != nil {
		return // a cancelled read says nothing about the store
	}
	if err != nil {
		t.disconnected(err)
		return
	}
	t.endOutage()

	// If the store has another record, as after a restore, write it again. The comparison counts only if this host has
	// written nothing during the read.
	canCompare := written != nil && written == t.reported.Load()
	if canCompare && !bytes.Equal(stored, written.value) {
		t.outdated.Store(true)
		t.PublishHost()
	}
}
