package immutable

import (
	"maps"
	"math/rand/v2"
	"testing"
)

// Every version keeps its contents, and Diff agrees with built-in maps, while the trie grows and shrinks.
func TestVersionsMatchBuiltinMaps(t *testing.T) {
	type version struct {
		Map[int, int]
		model map[int]int
	}
	random, versions := rand.New(rand.NewPCG(1, 2)), []version{{model: map[int]int{}}}
	for step := range 400 {
		next := versions[step]
		next.model = maps.Clone(next.model)
		for range random.IntN(20) {
			key, value := random.IntN(500), 1+random.IntN(3)
			if random.IntN(300) > step {
				next.Map, next.model[key] = next.With(key, value), value
			} else {
				next.Map = next.Without(key)
				delete(next.model, key)
			}
		}
		versions = append(versions, next)
	}
	for i, is := range versions {
		if got := maps.Collect(is.All()); !maps.Equal(got, is.model) || is.Len() != len(is.model) {
			t.Fatalf("version %d has %d keys: %v, want %v", i, is.Len(), got, is.model)
		}
		was, want := versions[random.IntN(len(versions))], make(map[int]Difference[int])
		for key := range 500 {
			if is.Get(key) != is.model[key] {
				t.Fatalf("version %d has %d at key %d, want %d", i, is.Get(key), key, is.model[key])
			}
			if was.model[key] != is.model[key] {
				want[key] = Difference[int]{was.model[key], is.model[key]}
			}
		}
		if got := maps.Collect(Diff(was.Map, is.Map)); !maps.Equal(got, want) {
			t.Fatalf("version %d differs by %v, want %v", i, got, want)
		}
	}
}

func TestUpdateCopiesOnePath(t *testing.T) {
	allocations := func(size int) float64 {
		var m Map[int, int]
		for key := range size {
			m = m.With(key, 1)
		}
		return testing.AllocsPerRun(10, func() { m = m.With(0, 2) })
	}
	if few, many := allocations(100), allocations(10_000); many > few+6 {
		t.Errorf("an update allocates %v times among 10,000 keys, and %v times among 100", many, few)
	}
}
