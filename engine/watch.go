package engine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/feature/event"
)

// watcher puts back what other programs take away.
type watcher struct{ *Engine }

// restoreAgain is how long to wait before another look at the packet filter, when the last one failed.
const restoreAgain = 200 * time.Millisecond

// watchFilter puts back what others change of ours in the packet filter, until the engine is closed.
func (e watcher) watchFilter() {
	disturbed := make(chan struct{}, 1)
	notify := func() {
		select {
		case disturbed <- struct{}{}:
		default: // once is enough
		}
	}
	err := e.host.Firewall().Watch(e.background.ctx, notify)
	if errors.Is(err, cnm.Unsupported) {
		return // there is nothing to disturb
	}
	if err != nil {
		e.log.Error("cannot watch the firewall; changes by other programs stay until Repair", "error", err)
		return
	}
	notify() // of what may have changed before
	e.background.run(func(ctx context.Context) {
		for {
			select {
			case <-ctx.Done():
				return
			case <-disturbed:
			}
			for !e.restoreFilter(ctx) {
				select {
				case <-ctx.Done():
					return
				case <-time.After(restoreAgain):
				}
			}
		}
	})
}

// restoreFilter puts back what others changed of ours in the packet filter, and reports whether it
// could. It takes no lock of an operation: what a container does can prolong those, and until the
// filter is back all containers are open.
func (e watcher) restoreFilter(ctx context.Context) bool {
	changes, err := e.host.Firewall().Restore(ctx)
	if changes > 0 {
		e.log.Warn("another program changed the firewall; restored", "changes", changes)
	}
	switch {
	case err == nil:
		e.filterError.Store(nil)
	case ctx.Err() == nil:
		e.filterError.Store(&err)
		e.log.Error("restore the firewall", "error", err)
	}
	if changes > 0 && err == nil {
		e.outbound.Restore()
		e.repaired.Add(1)
		e.events.Add(event.Event{Type: event.Controller, Action: event.Repair,
			Detail: fmt.Sprintf("the firewall, which another program had changed: %d changes", changes)})
	}
	return err == nil
}

const (
	// lossSettle is how long a loss waits: the operation that takes a link away itself is done by then.
	lossSettle = 10 * time.Millisecond
	// firstPause and lastPause are how long something is left as it is that was lost again right after
	// it was restored: longer each time, since a container can take its own link down for ever.
	firstPause = time.Second
	lastPause  = time.Minute
)

// losses are owners that have lost something on the host.
type losses struct {
	mu     sync.Mutex // guards owners
	owners map[string]bool
	// wake has room for one.
	wake chan struct{}
}

func (l *losses) add(owners []string) {
	l.mu.Lock()
	for _, owner := range owners {
		l.owners[owner] = true
	}
	l.mu.Unlock()
	select {
	case l.wake <- struct{}{}:
	default: // it is awake
	}
}

func (l *losses) take() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := slices.Sorted(maps.Keys(l.owners))
	clear(l.owners)
	return out
}

// watchLinks puts back links, addresses and routes of ours that others take from the host, until the
// engine is closed.
func (e watcher) watchLinks() {
	lost := &losses{owners: make(map[string]bool), wake: make(chan struct{}, 1)}
	if err := e.host.Watch(e.background.ctx, lost.add); err != nil {
		e.log.Error("cannot watch links and addresses; changes by other programs stay until Repair", "error", err)
		return
	}
	e.background.run(func(ctx context.Context) {
		pauses := make(map[string]*pause) // by owner
		for {
			select {
			case <-ctx.Done():
				return
			case <-lost.wake:
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(lossSettle):
			}
			for _, owner := range lost.take() {
				if wait := pauses[owner].left(); wait > 0 {
					time.AfterFunc(wait, func() { lost.add([]string{owner}) }) // harmless when the engine is closed
					continue
				}
				restored, err := e.restoreOwner(ctx, owner)
				if errors.Is(err, cnm.Conflict) {
					lost.add([]string{owner})
				} else if err != nil && ctx.Err() == nil {
					e.log.Error("restore what other programs changed on the host", "owner", owner, "error", err)
				}
				if restored {
					pauses[owner] = pauses[owner].next()
				} else if pauses[owner].left() == 0 {
					delete(pauses, owner)
				}
			}
		}
	})
}

// pause is how long something is left as it is.
type pause struct {
	until  time.Time
	length time.Duration
}

func (p *pause) left() time.Duration {
	if p == nil {
		return 0
	}
	return max(0, time.Until(p.until))
}

// next returns the pause after another loss. The first one is none.
func (p *pause) next() *pause {
	if p == nil || time.Since(p.until) > lastPause {
		return &pause{until: time.Now()}
	}
	length := min(max(2*p.length, firstPause), lastPause)
	return &pause{time.Now().Add(length), length}
}

// restoreOwner makes true again what the records say of an owner, and reports whether something
// differed. An empty owner stands for all networks: whose an address was is not known.
func (e watcher) restoreOwner(ctx context.Context, owner string) (restored bool, err error) {
	v := e.View()
	var networks []*cnm.Network
	var sandboxes []*cnm.Sandbox
	if ep := v.Endpoint(core.OwnerID("endpoint", owner)); ep != nil {
		if sb := v.Sandbox(ep.SandboxID); sb != nil {
			sandboxes = append(sandboxes, sb)
		}
	} else if n := v.Network(core.OwnerID("network", owner)); n != nil {
		networks = append(networks, n)
		// Ports of a bridge that was deleted are ports of none.
		for _, ep := range v.EndpointsOf(n.ID) {
			if sb := v.Sandbox(ep.SandboxID); sb != nil && !slices.Contains(sandboxes, sb) {
				sandboxes = append(sandboxes, sb)
			}
		}
	} else if owner == "" || core.OwnerID("parent", owner) != "" {
		networks = v.Networks()
	}
	if len(networks)+len(sandboxes) == 0 {
		return false, nil
	}
	// The tunnels and their MTU change in the records first. The difference until then is our own.
	if !e.changingTunnels.TryLock() {
		return false, cnm.E("", cnm.Conflict, errors.New("the tunnels are being changed"))
	}
	defer e.changingTunnels.Unlock()
	r := &core.Repair{Try: true}
	err = e.core.RepairSome(ctx, r, networks, sandboxes)
	if len(r.Differences) == 0 {
		return false, err
	}
	e.repaired.Add(1)
	for _, d := range r.Differences {
		e.log.Warn("another program changed links managed by dnet; restored", "subject", d.Subject, "changes", d.Changes)
		e.events.Add(Event{Type: event.Controller, Action: event.Repair, Detail: d.Subject + ": " + fmt.Sprint(len(d.Changes)) + " differences"})
	}
	return true, err
}
