package kernel

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// wanted is what the packet filter shall hold: what it held when it was read first, and each
// change since. With it the filter can be restored without the records, which operations
// under way are about to change.
type wanted struct {
	// mu is held while the filter is changed, so that the two never differ for others. It
	// waits for nothing but the kernel's packet filter.
	mu sync.Mutex
	// read says that the filter has been read.
	read bool
	// intents have the number by which they came, the last of which is count: where rules
	// are tried one after the other, they come back in that order.
	intents map[owned]int
	count   int
}

// owned is an intent with its owner.
type owned struct {
	owner  string
	intent netstate.Intent
}

func (w *wanted) add(o owned) {
	if w.intents == nil {
		w.intents = make(map[owned]int)
	}
	if _, known := w.intents[o]; !known {
		w.count++
		w.intents[o] = w.count
	}
}

// parts returns the intents, a part for each owner.
func (w *wanted) parts() []netstate.Part {
	inOrder := slices.SortedFunc(maps.Keys(w.intents), func(a, b owned) int { return cmp.Compare(w.intents[a], w.intents[b]) })
	var parts []netstate.Part
	index := make(map[string]int)
	for _, o := range inOrder {
		i, known := index[o.owner]
		if !known {
			i = len(parts)
			index[o.owner] = i
			parts = append(parts, netstate.Part{Owner: o.owner})
		}
		parts[i].Intents = append(parts[i].Intents, o.intent)
	}
	return parts
}

// change makes changes in the back end, and notes them.
func (w *wanted) change(ctx context.Context, filter filter, changes netstate.Changes) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := filter.Apply(ctx, changes); err != nil {
		return err
	}
	for _, c := range changes {
		if o := (owned{c.Owner, c.Object.(netstate.Intent)}); c.Verb == netstate.Add {
			w.add(o)
		} else {
			delete(w.intents, o)
		}
	}
	return nil
}

// observe reads the back end. Changes need not wait for it, but for the first time.
func (w *wanted) observe(ctx context.Context, filter filter) ([]netstate.Part, error) {
	w.mu.Lock()
	if w.read {
		w.mu.Unlock()
		return filter.Observe(ctx)
	}
	defer w.mu.Unlock()
	parts, err := filter.Observe(ctx)
	if err != nil {
		return parts, err
	}
	w.read = true
	for _, p := range parts {
		for _, i := range p.Intents {
			w.add(owned{p.Owner, i})
		}
	}
	return parts, nil
}

// restore makes the back end match the wanted state, and returns what it changed. Rules with
// the mark of an unknown owner stay: this host has not added them.
func (w *wanted) restore(ctx context.Context, filter filter) (netstate.Changes, error) {
	// Mostly there is nothing to do, and changes that come meanwhile need not wait to hear that.
	if observed, err := filter.Observe(ctx); err != nil {
		return nil, err
	} else if w.mu.Lock(); len(w.missing(observed)) == 0 {
		w.mu.Unlock()
		return nil, nil
	}
	defer w.mu.Unlock()
	observed, err := filter.Observe(ctx)
	if err != nil {
		return nil, err
	}
	changes := w.missing(observed)
	if len(changes) == 0 {
		return nil, nil
	}
	return changes, filter.Apply(ctx, changes)
}

// missing returns the changes from what was observed to what there shall be.
func (w *wanted) missing(observed []netstate.Part) netstate.Changes {
	all := w.parts()
	owners := make(map[string]bool, len(all))
	for _, p := range all {
		owners[p.Owner] = true
	}
	var held []netstate.Part
	for _, p := range observed {
		if owners[p.Owner] {
			held = append(held, p)
		}
	}
	return netstate.Diff(held, all)
}

// Restore implements Firewall.
func (f *firewall) Restore(ctx context.Context) (int, error) {
	const op = "restore firewall"
	filter, err := f.use(ctx)
	if err != nil {
		return 0, cnm.Wrap(op, err)
	}
	changes, err := f.wanted.restore(ctx, filter) // first, since containers are unfiltered until then
	if err != nil {
		return 0, cnm.Wrap(op, err)
	}
	f.connections.follow(changes)
	transitErr := f.syncTransit(ctx, false)
	guards, guardErr := f.restoreFloating()
	made, err := f.restoreIngress(ctx)
	if g, is := filter.(guarded); is {
		err = cmp.Or(g.keepLead(ctx), err)
	}
	err = cmp.Or(transitErr, guardErr, f.syncDocker(ctx), err)
	if len(changes) > 0 {
		err = cmp.Or(f.zone.follow(ctx, changes), err)
	}
	return made + guards + len(changes), cnm.Wrap(op, err)
}
