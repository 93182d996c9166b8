package lineage

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// roster is a store's membership, with every change that has led to it.
type roster struct {
	generation Generation
	stages     map[uint64]Stage
}

func (r roster) stage(id uint64) Stage { return r.stages[id] }

func (r roster) listed() map[uint64]Stage {
	out := maps.Clone(r.stages)
	maps.DeleteFunc(out, func(_ uint64, s Stage) bool { return s == Removed })
	return out
}

// step returns the roster after one more change. The ID is unused.
func (r roster) step(t *rapid.T, id uint64) roster {
	r.stages = maps.Clone(r.stages)
	member := rapid.SampledFrom(slices.Sorted(maps.Keys(r.listed()))).Draw(t, "member")
	switch kind := rapid.IntRange(0, 9).Draw(t, "kind"); {
	case kind == 0: // a recovery
		r.generation = Generation{Number: r.generation.Number + 1, Origin: string(rune('a' + id))}
		for other := range r.stages {
			r.stages[other] = Removed
		}
		r.stages[member] = Voter
	case kind < 4 && r.stages[member] == Learner:
		r.stages[member] = Voter
	case kind < 7 && len(r.listed()) > 1:
		r.stages[member] = Removed
	default:
		r.stages[id] = Learner
	}
	return r
}

// A host follows one branch of a tree of memberships. It must accept a store exactly if the store has a higher generation, or has every
// membership change that the host has seen. That must hold although Known forgets removed members.
func TestOnlySuccessorsAreObeyed(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		all := []roster{{stages: map[uint64]Stage{0: Voter}}}
		seen := all[0]
		known := Known{}.Learn(seen.generation, seen.listed())
		for id := range rapid.Uint64Range(1, 30).Draw(t, "changes") {
			if rapid.Bool().Draw(t, "elsewhere") {
				all = append(all, rapid.SampledFrom(all).Draw(t, "reverted to").step(t, id+1))
				continue
			}
			seen = seen.step(t, id+1)
			all, known = append(all, seen), known.Learn(seen.generation, seen.listed())
		}
		for _, r := range all {
			want := r.generation.Number > seen.generation.Number
			if r.generation == seen.generation {
				want = !slices.ContainsFunc(slices.Collect(maps.Keys(seen.stages)), func(id uint64) bool { return r.stages[id] < seen.stages[id] })
			}
			if got := known.SucceededBy(r.generation, r.stage); got != want {
				t.Fatalf("a host that has seen %v, and knows %v, obeys %v: %t", seen, known, r, got)
			}
		}
	})
}

func TestKnownDoesNotGrowWithReplacements(t *testing.T) {
	var known Known
	for id := range uint64(100) {
		known = known.Learn(Generation{}, map[uint64]Stage{1000: Voter, 1001: Voter, id: Learner})
		known = known.Learn(Generation{}, map[uint64]Stage{1000: Voter, 1001: Voter})
	}
	if want := (map[uint64]Stage{1000: Voter, 1001: Voter, 99: Removed}); !maps.Equal(known.Members, want) {
		t.Errorf("it knows %v, want %v", known.Members, want)
	}
}
