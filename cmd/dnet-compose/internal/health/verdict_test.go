package health

import (
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
)

// A rollback stops a container that has crashed, but not one that may be migrating data.
func TestContainerAtATimeLimitMayBeBusy(t *testing.T) {
	for states, isBusy := range map[string]bool{
		"starting":               true,
		"starting, 1s failed":    false,
		"starting, 1s unhealthy": false,
		"looping":                false,

		"-30s starting, -21s restarting, -20s starting": true, // it has outlasted its crash
	} {
		simulate(t, scenario{started: "a db: " + states, timeout: 3 * time.Second}, func(t *testing.T, s *simulation) {
			if err := s.awaitFirst(); IsOverdue(err) != isBusy || HasCrashed(err) == isBusy {
				t.Errorf("%s: overdue: %t, crashed: %t, for %v", states, IsOverdue(err), HasCrashed(err), err)
			}
		})
	}
}

// In each scenario, the first container makes the command fail.
func TestRollbackWaitsForTheOtherNewContainers(t *testing.T) {
	for started, want := range map[string]struct {
		busy    string
		seconds int
	}{
		"a worker: failed": {"[]", 0},
		"a worker: failed; a db: starting, 9s healthy":     {"[]", 9},
		"a worker: failed; a db: starting, 9s unhealthy":   {"[]", 9},
		"a worker: failed; a db: looping":                  {"[]", 1},
		"a worker: failed; a db: starting":                 {"[db]", 21},
		"a worker: failed; a db: silent":                   {"[db]", 0},
		"a worker: failed, 1s gone; a db: starting":        {"[db]", 21},
		"a worker: starting, 25s healthy":                  {"[]", 25},
		"a cache: failed; a web: starting, 9s healthy":     {"[]", 9},
		"a db: failed; a web: starting, 9s healthy":        {"[web]", 0}, // it cannot get ready before db is back
		"a worker: failed; a db: looping; a web: starting": {"[web]", 1},
	} {
		t.Run(started, func(t *testing.T) {
			simulate(t, scenario{started: started, timeout: 20 * time.Second}, func(t *testing.T, s *simulation) {
				if s.awaitFirst() == nil {
					t.Fatal("the first container is ready")
				}

				busy := s.watcher.AwaitVerdicts(s.ctx, s.watcher.project.All())
				projecttest.Prints(t, "the busy services", busy, want.busy)
				s.checkEnd(nil, "", want.seconds)
			})
		})
	}
}

func TestRemovedContainerIsNotBusy(t *testing.T) {
	simulate(t, scenario{started: "a worker: failed; b db: gone"}, func(t *testing.T, s *simulation) {
		s.checkEnd(s.awaitFirst(), "has exited", 0)
		s.watcher.fleet.FindHost("b").Containers = nil

		projecttest.Prints(t, "the busy services", s.watcher.AwaitVerdicts(s.ctx, []string{"db", "worker"}), "[]")
	})
}

func TestFailedOptionalDependencySparesOnlyWhatWorks(t *testing.T) {
	for started, want := range map[string]string{
		"a cache: failed; a web: healthy":                                   "[web]",
		"a cache: starting; a web: healthy":                                 "[web]",
		"a cache: failed; a web: healthy; b web: unhealthy":                 "[]",
		"a cache: failed; a web: running, 1s failed":                        "[]",
		"a cache: failed; a web: -9s starting, -8s restarting, -7s healthy": "[]",
		"a db: failed; a web: healthy":                                      "[]",
	} {
		simulate(t, scenario{started: started, timeout: 3 * time.Second}, func(t *testing.T, s *simulation) {
			services := []string{"cache", "web"}

			failure := s.awaitFirst()
			s.watcher.AwaitVerdicts(s.ctx, []string{"web"})

			projecttest.Prints(t, started+": the unaffected services", s.watcher.ListUnaffected(failure, services), want)
		})
	}
}
