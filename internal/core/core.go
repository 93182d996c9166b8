// Package core leads from records to records. An operation says which records change; Commit
// reserves what the new ones need, records them, makes the machine hold what they describe,
// and makes them known. A step that fails takes back all before it. Restart and repair are
// the same, with what the machine was found to hold in place of the records before.
//
// What containers get is the business of features, which Commit asks one after the other.
package core

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/undo"
)

var (
	errBusy    = errors.New("another operation is in progress")
	errStopped = errors.New("the controller was stopped; create a new one")
)

// Core holds the records of one host. It is safe for concurrent use.
type Core struct {
	host     kernel.Host
	store    cnm.Store
	log      *slog.Logger
	features []cnm.Feature
	records  *cnm.Records
	locks    *locks
	// underWay has what operations are making, which has no record in memory yet.
	underWay owners
	kept     holdings
	stopped  atomic.Bool
	// Repaired is called with each repair that the watcher makes.
	Repaired func(details ...string)
	// RecordFirst has the kernel's work wait for every commit. It is for processes that end with one
	// operation: when one is killed, no restart follows that would find what has no record.
	RecordFirst bool
	// NoFastPath sends all frames by the full path.
	NoFastPath bool
	// Queue applies what follows from facts that no operation of this host has caused.
	Queue *Queue
}

// New returns a core without records. Use sets its features before the first change.
func New(host kernel.Host, store cnm.Store, log *slog.Logger) *Core {
	c := &Core{host: host, store: store, log: log, records: cnm.NewRecords(), locks: newLocks(), Queue: NewQueue(log)}
	c.Repaired = func(...string) {}
	c.kept.of = make(map[string]map[string]holding)
	c.Queue.Handle(kindRestore, c.restore)
	c.Queue.HandleTogether(kindUnderlay, c.repairOwners)
	c.Queue.HandleTogether(kindResize, c.resizeAll)
	return c
}

// Use sets the features, in the order in which they see changes.
func (c *Core) Use(features ...cnm.Feature) { c.features = features }

// View returns the records as they are.
func (c *Core) View() *cnm.View { return c.records.View() }

// Stop refuses all further changes.
func (c *Core) Stop() { c.stopped.Store(true) }

// Running is an error once the core is stopped.
func (c *Core) Running() error {
	if c.stopped.Load() {
		return cnm.E("", cnm.Unavailable, errStopped)
	}
	return nil
}

// Operation is one change, with the locks that it needs.
type Operation struct {
	// Locks returns the locks that Edit relies on. It is asked again when they are held, and
	// if they are others then, these are taken.
	Locks func(*cnm.View) []Lock
	// Edit says what becomes of the records. Nil changes nothing.
	Edit func(*cnm.View) (*cnm.Change, error)
	// Try gives up, with Conflict, if a lock is held by another operation.
	Try bool
}

// Do carries an operation out.
func (c *Core) Do(ctx context.Context, op Operation) (*cnm.Change, error) {
	for {
		if err := c.Running(); err != nil {
			return nil, err
		}
		var wanted []Lock
		if op.Locks != nil {
			wanted = op.Locks(c.View())
		}
		release, err := c.locks.acquire(ctx, !op.Try, slices.Clone(wanted))
		if err != nil {
			return nil, err
		}
		if op.Locks != nil && !same(wanted, op.Locks(c.View())) {
			release()
			continue
		}
		change, err := op.Edit(c.View())
		if err == nil && change != nil {
			err = c.Commit(ctx, change)
		}
		release()
		if err != nil || change == nil {
			return nil, err
		}
		change.DoLate(context.WithoutCancel(ctx))
		return change, nil
	}
}

func same(a, b []Lock) bool {
	return slices.EqualFunc(a, b, func(a, b Lock) bool { return a.compare(b) == 0 })
}

// Commit is the only way from records to records. The caller holds the locks of those that
// there are.
func (c *Core) Commit(ctx context.Context, change *cnm.Change) (err error) {
	done := func() {}
	defer func() { done() }() // when all is taken back
	var u undo.Stack
	defer u.OnError(ctx, &err)
	before := c.View()
	if err := c.reserve(ctx, &u, before, change); err != nil {
		return err
	}
	change.DropUnchanged()
	before = before.PinSelf() // both sides of the difference must see the same one
	after := before.With(change)
	wanted, err := c.featureParts(after, change)
	if err != nil {
		return err
	}
	var there []netstate.Part
	if change.Found != nil {
		there = change.Found(wanted)
	} else if there, err = c.featureParts(before, change); err != nil {
		return err
	}
	if there, wanted, err = c.withFastPaths(before, after, change, there, wanted); err != nil {
		return err
	}
	done = c.underWay.add(change, wanted)
	beside := make(chan error, 1)
	go func() { beside <- change.DoBeside(ctx) }()
	err = c.carryOut(ctx, &u, change, there, wanted)
	if besideErr := <-beside; err == nil {
		err = besideErr
	}
	if err != nil {
		return err
	}
	if err := change.DoThen(ctx); err != nil {
		return err
	}
	c.records.Put(change)
	change.DoDone()
	c.follow(context.WithoutCancel(ctx), change)
	c.queueStale(change, before.Self())
	return nil
}

// Learn publishes facts about other hosts or health, which are never rolled back, and has the features queue what follows from them.
// It does not wait for the kernel.
func (c *Core) Learn(change *cnm.Change) {
	c.records.Put(change)
	c.follow(context.Background(), change)
}

func (c *Core) follow(ctx context.Context, change *cnm.Change) {
	// What was taken last is let go first.
	for _, f := range slices.Backward(c.features) {
		f.Follow(ctx, c.View(), change)
	}
	for _, p := range change.Sandboxes {
		if p.Is == nil {
			c.kept.drop(p.Was.ID)
		}
	}
}

// reserve asks all features. What one adds to the change goes through those before it, too.
func (c *Core) reserve(ctx context.Context, u *undo.Stack, before *cnm.View, change *cnm.Change) error {
	for i, f := range c.features {
		networks, endpoints := len(change.Networks), len(change.Endpoints)
		if err := f.Reserve(ctx, u, before, change); err != nil {
			return err
		}
		if len(change.Networks) == networks && len(change.Endpoints) == endpoints {
			continue
		}
		added := change.Since(networks, endpoints)
		for _, earlier := range c.features[:i] {
			if err := earlier.Reserve(ctx, u, before.With(change), added); err != nil {
				return err
			}
		}
		change.Take(added)
	}
	return nil
}

// Parts returns what the machine must hold for all that the change concerns, by the records of the view.
func (c *Core) Parts(v *cnm.View, change *cnm.Change) ([]netstate.Part, error) {
	parts, err := c.featureParts(v, change)
	return append(parts, c.fastPaths(v, parts)...), err
}

// featureParts is Parts without the fast path.
func (c *Core) featureParts(v *cnm.View, change *cnm.Change) ([]netstate.Part, error) {
	var out []netstate.Part
	for _, f := range c.features {
		parts, err := f.Parts(v, change)
		if err != nil {
			return nil, err
		}
		out = append(out, parts...)
	}
	return out, nil
}

// carryOut records a change and leads the machine from some parts to others. Where nothing is taken away, that
// is done side by side: the disk and the kernel need not wait for each other. A process that is killed
// meanwhile leaves a record that a restart completes, or what a restart finds by its mark and removes. Both
// are taken back if this or a later step fails.
func (c *Core) carryOut(ctx context.Context, u *undo.Stack, change *cnm.Change, from, to []netstate.Part) error {
	gone := func(p netstate.Part) bool { return slices.Contains(change.Gone, p.Namespace) }
	from, to = slices.DeleteFunc(from, gone), slices.DeleteFunc(to, gone)
	change.Applied = netstate.Diff(from, to)
	dropPairs(change)
	recordBack := func(ctx context.Context) error { return c.record(ctx, change, true) }
	if c.RecordFirst || recordFirst(change) {
		if err := c.record(ctx, change, false); err != nil {
			return err
		}
		u.Push("roll back the records", recordBack)
		return c.apply(ctx, u, change, from, to)
	}
	recorded := make(chan error, 1)
	go func() { recorded <- c.record(ctx, change, false) }()
	err := c.apply(ctx, u, change, from, to)
	if recordErr := <-recorded; recordErr != nil {
		return recordErr
	}
	u.Push("roll back the records", recordBack)
	return err
}

// dropPairs has no caller wait until the pairs that lead to a namespace have gone which goes itself.
func dropPairs(change *cnm.Change) {
	leaves := make(map[string]bool)
	for _, p := range change.Sandboxes {
		if p.Is == nil && p.Was.Namespace.Pinned() {
			leaves[p.Was.Namespace.Path] = true
		}
	}
	for i, c := range slices.Backward(change.Applied) {
		if _, filters := c.Object.(netstate.Intent); filters {
			return // what is deleted before the firewall changes must be gone by then
		}
		link, is := c.Object.(netstate.Link)
		change.Applied[i].NoWait = is && c.Verb == netstate.Delete && leaves[link.Peer.Namespace]
	}
}

// recordFirst reports whether the kernel's work waits for the commit: if the change takes something from a
// container, which must not feel that the disk is full, or if it makes something that no restart would find
// without its record. Marks are on the host's links only: what is in a container's namespace is found by the
// pair that leads there.
func recordFirst(change *cnm.Change) bool {
	pairs := make(map[netstate.Peer]bool)
	for _, c := range change.Applied {
		if link, is := c.Object.(netstate.Link); is && c.Verb == netstate.Create && c.Namespace == "" {
			pairs[link.Peer] = true
		}
	}
	return len(change.Applied) == 0 || slices.ContainsFunc(change.Applied, func(c netstate.Change) bool {
		if c.Verb == netstate.Delete || c.Verb == netstate.Remove {
			return true
		}
		link := netstate.LinkOf(c.Object)
		return c.Namespace != "" && link != "" && link != loopback && !pairs[netstate.Peer{Namespace: c.Namespace, Name: link}]
	})
}

// loopback is in each namespace that a controller makes, and goes with it.
const loopback = "lo"

func (c *Core) apply(ctx context.Context, u *undo.Stack, change *cnm.Change, from, to []netstate.Part) error {
	if len(change.Applied) == 0 {
		return nil
	}
	if !change.Repair {
		u.Push("roll back the changes", func(ctx context.Context) error {
			return c.host.Apply(ctx, netstate.Diff(to, append(from, change.Keep...)))
		})
	}
	return kernel.Choice(c.host.Apply(ctx, change.Applied))
}
