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

// wanted is the firewall's desired state. It starts as the rules that this process first read from the kernel, and
// follows every change applied since. The firewall is restored from this state rather than from the store's records,
// which running operations may be about to change.
type wanted struct {
	// mu is held during each change to the firewall, so that the kernel's rules and the intents map change together.
	// While holding mu, a goroutine blocks only on the firewall backend (nftables or iptables).
	mu sync.Mutex
	// The "read" flag is true once the intents map has been initialised from the kernel's firewall rules.
	read bool
	// intents maps each desired firewall rule to a sequence number, which records the order in which the rules were
	// added. Rules are restored in the same order, because the order of rules in a chain can affect the verdict.
	intents map[owned]int
	// count is the highest sequence number assigned to a rule in the intents map.
	count int
}

// owned is a firewall rule (an intent) and the network or endpoint that it belongs to.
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

// parts returns the desired firewall rules, grouped by the network or endpoint that they belong to.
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

// change adds and removes firewall rules in the kernel. On success, it makes the same changes to the desired state.
func (w *wanted) change(ctx context.Context, filter filter, changes netstate.Changes) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := filter.Apply(ctx, changes); err != nil {
		return err
	}
	for _, c := range changes {
		o := owned{c.Owner, c.Object.(netstate.Intent)}
		if c.Verb == netstate.Add {
			w.add(o)
		} else {
			delete(w.intents, o)
		}
	}
	return nil
}

// observe reads the firewall rules from the kernel. The first successful call also initialises the desired state from
// those rules, and blocks firewall changes meanwhile. Later calls do not block changes.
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

// restore makes the kernel's firewall rules match the desired state, and returns the changes that it applied. Rules of
// an unknown network or endpoint are left alone, since this process did not add them.
func (w *wanted) restore(ctx context.Context, filter filter) (netstate.Changes, error) {
	// First read the kernel's rules without holding w.mu. Usually no rule is missing, and concurrent firewall changes
	// should not have to wait for this read.
	observed, err := filter.Observe(ctx)
	if err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.missing(observed)) == 0 {
		return nil, nil
	}
	observed, err = filter.Observe(ctx)
	if err != nil {
		return nil, err
	}
	changes := w.missing(observed)
	if len(changes) == 0 {
		return nil, nil
	}
	return changes, filter.Apply(ctx, changes)
}

// missing returns the changes that turn the observed firewall rules into the desired ones.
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

// Restore implements Firewall. It puts back the rules that another program has removed or changed, in all of our tables
// and in Docker's chains.
func (f *firewall) Restore(ctx context.Context) (int, error) {
	const op = "restore firewall"
	filter, err := f.use(ctx)
	if err != nil {
		return 0, cnm.Wrap(op, err)
	}
	isolated, isolationErr := f.restoreIsolation(ctx)
	changes, err := f.wanted.restore(ctx, filter) // restore the filter rules first, because containers are unprotected without them
	if err != nil {
		return 0, cnm.Wrap(op, err)
	}
	copiesErr := f.wanted.keepCopies(ctx, filter)
	f.connections.follow(changes)
	transitErr := f.syncTransit(ctx, false)
	guards, guardErr := f.restoreFloating()
	made, err := f.restoreIngress(ctx)
	if g, is := filter.(guarded); is {
		err = cmp.Or(g.keepLead(ctx), err)
	}
	err = cmp.Or(copiesErr, isolationErr, transitErr, guardErr, f.syncDocker(ctx), err)
	if len(changes) > 0 {
		err = cmp.Or(f.zone.follow(ctx, changes), err)
	}
	return made + guards + isolated + len(changes), cnm.Wrap(op, err)
}
