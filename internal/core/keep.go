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

// This file has the parts that no commit applies: those that follow from other hosts and from health, and those in which a container
// can stall its own nftables. Their scopes are of a sandbox, by its ID, or of the host.

// Kept is what the kernel is to hold for a scope.
type Kept struct {
	// Parts have tables only.
	Parts []netstate.Part
	// Restore, if it is not nil, is called instead of writing the tables again.
	Restore func(context.Context) error
}

// InSandbox returns tables in a sandbox's namespace.
func InSandbox(sb *cnm.Sandbox, tables ...netstate.Table) Kept {
	return Kept{Parts: []netstate.Part{{Owner: sb.Owner(), Namespace: sb.NamespacePath(), Tables: tables}}}
}

// OnHost returns tables in the host's namespace.
func OnHost(tables ...netstate.Table) Kept { return Kept{Parts: []netstate.Part{{Tables: tables}}} }

type holding struct {
	Kept
	// written is false while it is not known what the kernel has instead.
	written bool
}

// holdings are by the IDs of scopes, and by their kinds.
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
	if h.of[s.ID][s.Kind] = one; len(one.Parts) == 0 {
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

// Keep makes the kernel hold what describe returns, and from then on compares and repairs that. Only the difference from the last call
// is written. Calls for one scope take turns, so the newest description is applied last; describe must start no operation.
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

// Hold is Keep for what the kernel has already. The zero Kept ends that, and changes nothing in the kernel.
func (c *Core) Hold(s Scope, k Kept) { c.kept.set(s, holding{k, true}) }

const (
	kindRestore = "deleted rules and peers"
	// comparePause is the least time between two comparisons of all that is kept, which take at most 1/compareShare of the time. It is
	// also how long a repair waits for one container.
	comparePause = 5 * time.Second
	compareShare = 200
	// compareCost is the most time that comparing one namespace counts for.
	compareCost = 2 * time.Millisecond
)

// compare returns what the kernel lacks of the scopes with an ID. Those that differ are passed to found, if it is not nil, under their
// locks. Unless it is deep, it leaves out those that are being written.
func (c *Core) compare(ctx context.Context, id string, deep bool, found func(Scope, holding, netstate.Changes) error) (all netstate.Changes, err error) {
	if id != "" && c.View().Sandbox(id) == nil {
		if !c.UnderWay(id) && c.View().Sandbox(id) == nil { // a Keep has outlasted its sandbox
			c.kept.drop(id)
		}
		return nil, nil
	}
	for _, kind := range c.kept.kinds(id) {
		s := Scope{kind, id}
		locks := []Lock{ofScope(s)}
		if id == "" { // a commit of Self replaces links first, and their peers afterwards
			locks = append(locks, ofSelf())
		}
		release, busy := c.locks.acquire(ctx, deep, locks)
		if busy != nil {
			continue
		}
		held := c.kept.get(s)
		changes, failed := c.host.Compare(ctx, held.Parts, deep)
		if all = append(all, changes...); found != nil && len(changes) > 0 {
			failed = errors.Join(failed, found(s, held, changes))
		}
		release()
		err = errors.Join(err, failed)
	}
	return all, err
}

// subject names the scopes with an ID.
func (c *Core) subject(id string) string {
	if sb := c.View().Sandbox(id); sb != nil {
		return OfSandbox(sb).Subject
	}
	return "cluster"
}

// restore writes again what the kernel lacks of the scopes with an ID.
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

// Ended reports whether a sandbox or its namespace is gone. A namespace goes first, and leaves a plain file for a moment.
func (c *Core) Ended(ctx context.Context, sandboxID string) bool {
	sb := c.View().Sandbox(sandboxID)
	if sb == nil {
		return true
	}
	alive, err := c.host.Namespaces().Alive(ctx, sb.NamespacePath())
	return !alive && err == nil
}

// RepairKept is Repair for what Keep has applied.
func (c *Core) RepairKept(ctx context.Context, r *Repair) (err error) {
	for _, id := range slices.Sorted(slices.Values(c.kept.ids())) {
		if r.Sandbox != "" && r.Sandbox != id || ctx.Err() != nil {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, comparePause)
		changes, failed := c.compare(limited, id, true, nil)
		if r.note(c.subject(id), changes); len(changes) > 0 && !r.DryRun {
			c.Queue.Wait(limited, kindRestore, id)
			failed = cmp.Or(failed, c.Queue.Err(kindRestore, id))
		}
		cancel()
		if id == "" || c.View().Sandbox(id) != nil {
			err = joinKinds([]error{err, cnm.Wrap(c.subject(id), failed)})
		}
	}
	return err
}

// pollKept has deleted tables restored until ctx is done. Notifications would take a socket in each namespace.
func (c *Core) pollKept(ctx context.Context) {
	for pause := comparePause; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		start, ids := time.Now(), c.kept.ids()
		for _, id := range ids {
			if changes, _ := c.compare(ctx, id, false, nil); len(changes) > 0 { // a repair reports what cannot be read
				c.Queue.Add(kindRestore, id)
			}
		}
		pause = pollPause(len(ids), time.Since(start))
	}
}

// pollPause returns the pause after a comparison of so many namespaces. On a busy host most of the elapsed time is spent waiting for
// the CPU, which is no reason to repair later.
func pollPause(namespaces int, elapsed time.Duration) time.Duration {
	return min(max(comparePause, compareShare*min(elapsed, time.Duration(namespaces)*compareCost)), lastPause)
}
