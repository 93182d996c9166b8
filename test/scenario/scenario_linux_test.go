package scenario

import (
	"flag"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/binaries"
	"github.com/docker/libnetwork/test/fixture/testhost"
	"github.com/docker/libnetwork/test/scenario/model"
)

var (
	shrinkTime = flag.Duration("shrink", 3*time.Minute, "how long to shrink a failed scenario")
	patience   = flag.Duration("patience", kerneltest.Limit, "how long a change may take to reach all hosts")
	flowCache  = flag.Bool("flowcache", false, "give every host of the seeds the setting flowcache")
	inspect    = flag.String("inspect", "", "a shell command to run on each host after a failure")
)

// fixedSeeds cover every kind of step and host: see TestFixedSeedsCoverEverything. The short form runs only the first,
// which has two hosts and fails if the gateway network has names.
var fixedSeeds = []uint64{108, 19, 165, 2}

func TestMain(m *testing.M) { kerneltest.Main(m) }

func newOptions(t *testing.T) options {
	kerneltest.RequireRoot(t)
	return options{t: t, programs: binaries.Dir(t), patience: *patience, probes: 40, spread: 4, resets: resetChecks(kerneltest.Count(int(noResets), int(onDisconnect))), totals: new(totals)}
}

// subtests starts all at once. Each then waits for its hosts, whose limit replaces that of t.Parallel.
func subtests[T any](t *testing.T, all []T, name func(T) string, run func(*testing.T, T)) {
	var group sync.WaitGroup
	for _, one := range all {
		group.Go(func() { t.Run(name(one), func(t *testing.T) { run(t, one) }) })
	}
	group.Wait()
}

func TestGenerated(t *testing.T) {
	t.Parallel()
	o, all := newOptions(t), fixedSeeds[:kerneltest.Count(1, len(fixedSeeds))]
	kerneltest.PlayStoriesAtOnce(t, len(fixedSeeds), all, func(t *testing.T, seed uint64) {
		s, o := model.Generate(seed), o
		o.serverFaults = kerneltest.Count(3, 12)
		for i := range s.Hosts {
			if *flowCache {
				s.Hosts[i].FullPath, s.Hosts[i].FlowCache = false, true
			}
		}
		if s.Hosts[0].Runtime != model.NoRuntime {
			o.programs, o.podman = binaries.Dir(t, "dnet-netavark"), kerneltest.Conda(t, "podman")
		}
		testhost.Reserve(t, len(s.Hosts))
		if f := play(t.Context(), s, o); f != nil {
			t.Errorf("seed %d, step %d:\n%s", seed, f.step, f)
			if shorter := shrink(t.Context(), s, o, f, *shrinkTime); shorter != f {
				t.Logf("fewer steps that fail:\n%s", shorter.summary())
			}
		} else if seed == fixedSeeds[0] { // another seed may have no server that a client can reach
			for _, fault := range serverFaults() {
				if o.totals.count(fault.aspect) == 0 {
					t.Errorf("nothing has checked %s", fault.aspect)
				}
			}
		}
	})
	t.Log(o.totals)
}

// totals count what scenarios have checked.
type totals struct {
	mu        sync.Mutex
	checks    map[aspect]int
	exposures []time.Duration
}

func (s *totals) checked(a aspect) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.checks == nil {
		s.checks = make(map[aspect]int)
	}
	s.checks[a]++
}

func (s *totals) count(a aspect) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.checks[a]
}

func (s *totals) exposed(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.exposures = append(s.exposures, d.Round(time.Millisecond))
}

func (s *totals) String() string {
	text := fmt.Sprint("checks: ", s.checks)
	if n := len(s.exposures); n > 0 {
		slices.Sort(s.exposures)
		text += fmt.Sprintf("\nforbidden packets passed after %d flushes: for %s (median), %s (longest)", n, s.exposures[n/2], s.exposures[n-1])
	}
	return text
}
