// Package core commits changes to a host's records of networks, endpoints and sandboxes. An operation says which records
// change; Commit reserves resources for the new ones, stores them, applies them to the kernel and makes them visible to
// readers. If a step fails, the earlier steps are rolled back. Restart and repair use the same path, with the observed
// kernel state in place of the old records.
//
// The networking itself is implemented by plug-in stages ([cnm.Feature]), which Commit calls in order.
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
	// underWay tracks the networks, endpoints and sandboxes that running commits are changing. Their new records may
	// not be visible in View yet.
	underWay owners
	kept     holdings
	stopped  atomic.Bool
	losses   atomic.Pointer[[]Loss]
	// Repaired is called with a description of each repair made in response to a kernel notification.
	Repaired func(details ...string)
	// RecordFirst makes every commit write the store before it changes the kernel. Set it in a process that exits after
	// one operation. If such a process is killed, no restart follows that would delete unrecorded links or firewall
	// rules.
	RecordFirst bool
	// NoFastPath disables the eBPF fast path for container traffic.
	NoFastPath bool
	// Queue runs the background work caused by events other than this host's operations, such as other hosts' changes.
	Queue *Queue
}

// New returns a Core without records. Call [Core.Use] to set its features before the first change.
func New(host kernel.Host, store cnm.Store, log *slog.Logger) *Core {
	c := &Core{host: host, store: store, log: log, records: cnm.NewRecords(), locks: newLocks(), Queue: NewQueue(log)}
	c.Repaired = func(...string) {}
	c.kept.of = make(map[string]map[string]holding)
	c.Queue.Handle(kindRestore, c.restore)
	c.Queue.HandleTogether(kindUnderlay, c.repairOwners)
	c.Queue.HandleTogether(kindResize, c.resizeAll)
	return c
}

// Use sets the stages of the commit pipeline. Each change is passed to them in the given order.
func (c *Core) Use(features ...cnm.Feature) { c.features = features }

// View returns a live view of the current records.
func (c *Core) View() *cnm.View { return c.records.View() }

// Stop makes the Core refuse all further changes.
func (c *Core) Stop() { c.stopped.Store(true) }

// Running returns an Unavailable error once the core is stopped, and nil before.
func (c *Core) Running() error {
	if c.stopped.Load() {
		return cnm.E("", cnm.Unavailable, errStopped)
	}
	return nil
}

// Operation describes one change to the records, and the locks that it needs.
type Operation struct {
	// Locks returns the locks that Edit needs. It is called again once they are held; if the result differs, they are
	// released and the new ones are taken.
	Locks func(*cnm.View) []Lock
	// Edit returns the change to commit. A nil change commits nothing.
	Edit func(*cnm.View) (*cnm.Change, error)
	// Observe, if not nil, reads the kernel for the change's Found. It runs after the features' Reserve, in which they take
	// locks of their own. An earlier reading could predate a commit that held one of those.
	Observe func() error
	// Try, if true, makes [Core.Do] return a Conflict error instead of waiting for a lock that another operation holds.
	Try bool
}

// Do takes the operation's locks, commits the change that its Edit returns, and then runs the change's Later callbacks.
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
			err = c.commit(ctx, change, op.Observe)
		}
		release()
		if err != nil || change == nil {
			return nil, err
		}
		change.RunAfterUnlock(context.WithoutCancel(ctx))
		return change, nil
	}
}

func same(a, b []Lock) bool {
	return slices.EqualFunc(a, b, func(a, b Lock) bool { return a.compare(b) == 0 })
}

// Commit reserves resources for a change, stores its records, applies it to the kernel and makes the records visible in
// View. It rolls everything back on failure. It is the only way to change the stored records. The caller holds the
// locks of the existing records in the change.
func (c *Core) Commit(ctx context.Context, change *cnm.Change) error {
	return c.commit(ctx, change, nil)
}

// commit implements Commit. For observe, see [Operation.Observe].
func (c *Core) commit(ctx context.Context, change *cnm.Change, observe func() error) (err error) {
	done := func() {}
	defer func() { done() }() // runs after any rollback
	var u undo.Stack
	defer u.OnError(ctx, &err)
	before := c.View()
	if err := c.reserve(ctx, &u, before, change); err != nil {
		return err
	}
	if observe != nil {
		if err := observe(); err != nil {
			return err
		}
	}
	change.DropUnchanged()
	before = before.PinSelf() // freeze this host's own record, so that the old and new kernel state are computed from the same version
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
	done = c.underWay.add(change, there, wanted)
	beside := make(chan error, 1)
	go func() { beside <- change.RunDuring(ctx) }()
	err = c.storeAndApply(ctx, &u, change, there, wanted)
	besideErr := <-beside
	if err == nil {
		err = besideErr
	}
	if err != nil {
		return err
	}
	if err := change.RunBeforePublish(ctx); err != nil {
		return err
	}
	c.records.Put(change)
	change.RunAfterPublish()
	c.follow(context.WithoutCancel(ctx), change)
	c.queueStale(change, before.Self())
	return nil
}

// Learn makes observed state, such as other hosts' records or health check results, visible in View. The change is
// never rolled back. Learn then notifies every [cnm.Feature], and the features queue any resulting kernel updates.
// Learn returns without waiting for those updates.
func (c *Core) Learn(change *cnm.Change) {
	c.records.Put(change)
	c.follow(context.Background(), change)
}

func (c *Core) follow(ctx context.Context, change *cnm.Change) {
	// Release resources in the reverse order of their reservation.
	for _, f := range slices.Backward(c.features) {
		f.Follow(ctx, c.View(), change)
	}
	for _, p := range change.Sandboxes {
		if p.Is == nil {
			c.kept.drop(p.Was.ID)
		}
	}
}

// reserve calls Reserve on each feature in order. Records that one feature adds to the change are also passed to the
// features before it.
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

// Parts returns the desired kernel state of everything that the change affects, according to the records in v.
func (c *Core) Parts(v *cnm.View, change *cnm.Change) ([]netstate.Part, error) {
	parts, err := c.featureParts(v, change)
	return append(parts, c.fastPaths(v, parts)...), err
}

// featureParts collects the desired kernel state from all features. Unlike Parts, it leaves out the fast path.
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

// storeAndApply writes a change to the store, and updates the kernel from the old desired state to the new one. If
// nothing is removed, the two run concurrently: a crash in between leaves either a record whose kernel objects the
// restart creates, or kernel objects without a record, which the restart deletes. Both steps are rolled back if this or
// a later step fails.
func (c *Core) storeAndApply(ctx context.Context, u *undo.Stack, change *cnm.Change, from, to []netstate.Part) error {
	gone := func(p netstate.Part) bool { return slices.Contains(change.Gone, p.Namespace) }
	from, to = slices.DeleteFunc(from, gone), slices.DeleteFunc(to, gone)
	change.Applied = netstate.Diff(from, to)
	markNoWait(change)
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

// markNoWait sets NoWait on each veth deletion whose container namespace the change also removes. The commit then does
// not wait for the kernel to finish deleting those links.
func markNoWait(change *cnm.Change) {
	leaves := make(map[string]bool)
	for _, p := range change.Sandboxes {
		if p.Is == nil && p.Was.Namespace.Pinned() {
			leaves[p.Was.Namespace.Path] = true
		}
	}
	for i, c := range slices.Backward(change.Applied) {
		if _, filters := c.Object.(netstate.Intent); filters {
			return // all earlier link deletions must finish before this firewall change, so leave them unmarked
		}
		link, is := c.Object.(netstate.Link)
		change.Applied[i].NoWait = is && c.Verb == netstate.Delete && leaves[link.Peer.Namespace]
	}
}

// recordFirst reports whether the store must be written before the kernel is changed. That is needed in two cases:
//
// First, the change removes something. If the store write then fails, as on a full disk, the container must still be
// intact.
//
// Second, the change creates an object inside a container, on an interface that is not part of a new veth pair. Only
// links on the host are marked as ours, so a restart could not find that object without its record.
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

// loopback is the name of the loopback interface, which is created and deleted with its namespace.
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
