package health

import (
	"testing"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/internal/util/faketime"
)

// waitCase is a scenario, and the error and the second at which a wait in it ends.
type waitCase struct {
	scenario
	wantError string
	seconds   int
}

func checkWaits(t *testing.T, cases map[string]waitCase, wait func(*simulation) error) {
	t.Helper()

	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			simulate(t, test.scenario, func(_ *testing.T, s *simulation) { s.checkEnd(wait(s), test.wantError, test.seconds) })
		})
	}
}

func TestWhenANewContainerIsReady(t *testing.T) {
	const server, backend = "a web: listening", "a api: listening"

	checkWaits(t, map[string]waitCase{
		"healthy":         {scenario{started: "a web: starting, 3s healthy"}, "", 3},
		"unhealthy":       {scenario{started: "a web: starting, 3s unhealthy"}, "is unhealthy", 3},
		"no health check": {scenario{started: "a web: running"}, "", 2},
		"completes":       {scenario{started: "a web: running, 1s completed"}, "", 1},
		"exits":           {scenario{started: "a web: running, 1s failed"}, "has exited with code 1", 1},

		"within the timeout": {scenario{started: "a web: starting, 10s healthy", timeout: 10 * time.Second}, "", 10},
		"past the timeout":   {scenario{started: "a web: starting", timeout: 10 * time.Second}, "health check after 10s", 11},

		"server listens at once": {scenario{old: server, started: "a web: listening"}, "", 2},
		"server listens late":    {scenario{old: server, started: "a web: running, 9s listening"}, "", 9},
		"server never listens":   {scenario{old: server, started: "a web: running"}, "does not listen", 60},
		"server completes":       {scenario{old: server, started: "a web: running, 1s completed"}, "has exited with code 0", 1},
		"server, hidden ports":   {scenario{old: server, started: "a web: running", hidesPorts: true}, "", 2},

		"rollback of a server": {scenario{old: server, started: "a web: listening", kind: plan.Restore}, "", 0},
		"rollback of a worker": {scenario{started: "a web: running", kind: plan.Restore}, "", 2},

		"backend joins late":                  {scenario{started: "a api: unlisted, 4s healthy"}, "", 4},
		"backend never joins":                 {scenario{started: "a api: unlisted"}, "is no backend", 60},
		"backend listens, hidden ports":       {scenario{old: backend, started: "a api: listening", hidesPorts: true}, "", 2},
		"backend never listens, hidden ports": {scenario{old: backend, started: "a api: running", hidesPorts: true}, "does not listen", 60},
		"backend without the daemon":          {scenario{started: "a api: healthy", isDaemonDown: true}, "the daemon is down", 0},
		"no backend, without the daemon":      {scenario{started: "a web: healthy", isDaemonDown: true}, "", 0},

		"healthy after a crash":            {scenario{started: "a web: starting, 1s restarting, 2s healthy"}, "", 7},
		"running after a crash":            {scenario{started: "a web: running, 1s restarting, 2s running"}, "", 12},
		"crash before the first look":      {scenario{started: "a web: -20s running, -1s restarting, 0s running"}, "", 10},
		"twice as long as its longest run": {scenario{old: server, started: "a web: running, 8s restarting, 8s listening"}, "", 24},
	}, (*simulation).awaitFirst)
}

func TestCrashLoopGetsAMinuteOnlyIfItMayBeWaiting(t *testing.T) {
	const serving, looping = "a web: healthy; a worker: healthy; a db: healthy; a cache: healthy", "keeps restarting"

	checkWaits(t, map[string]waitCase{
		"first container": {scenario{started: "a web: looping"}, looping, 61},
		"successor":       {scenario{old: serving, started: "a web: looping"}, looping, 3},
		"two replicas":    {scenario{old: serving, started: "a web: looping; b web: starting"}, looping, 3},
		"with a timeout":  {scenario{old: serving, started: "a web: looping", timeout: 20 * time.Second}, "after 20s", 21},

		"third crash": {scenario{old: serving, started: "a web: -3s restarting, -2s restarting, -1s restarting, 0s healthy"}, looping, 0},

		"dependency starts":              {scenario{old: serving, started: "a web: looping; a db: starting, 10s healthy"}, looping, 13},
		"dependency crashes":             {scenario{old: serving, started: "a web: looping; a db: looping"}, looping, 61},
		"dependency has no health check": {scenario{old: serving, started: "a web: looping; a db: running"}, looping, 61},

		"other service starts":         {scenario{old: serving, started: "a worker: looping; a db: starting, 10s healthy"}, looping, 13},
		"other service crashes":        {scenario{old: serving, started: "a worker: looping; a db: looping"}, looping, 4},
		"other service has served":     {scenario{old: serving, started: "a worker: looping; a db: running"}, looping, 5},
		"other service is a first one": {scenario{old: serving, started: "a worker: looping; a db2: running"}, looping, 61},
	}, (*simulation).awaitFirst)
}

func TestOldContainerIsAwaitedOnlyIfItHasJustStarted(t *testing.T) {
	checkWaits(t, map[string]waitCase{
		"about to join":       {scenario{old: "a api: -1s unlisted, 3s healthy"}, "", 3},
		"has long not joined": {scenario{old: "a api: unlisted"}, "", 0},
		"restarting":          {scenario{old: "a api: -1s restarting"}, "", 0},
	}, func(s *simulation) error {
		s.watcher.Watch(s.containers[0])

		return s.awaitAll()
	})
}

func TestOldContainerFailsOnlyIfItMustRecover(t *testing.T) {
	checkWaits(t, map[string]waitCase{
		"healthy":             {scenario{old: "a api: healthy"}, "", 0},
		"unhealthy":           {scenario{old: "a api: unhealthy"}, "is unhealthy", 0},
		"has long not joined": {scenario{old: "a api: unlisted"}, "is no backend", 60},
		"restarting":          {scenario{old: "a api: -1s restarting"}, "keeps restarting", 60},
	}, func(s *simulation) error {
		s.watcher.Watch(s.containers[0])
		s.mustAwaitAll()

		return s.watcher.AwaitRecovery(s.ctx, func(string) bool { return true })
	})
}

func TestRecheckFindsALaterFailure(t *testing.T) {
	const first = "a db: healthy; a web: healthy, "

	checkWaits(t, map[string]waitCase{
		"still healthy":       {scenario{started: first + "1s healthy"}, "", 2},
		"removed":             {scenario{started: first + "1s gone"}, "", 2},
		"unhealthy":           {scenario{started: first + "1s unhealthy"}, "is unhealthy", 2},
		"restarting":          {scenario{started: first + "1s restarting"}, "has restarted", 2},
		"healthy again":       {scenario{started: first + "1s restarting, 1s healthy"}, "has restarted", 2},
		"cannot be inspected": {scenario{started: first + "1s silent"}, "Internal Server Error", 2},
	}, func(s *simulation) error {
		s.mustAwaitAll()
		time.Sleep(2 * time.Second)
		faketime.Wait()

		return s.watcher.Recheck(s.ctx)
	})
}

// The record takes the running services for versions that have worked, to which a rollback may return.
func TestServiceWithAFailingReplicaHasNotWorked(t *testing.T) {
	sc := scenario{old: "b web: unhealthy", started: "a web: healthy; a worker: healthy; a db: completed"}

	simulate(t, sc, func(t *testing.T, s *simulation) {
		s.watcher.Watch(s.containers[0])
		s.mustAwaitAll()

		running, completed := s.watcher.ListReady()
		projecttest.Prints(t, "the running services", running, "[worker]")
		projecttest.Prints(t, "the completed services", completed, "[db]")
	})
}

func awaitHealthy(s *simulation, service string, isRequired bool) error {
	return s.watcher.AwaitDependencies(s.ctx, []plan.Dependency{{
		Dependent: "web", Service: service, Hosts: []string{"a", "b"}, Condition: types.ServiceConditionHealthy, Required: isRequired,
	}})
}

func TestDependencyMustBeHealthyOnAllItsHosts(t *testing.T) {
	checkWaits(t, map[string]waitCase{
		"healthy":             {scenario{old: "a db: healthy; b db: starting, 4s healthy"}, "", 4},
		"unhealthy":           {scenario{old: "a db: healthy; b db: starting, 4s unhealthy"}, "web depends on db", 4},
		"cannot be inspected": {scenario{old: "a db: healthy; b db: silent"}, "Internal Server Error", 0},
	}, func(s *simulation) error { return awaitHealthy(s, "db", true) })

	checkWaits(t, map[string]waitCase{
		"optional": {scenario{old: "a cache: starting, 4s unhealthy"}, "", 4},
	}, func(s *simulation) error { return awaitHealthy(s, "cache", false) })
}

func TestDependentWaitsUntilAllHostsKnowTheBackend(t *testing.T) {
	for _, test := range []struct {
		scenario
		dependency string
		wantWaits  int
	}{
		{scenario{old: "a api: healthy", started: "a db: healthy"}, "api", 1},
		{scenario{started: "a api: healthy"}, "api", 0}, // the wait for the container has included that
		{scenario{old: "a db: healthy"}, "db", 0},
	} {
		simulate(t, test.scenario, func(t *testing.T, s *simulation) {
			s.mustAwaitAll()
			s.clusterWaits = 0

			if err := awaitHealthy(s, test.dependency, true); err != nil || s.clusterWaits != test.wantWaits {
				t.Errorf("%+v: %d waits for the cluster, and %v", test, s.clusterWaits, err)
			}
		})
	}
}
