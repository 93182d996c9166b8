package deploy

import (
	"context"
	"slices"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// trialTime is how long the first new container of a service must have run before the last old one stops. A release
// that passes its health check and then crashes would otherwise reach all hosts first.
const trialTime = 5 * time.Second

// listNextToStop returns the containers that the next step or removal may stop. A start-first step has its own trial.
func (e *executor) listNextToStop() []*watched {
	for _, action := range e.remaining {
		switch a := action.(type) {
		case placement.CleanUpUpdate, placement.InstallFiles: // they prepare a step
			continue
		case placement.Remove:
			return e.watcher.listContainers(e.fleet.findHost(a.Host), a.Services...)
		case placement.Start:
			if !a.KeepOld && a.Verb != "start" {
				return e.watcher.listContainers(e.fleet.findHost(a.Host), e.findServicesToName(a, e.recreated)...)
			}
		}
		break
	}

	return nil
}

// awaitTrial waits for the end of the trial if a service would lose its last old container when some containers stop. It
// then fails if a container that the command has found ready has failed since.
func (w *watcher) awaitTrial(ctx context.Context, stopping []*watched) error {
	if len(stopping) == 0 {
		return nil
	}

	status := w.beginWait()
	defer status.end()

	for {
		// The trial is read first, so that the last inspection comes after its end.
		onTrial := w.findOnTrial(stopping)
		if err := w.recheck(ctx); err != nil || onTrial == nil {
			return err
		}

		status.show(onTrial.describe("has not run for " + trialTime.String() + " yet"))
		if err := backoff.Sleep(ctx, min(trialTime-time.Since(onTrial.began), maxPollPause)); err != nil {
			return context.Cause(ctx)
		}
	}
}

// findOnTrial returns a new container that must run for longer before some containers may stop, or nil.
func (w *watcher) findOnTrial(stopping []*watched) *watched {
	for _, old := range stopping {
		service := old.container.Service(w.project.Name)
		if !old.container.LooksWell() || w.keepsOldContainer(service, stopping) {
			continue
		}

		isReplica := func(c *watched) bool { return c.container.Service(w.project.Name) == service }
		isPeer := func(c *watched) bool {
			return c.host != old.host && w.project.placement.ArePeers(service, c.container.Service(w.project.Name))
		}

		first := w.findFirstStarted(isReplica)
		if first == nil {
			first = w.findFirstStarted(isPeer)
		}
		if first != nil && time.Since(first.began) < trialTime {
			return first
		}
	}

	return nil
}

// keepsOldContainer reports whether a service has a healthy container that the command has not started, and that is not
// among those about to stop.
func (w *watcher) keepsOldContainer(service string, stopping []*watched) bool {
	excluded := map[string]bool{}
	for _, c := range stopping {
		excluded[c.container.ID] = true
	}
	for _, c := range slices.Concat(w.pending, w.ready) {
		excluded[c.container.ID] = excluded[c.container.ID] || c.started
	}

	for _, h := range w.fleet.hosts {
		for _, c := range w.project.containersOn(h, service) {
			if c.LooksWell() && !excluded[c.ID] {
				return true
			}
		}
	}

	return false
}

// findFirstStarted returns the longest-running of the matching containers that the command has started and found ready,
// or nil.
func (w *watcher) findFirstStarted(matches func(*watched) bool) (first *watched) {
	for _, c := range w.ready {
		if c.latest.State.Status == "running" && matches(c) && (first == nil || c.began.Before(first.began)) {
			first = c
		}
	}

	return first
}
