package kernel

import (
	"context"
	"slices"

	"github.com/docker/libnetwork/internal/netstate"
)

// This file maintains the nftables copies of the iptables backend's forward rules; see [netstate.Intent.Copy]. The copies
// follow their originals, and no caller of the firewall sees them.

// copiesOf returns the changes that make the copies follow the given changes to their originals.
func copiesOf(changes netstate.Changes) (copies netstate.Changes) {
	for _, c := range changes {
		if i, _ := c.Object.(netstate.Intent); i.NeedsCopy() {
			i.Copy = true
			c.Object = i
			copies = append(copies, c)
		}
	}
	return copies
}

// mendCopies returns the changes that give each rule among the parts its copy, and remove the copies without an original.
func mendCopies(parts []netstate.Part) (changes netstate.Changes) {
	have, want := make(map[owned]bool), make(map[owned]bool)
	for _, p := range parts {
		for _, i := range p.Intents {
			switch {
			case i.Copy:
				have[owned{p.Owner, i}] = true
			case i.NeedsCopy():
				i.Copy = true
				want[owned{p.Owner, i}] = true
			}
		}
	}

	for o := range have {
		if !want[o] {
			changes = append(changes, netstate.Change{Verb: netstate.Remove, Owner: o.owner, Object: o.intent})
		}
	}
	for o := range want {
		if !have[o] {
			changes = append(changes, netstate.Change{Verb: netstate.Add, Owner: o.owner, Object: o.intent})
		}
	}
	return changes
}

// withoutCopies removes the copies from the parts, and the parts that hold nothing else.
func withoutCopies(parts []netstate.Part) []netstate.Part {
	for i := range parts {
		parts[i].Intents = slices.DeleteFunc(parts[i].Intents, func(i netstate.Intent) bool { return i.Copy })
	}
	return slices.DeleteFunc(parts, func(p netstate.Part) bool { return len(p.Intents) == 0 })
}

// keepCopies mends the copies, if the last read of the rules has found that they differ from their originals. That is so after
// another program has deleted them, and after an upgrade. The copy of a desired rule stays even if iptables has lost the rule.
func (w *wanted) keepCopies(ctx context.Context, used filter) error {
	g, is := used.(guarded)
	if !is || g.guard == nil || !g.copiesDue.Load() {
		return nil
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	parts, err := g.observeWithCopies(ctx)
	if err != nil {
		return err
	}
	if changes := mendCopies(append(parts, w.parts()...)); len(changes) > 0 {
		if err := g.guard.Apply(ctx, changes); err != nil {
			return err
		}
	}

	g.copiesDue.Store(false)
	return nil
}
