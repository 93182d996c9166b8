package kerneltest

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// SeedsVariable names the environment variable that replaces the fixed seeds of all generated tests. `make search` sets it.
// Its value has the form that [ParseSeeds] reads.
const SeedsVariable = "LIBNETWORK_SEEDS"

// maxSeeds limits a list of seeds, so that a mistyped range cannot fill the memory.
const maxSeeds = 100_000

// ParseSeeds reads a list of positive numbers and ranges, such as "3,7,20-29".
func ParseSeeds(list string) (seeds []uint64, _ error) {
	for item := range strings.SplitSeq(list, ",") {
		from, to, isRange := strings.Cut(item, "-")
		if !isRange {
			to = from
		}

		first, firstErr := strconv.ParseUint(from, 10, 32)
		last, lastErr := strconv.ParseUint(to, 10, 32)
		if firstErr != nil || lastErr != nil || first == 0 || last < first {
			return nil, fmt.Errorf("seeds %q: want numbers and ranges between 1 and 4294967295, such as 3,7,20-29", list)
		}
		if uint64(len(seeds))+last-first >= maxSeeds {
			return nil, fmt.Errorf("seeds %q: want at most %d", list, maxSeeds)
		}

		for seed := first; seed <= last; seed++ {
			seeds = append(seeds, seed)
		}
	}

	return removeRepeats(seeds), nil
}

func removeRepeats(seeds []uint64) []uint64 {
	seen := make(map[uint64]bool)

	return slices.DeleteFunc(slices.Clone(seeds), func(seed uint64) bool {
		isRepeat := seen[seed]
		seen[seed] = true
		return isRepeat
	})
}

// chooseSeeds returns the seeds in [SeedsVariable], or the fixed ones if it is not set.
func chooseSeeds(t testing.TB, fixed []uint64) []uint64 {
	t.Helper()

	list := os.Getenv(SeedsVariable)
	if list == "" {
		return removeRepeats(fixed)
	}

	seeds, err := ParseSeeds(list)
	if err != nil {
		t.Fatalf("%s: %v", SeedsVariable, err)
	}
	return seeds
}

// Seed returns and logs the seed of a test that draws one random input. It is 1, unless [SeedsVariable] names another.
func Seed(t testing.TB) uint64 {
	t.Helper()

	seeds := chooseSeeds(t, []uint64{1})
	if len(seeds) > 1 {
		t.Fatalf("%s: this test takes only one seed", SeedsVariable)
	}

	t.Logf("seed %d", seeds[0])
	return seeds[0]
}

// FirstSeeds returns the seeds from 1 to count.
func FirstSeeds(count int) (seeds []uint64) {
	for seed := range count {
		seeds = append(seeds, uint64(seed)+1) //nolint:gosec // it is not negative
	}
	return seeds
}

// PlayStories calls play in a subtest for each fixed seed, or for each seed in [SeedsVariable] if that is set. A subtest's
// name is its seed. The test fails if -run selects none of them.
func PlayStories(t *testing.T, fixed []uint64, play func(t *testing.T, seed uint64)) {
	t.Helper()
	PlayStoriesAtOnce(t, 1, fixed, play)
}

// PlayStoriesAtOnce is [PlayStories] with up to limit stories at a time.
func PlayStoriesAtOnce(t *testing.T, limit int, fixed []uint64, play func(t *testing.T, seed uint64)) {
	t.Helper()

	var hasPlayed atomic.Bool
	var group sync.WaitGroup
	slots := make(chan struct{}, limit)

	for _, seed := range chooseSeeds(t, fixed) {
		slots <- struct{}{}
		group.Go(func() {
			defer func() { <-slots }()

			t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
				hasPlayed.Store(true)
				play(t, seed)
			})
		})
	}
	group.Wait()

	if !hasPlayed.Load() && !t.Failed() {
		t.Fatalf("the command selects no story; to play a seed that the test does not list, set %s to it", SeedsVariable)
	}
}
