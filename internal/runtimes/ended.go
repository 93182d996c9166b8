package runtimes

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// Additional values of cnm.Runtime.Health, for containers that are paused or stopped. The other values come
// from the runtime's health check.
const (
	healthPaused  = "paused"
	healthStopped = "stopped"
)

var errStopped = errors.New("the container is not running")

// vanished reports whether a Docker container's network namespace is missing when it should exist. It should exist if
// the container is known to have run, or if the sandbox is older than startTime.
func vanished(sb *cnm.Sandbox) bool {
	return (sb.Runtime.ID != "" || time.Since(sb.Created) >= startTime) && !hasNamespace(sb)
}

// removeEnded removes the endpoints of a container whose network namespace is gone. Docker fails to remove them after a
// crash or a power cut. removeEnded queries Docker only if the kernel's state is inconclusive. That way, dead backends
// are removed even if Docker does not start.
func (f *follower) removeEnded(ctx context.Context, sb *cnm.Sandbox) error {
	removed, err := f.RemoveEnded(ctx, sb, sb.Runtime.Health == healthStopped)
	if removed && err == nil {
		f.Log.Info("removed the endpoints of a container that has ended", "container", sb.Called())
	}
	if removed || err != nil {
		return err
	}
	isFollowed := sb.Closed.Any() || slices.ContainsFunc(f.Engine.View().Members(sb.ID), joined)
	if !lives(sb) && (sb.Runtime.ID == "" || !isFollowed) {
		return nil
	}
	return f.describe(ctx, &f.docker, sb, nil)
}

// isFollowedAlone reports whether a container is inspected although it has no endpoints. A closed container is, because its host
// ports may move. Without endpoints it can be found only by its ID, or by the given inspect response, which may be nil.
func isFollowedAlone(sb *cnm.Sandbox, answer *container) bool {
	return sb.Closed.Any() && (sb.Runtime.ID != "" || (answer != nil && !answer.predatesPorts(sb.Runtime)))
}

// stopped reports whether the container has stopped since the sandbox was created. It is also true if the container has
// since been removed, or restarted in a new namespace. The arguments c and err are the result of inspecting the
// container through Docker's API.
func stopped(sb *cnm.Sandbox, c container, err error) bool {
	if err != nil {
		// "Not found" proves a removal only if an earlier inspection has found the container, and stored its ID.
		return sb.Runtime.ID != "" && errors.Is(err, errNotFound)
	}
	namespacePath := c.NetworkSettings.SandboxKey
	return !c.State.Running || (namespacePath != "" && namespacePath != sb.NamespacePath())
}

// markPaused removes a paused container from its services without inspecting it. If the pause has frozen a health check
// that was about to start, Docker answers no inspection until that check times out.
func (f *follower) markPaused(ctx context.Context, id string) {
	f.lastPause.Store(new(time.Now()))

	for _, sb := range f.Engine.View().Sandboxes() {
		if sb.Runtime.ID != id {
			continue
		}
		_ = f.Engine.EditContainer(ctx, sb, func(sb *cnm.Sandbox, _ []*cnm.Endpoint) { // an inspection follows, and reports errors
			sb.Runtime.Health = cmp.Or(sb.Runtime.Health, healthPaused)
		})
	}
}

// mayPredatePause reports whether a container is marked as paused, and an inspection may be older than that mark.
func (f *follower) mayPredatePause(sb *cnm.Sandbox, c container) bool {
	lastPause := f.lastPause.Load()

	return sb.Runtime.Health == healthPaused && lastPause != nil && c.asked.Before(*lastPause)
}

// markStopped removes a stopped container from its services. It always returns an error, to make the caller retry. The
// retries end when the container's namespace is gone or Docker has removed its endpoints.
func (f *follower) markStopped(ctx context.Context, sb *cnm.Sandbox) error {
	if sb.Runtime.ID == "" {
		return errStopped
	}
	return errors.Join(errStopped, f.Engine.EditContainer(ctx, sb, func(sb *cnm.Sandbox, _ []*cnm.Endpoint) { sb.Runtime.Health = healthStopped }))
}
