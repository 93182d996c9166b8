package health

import (
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
)

// In each scenario, the first of the old containers is about to stop.
func TestLastOldContainerOutlastsTheMinimumReadyTime(t *testing.T) {
	const last = "b web: healthy"

	checkWaits(t, map[string]waitCase{
		"ready at once":     {scenario{old: last, started: "a web: healthy"}, "", 5},
		"ready later":       {scenario{old: last, started: "a web: starting, 3s healthy"}, "", 8},
		"then it exits":     {scenario{old: last, started: "a web: healthy, 4s failed"}, "has exited", 4},
		"in a rollback":     {scenario{old: last, started: "a web: healthy", kind: plan.Restore}, "", 0},
		"the old one fails": {scenario{old: "b web: unhealthy", started: "a web: healthy"}, "", 0},
		"another serves":    {scenario{old: last + "; c web: healthy", started: "a web: healthy"}, "", 0},
		"another fails":     {scenario{old: last + "; c web: unhealthy", started: "a web: healthy"}, "", 5},

		"the first replica counts":    {scenario{old: last, started: "a web: healthy; c web: starting, 3s healthy"}, "", 5},
		"no other service counts":     {scenario{old: last, started: "a worker: healthy; a web: starting, 3s healthy"}, "", 8},
		"the same image repository":   {scenario{old: "b db2: healthy", started: "a db: healthy"}, "", 5},
		"that repository on its host": {scenario{old: "b db2: healthy", started: "b db: healthy"}, "", 0},
		"another image repository":    {scenario{old: "b db2: healthy", started: "a cache: healthy"}, "", 0},
	}, func(s *simulation) error {
		s.mustAwaitAll()

		return s.watcher.AwaitMinReady(s.ctx, s.containers[:1])
	})
}

func TestUpWatchesWhatHasShownTooLittle(t *testing.T) {
	const server = "a web: listening"

	checkWaits(t, map[string]waitCase{
		"healthy":             {scenario{started: "a web: healthy"}, "", 0},
		"only listens":        {scenario{old: server, started: "a web: listening"}, "", 5},
		"listens, then exits": {scenario{old: server, started: "a web: listening, 4s failed"}, "has exited", 4},
		"has a monitor":       {scenario{started: "a monitored: healthy"}, "", 20},
		"fails meanwhile":     {scenario{started: "a monitored: healthy, 15s unhealthy"}, "is unhealthy", 15},
		"is only restarted":   {scenario{started: "a monitored: healthy", kind: plan.DeliverFiles}, "", 0},
	}, func(s *simulation) error {
		s.mustAwaitAll()

		return s.watcher.AwaitMonitors(s.ctx)
	})
}
