package health

import (
	"context"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/httpapi"
)

// Many programs crash until their database answers, so a crash loop gets stallTime. This file ends it sooner if the command has
// started nothing for which the container may be waiting.

// maxCrashes is the number of crashes at which such a container fails.
const maxCrashes = 3

// judgeOthers judges the starting containers that are not among the due ones, if one of these may be crashing for their sake.
func (w *Watcher) judgeOthers(ctx context.Context, due []*Watched, balanced []httpapi.BalancedService) {
	if !slices.ContainsFunc(due, func(c *Watched) bool { return c.Started && c.latest.RestartCount > 0 }) {
		return
	}

	others := lists.Filter(w.pending, func(c *Watched) bool { return c.Started && !c.isReady })
	if refresh(ctx, others) != nil { // the wait for them reports that
		return
	}
	for _, c := range others {
		w.judge(c, balanced)
	}
}

// hasCrashedTooOften reports whether a container of a service that was serving has crashed maxCrashes times while it had
// nothing to wait for. --wait-timeout turns that limit off.
func (w *Watcher) hasCrashedTooOften(c *Watched) bool {
	service := c.Container.Service(w.project.Name)
	if !c.Started || w.timeout > 0 || !w.readiness.WasServing(service) {
		return false
	}

	others := lists.Filter(w.started, func(other *Watched) bool {
		name := other.Container.Service(w.project.Name)
		return name != service && !w.project.IsJob(name)
	})
	mayWait := slices.ContainsFunc(others, func(other *Watched) bool { return w.mayWaitFor(service, other) })

	// A crash since the last look may have come before the others were ready.
	if mayWait || (len(others) > 0 && !c.countsCrashes) {
		c.excusedCrashes = c.latest.RestartCount
	}
	c.countsCrashes = !mayWait

	return c.latest.RestartCount-c.excusedCrashes >= maxCrashes
}

// mayWaitFor reports whether a service may crash because another service's container, which the command has started, does not
// answer yet.
func (w *Watcher) mayWaitFor(service string, other *Watched) bool {
	name := other.Container.Service(w.project.Name)
	dependsOnIt := w.project.DependsOn(service, name)

	switch state := other.latest.State; {
	case !other.isReady: // two services that crash on one bad image do not wait for each other
		return dependsOnIt || other.latest.RestartCount == 0
	case state.Health.Status == "healthy", state.Status == "exited":
		return false
	default: // a database may listen, and refuse its clients while it recovers
		return dependsOnIt || !w.readiness.WasServing(name)
	}
}
