package simulation

import (
	"flag"
	"fmt"
	"maps"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/util/faketime"
	"github.com/docker/libnetwork/test/rig"
)

// fixedSeeds returns the seeds of `make test`. Together they have every kind of event.
func fixedSeeds() []uint64 {
	return []uint64{
		409, 23, 88, 93, 122, 185, 384, 468, 1862, 1961, 4681, 4908, 5928, 6471, 6865, 7940, 8179, 9282, 9286, 10929, 10968, // ten hosts, and seeds that have found something
		13022, 13726, 14018, 14504, 15231, 16401, 17315, 9460831,
		1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 25, 26, 27, 28, 30, 31, 32, 33, 34, 36, 37, 38, 39, 41, 43,
		44, 45, 46, 48, 49, 50, 51, 52, 53, 54, 55, 56, 57, 58, 59,
	}
}

var shrinkFlag = flag.Bool("shrink", false, "reduce a failing seed to the events that it needs")

// statistics counts what has happened in all seeds.
type statistics struct {
	mu     sync.Mutex // guards counts
	counts map[string]int
}

func newStatistics() *statistics { return &statistics{counts: make(map[string]int)} }

func (s *statistics) add(what string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts[what]++
}

func (s *statistics) String() (text string) {
	for _, what := range slices.Sorted(maps.Keys(s.counts)) {
		text += fmt.Sprintf("\n%8d %s", s.counts[what], what)
	}
	return text
}

func TestSeeds(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(1000)) // the live heap is a few megabytes
	start, stats, seeds := time.Now(), newStatistics(), fixedSeeds()
	if faketime.RaceDetector {
		seeds = seeds[:len(seeds)/4]
	}

	var ran atomic.Uint64
	kerneltest.PlayStoriesAtOnce(t, runtime.GOMAXPROCS(0), seeds, func(t *testing.T, seed uint64) {
		ran.Add(1)
		testSeed(t, seed, stats)
	})

	t.Logf("%d seeds in %s; events that took effect:%s", ran.Load(), time.Since(start).Round(time.Second), stats)
	judged, all := stats.counts[judgedStarts], stats.counts[allStarts]
	t.Logf("judged the outcome of %d of %d starts (%d %%)", judged, all, 100*judged/max(all, 1))
	if ran.Load() >= uint64(len(fixedSeeds())) && 2*judged < all { // the share of a few seeds says little
		t.Error("more than half of the starts are excused, whatever their outcome")
	}
	if ran.Load() >= uint64(len(fixedSeeds())) && stats.counts[earlyReturns] == 0 {
		t.Error("no address has returned before all hosts had acknowledged its release")
	}
}

func TestFixedListHasEveryEvent(t *testing.T) {
	seen, distant, largest := make(map[kind]bool), false, 0
	for _, seed := range fixedSeeds() {
		h := generate(seed)
		distant, largest = distant || len(h.distances) > 0, max(largest, h.hosts)
		for _, e := range h.events {
			seen[e.kind] = true
		}
	}
	for _, k := range append(faultKinds(), restore, createService, deleteService, deletePolicy, deleteNetwork, createFloating, deleteFloating, fillDisk, freeDisk, leaveCluster) {
		if !seen[k] {
			t.Errorf("no seed has the event %q", k)
		}
	}
	if !distant || largest < 10 {
		t.Errorf("a distant host: %t; the largest cluster has %d hosts, want 10", distant, largest)
	}
}

// hangTime is the real time after which a seed counts as hung.
const hangTime = 5 * time.Minute

// play runs a history, and returns its trace if it fails.
func play(t *testing.T, h history, stats *statistics) (trace string, err error) {
	watchdog := time.AfterFunc(hangTime, func() {
		debug.SetTraceback("all")
		panic(t.Name() + " hangs: look for a goroutine that waits for a sync.Mutex")
	})
	defer watchdog.Stop()
	rig.Run(t, 0, func(c *rig.Cluster) {
		if err = run(c, h, stats); err != nil {
			trace, _, _ = strings.Cut(c.Trace(), "FAILURE")
		}
	})
	return trace, err
}

func testSeed(t *testing.T, seed uint64, stats *statistics) {
	h := generate(seed)
	t.Logf("%d hosts, %d events", h.hosts, len(h.events))
	trace, err := play(t, h, stats)
	if err != nil && *shrinkFlag {
		for size := len(h.events) / 4; size > 0; size /= 2 {
			for end := len(h.events); end > 0; end -= size {
				shorter := h
				shorter.events = slices.Delete(slices.Clone(h.events), max(end-size, 0), end)
				if shorterTrace, shorterErr := play(t, shorter, newStatistics()); shorterErr != nil {
					h, trace, err = shorter, shorterTrace, shorterErr
				}
			}
		}
	}
	if err != nil {
		t.Errorf("seed %d, %d hosts: %v\nrerun: LIBNETWORK_SEEDS=%[1]d go test ./test/simulation -run Seeds -count 20\ntrace:\n%[4]s", seed, h.hosts, err, trace)
	}
}
