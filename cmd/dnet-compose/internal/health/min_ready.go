package health

import (
	"context"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/util/backoff"
)

// MinReadyTime is how long the first new container of a service must have run before the last old one stops. A version
// that passes its health check and then crashes would otherwise reach all hosts first.
const MinReadyTime = 5 * time.Second

// AwaitMinReady waits for the minimum ready time if a service would lose its last old container when some containers stop. It
// then fails if a container that the command has found ready has failed since.
func (w *Watcher) AwaitMinReady(ctx context.Context, stopping []*Watched) error {
	if len(stopping) == 0 {
		return nil
	}

	status := w.BeginWait()
	defer status.End()

	for {
		// The uptime is read first, so that the last inspection comes after the minimum ready time.
		tooYoung := w.findTooYoung(stopping)
		if err := w.Recheck(ctx); err != nil || tooYoung == nil {
			return err
		}

		status.Show(tooYoung.describe("has not run for " + MinReadyTime.String() + " yet"))
		if err := backoff.Sleep(ctx, min(MinReadyTime-time.Since(tooYoung.began), maxPollPause)); err != nil {
			return context.Cause(ctx)
		}
	}
}

// findTooYoung returns a new container that must run for longer before some containers may stop, or nil.
func (w *Watcher) findTooYoung(stopping []*Watched) *Watched {
	for _, old := range stopping {
		service := old.Container.Service(w.project.Name)
		if !old.Container.LooksWell() || w.keepsOldContainer(service, stopping) {
			continue
		}

		isReplica := func(c *Watched) bool { return c.Container.Service(w.project.Name) == service }
		isPeer := func(c *Watched) bool {
			return c.Host != old.Host && w.project.ArePeers(service, c.Container.Service(w.project.Name))
		}

		first := w.findFirstStarted(isReplica)
		if first == nil {
			first = w.findFirstStarted(isPeer)
		}
		if first != nil && time.Since(first.began) < MinReadyTime {
			return first
		}
	}

	return nil
}

// keepsOldContainer reports whether a service has a healthy container that the command has not started, and that is not
// among those about to stop.
func (w *Watcher) keepsOldContainer(service string, stopping []*Watched) bool {
	excluded := map[string]bool{}
	for _, c := range stopping {
		excluded[c.Container.ID] = true
	}
	for _, c := range slices.Concat(w.pending, w.ready) {
		excluded[c.Container.ID] = excluded[c.Container.ID] || c.Started
	}

	for _, h := range w.fleet.Hosts {
		for _, c := range h.ContainersOf(w.project, service) {
			if c.LooksWell() && !excluded[c.ID] {
				return true
			}
		}
	}

	return false
}

// findFirstStarted returns the longest-running of the matching containers that the command has started and found ready,
// or nil.
func (w *Watcher) findFirstStarted(matches func(*Watched) bool) (first *Watched) {
	for _, c := range w.ready {
		if c.latest.State.Status == "running" && matches(c) && (first == nil || c.began.Before(first.began)) {
			first = c
		}
	}

	return first
}
