package core

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file manages the rule sets (netstate.Table) that are written to the kernel separately from [Core.Commit]. There
// are two reasons for keeping a rule set separate. It may depend on other hosts' records or on health checks. Or it may
// be inside a container, which can stall its own nftables and must not be able to block a commit.
//
// Each rule set is identified by a Scope. The Scope's ID is a sandbox ID, or empty for the host.

// Kept describes rule sets for [Core.Keep] to write to the kernel, monitor, and restore if they change.
type Kept struct {
	// Parts holds the desired rule sets. In each element, only the fields Tables, Owner and Namespace may be set.
	Parts []netstate.Part
	// Restore is an optional function that repairs the rule sets when the kernel no longer matches Parts. If Restore is
	// nil, the rule sets are rewritten from Parts.
	Restore func(context.Context) error
}

// InSandbox wraps tables for [Core.Keep], to be installed in a sandbox's namespace.
func InSandbox(sb *cnm.Sandbox, tables ...netstate.Table) Kept {
	return Kept{Parts: []netstate.Part{{Owner: sb.Owner(), Namespace: sb.NamespacePath(), Tables: tables}}}
}

// OnHost wraps tables for [Core.Keep], to be installed in the host's namespace.
func OnHost(tables ...netstate.Table) Kept { return Kept{Parts: []netstate.Part{{Tables: tables}}} }

type holding struct {
	Kept
	// written is true if the kernel is known to match Kept, and false if the kernel's state is unknown.
	written bool
}

// holdings stores the monitored rule sets, as last passed to [Core.Keep] or [Core.Hold]. They are indexed by sandbox ID
// (Scope.ID), and then by Scope.Kind.
type holdings struct {
	mu sync.Mutex
	of map[string]map[string]holding
}

func (h *holdings) get(s Scope) holding {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.of[s.ID][s.Kind]
}

func (h *holdings) set(s Scope, one holding) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.of[s.ID] == nil {
		h.of[s.ID] = make(map[string]holding)
	}
	h.of[s.ID][s.Kind] = one
	if len(one.Parts) == 0 {
		delete(h.of[s.ID], s.Kind)
	}
	if len(h.of[s.ID]) == 0 {
		delete(h.of, s.ID)
	}
}

func (h *holdings) drop(id string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.of, id)
}

func (h *holdings) ids() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Collect(maps.Keys(h.of))
}

func (h *holdings) kinds(id string) []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Sorted(maps.Keys(h.of[id]))
}

func ofScope(s Scope) Lock { return Lock{scopeLock, s.Kind + "/" + s.ID, s.Kind} }

// Keep writes rule sets to the kernel, then monitors them and restores them if another program changes them. The
// describe callback returns the rule sets, and must not start an operation. The scope s identifies the rule sets: Keep
// writes only the difference from the previous call with the same scope. Calls with the same scope are serialized, so
// the newest state is applied last.
func (c *Core) Keep(ctx context.Context, s Scope, describe func(*cnm.View) (Kept, error)) error {
	release, err := c.locks.acquire(ctx, true, []Lock{ofScope(s)})
	if err != nil {
		return err
	}
	defer release()
	want, err := describe(c.View())
	if err != nil {
		return err
	}
	var from []netstate.Part
	if was := c.kept.get(s); was.written {
		from = was.Parts
	}
	if changes := netstate.Diff(from, want.Parts); len(changes) > 0 {
		err = c.host.Apply(ctx, changes)
	}
	c.kept.set(s, holding{want, err == nil})
	return err
}

// Hold is like [Core.Keep] for rule sets that are already in the kernel. It skips the initial write, and only monitors
// and repairs them. Passing the zero Kept stops the monitoring and leaves the kernel unchanged.
func (c *Core) Hold(s Scope, k Kept) { c.kept.set(s, holding{k, true}) }

// KernelHas reports whether the kernel has the rule sets, which an earlier process may have written. Their entries are
// compared only if deep is true. Rule sets that cannot be read count as missing.
func (c *Core) KernelHas(ctx context.Context, k Kept, deep bool) bool {
	differences, err := c.host.Compare(ctx, k.Parts, deep)
	return err == nil && len(differences) == 0
}

const (
	kindRestore = "deleted rules and peers"
	// comparePause is the minimum time between two checks of all monitored tables. It is also the timeout for checking and
	// restoring one container's tables during a repair.
	comparePause = 5 * time.Second
	// compareShare limits the time spent checking the monitored tables to 1/compareShare of the elapsed time.
	compareShare = 200
	// compareCost caps the measured duration of a check of the monitored tables, per namespace checked. The capped
	// duration determines the pause before the next check.
	compareCost = 2 * time.Millisecond
)

// compare checks the rule sets that [Core.Keep] monitors in one namespace, and returns the kernel changes needed to
// restore them. The id parameter is a sandbox ID, or empty for the host.
//
// The optional "found" callback is called for each Scope whose rule sets differ, with that Scope's lock held. If
// another goroutine is writing a rule set, compare waits when "deep" is true, and otherwise skips the rule set.
func (c *Core) compare(ctx context.Context, id string, deep bool, found func(Scope, holding, netstate.Changes) error) (all netstate.Changes, err error) {
	if id != "" && c.View().Sandbox(id) == nil {
		if !c.UnderWay(id) && c.View().Sandbox(id) == nil { // stop monitoring: Keep registered these rule sets after the sandbox was deleted
			c.kept.drop(id)
		}
		return nil, nil
	}
	for _, kind := range c.kept.kinds(id) {
		s := Scope{kind, id}
		locks := []Lock{ofScope(s)}
		if id == "" { // also lock Self: its commit replaces the tunnel links first and their peers later, and must not be seen halfway
			locks = append(locks, ofSelf())
		}
		release, busy := c.locks.acquire(ctx, deep, locks)
		if busy != nil {
			continue
		}
		held := c.kept.get(s)
		changes, failed := c.host.Compare(ctx, held.Parts, deep)
		all = append(all, changes...)
		if found != nil && len(changes) > 0 {
			failed = errors.Join(failed, found(s, held, changes))
		}
		release()
		err = errors.Join(err, failed)
	}
	return all, err
}

// subject returns a description of the sandbox with the given ID, for use in log and repair messages. It returns
// "cluster" if there is no such sandbox.
func (c *Core) subject(id string) string {
	if sb := c.View().Sandbox(id); sb != nil {
		return OfSandbox(sb).Subject
	}
	return "cluster"
}

// restore rewrites the rule sets that [Core.Keep] monitors in one namespace, if the kernel no longer matches them. The
// id parameter is a sandbox ID, or empty for the host.
func (c *Core) restore(ctx context.Context, id string) error {
	var later []func(context.Context) error
	_, err := c.compare(ctx, id, true, func(s Scope, held holding, changes netstate.Changes) error {
		if held.written {
			c.log.Warn("another program changed rules or peers managed by dnet; restored", "subject", c.subject(id), "changes", changes.String())
		}
		if held.Restore != nil {
			held.written, later = false, append(later, held.Restore)
			c.kept.set(s, held)
			return nil
		}
		return c.host.Apply(ctx, changes)
	})
	for _, restore := range later {
		err = errors.Join(err, restore(ctx))
	}
	if err != nil && id != "" && (errors.Is(err, cnm.NotFound) || c.Ended(ctx, id)) {
		return nil
	}
	return err
}

// Ended reports whether a sandbox's record or its network namespace is gone. A deletion removes the namespace before the
// record, and briefly leaves a plain file at the namespace's path.
func (c *Core) Ended(ctx context.Context, sandboxID string) bool {
	sb := c.View().Sandbox(sandboxID)
	if sb == nil {
		return true
	}
	alive, err := c.host.Namespaces().Alive(ctx, sb.NamespacePath())
	return !alive && err == nil
}

// RepairKept compares the tables written by [Core.Keep] with the kernel, records the differences in r, and restores the
// tables unless r.DryRun is set.
func (c *Core) RepairKept(ctx context.Context, r *Repair) (err error) {
	for _, id := range slices.Sorted(slices.Values(c.kept.ids())) {
		if (r.Sandbox != "" && r.Sandbox != id) || ctx.Err() != nil {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, comparePause)
		changes, failed := c.compare(limited, id, true, nil)
		r.note(c.subject(id), changes)
		if len(changes) > 0 && !r.DryRun {
			c.Queue.Wait(limited, kindRestore, id)
			failed = cmp.Or(failed, c.Queue.Err(kindRestore, id))
		}
		cancel()
		if failed != nil && (id == "" || !c.Ended(ctx, id)) {
			err = joinKinds([]error{err, cnm.Wrap(c.subject(id), failed)})
		}
	}
	return err
}

// pollKept periodically checks the rule sets written by [Core.Keep], and queues a repair for any that were deleted. It
// runs until ctx is done. It polls because notifications would need a socket in each namespace.
func (c *Core) pollKept(ctx context.Context) {
	for pause := comparePause; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		start, ids := time.Now(), c.kept.ids()
		for _, id := range ids {
			if changes, _ := c.compare(ctx, id, false, nil); len(changes) > 0 { // a repair reports read errors
				c.Queue.Add(kindRestore, id)
			}
		}
		pause = pollPause(len(ids), time.Since(start))
	}
}

// pollPause returns how long to wait before the next check of the rule sets written by [Core.Keep]. To limit CPU use,
// the pause grows with the duration of the last check (elapsed). At most compareCost per namespace counts towards that
// duration. On a busy host, a slow check is mostly due to scheduling delay, which should not postpone repairs.
func pollPause(namespaces int, elapsed time.Duration) time.Duration {
	return min(max(comparePause, compareShare*min(elapsed, time.Duration(namespaces)*compareCost)), lastPause)
}
