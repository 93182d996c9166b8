package runtimes

import (
	"context"
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// This file marks a Docker container as stopping when it gets its stop signal, so that its services prefer other backends.
// Most servers close their port then, and exit when their requests are done. Docker has no state for that time, and reports
// only the signal.

// survivorPause is the interval at which a container that has outlived its stop timeout is examined. It is also the
// time that Docker's SIGKILL gets to take effect.
const survivorPause = time.Second

// signalled handles a signal that Docker sent to a container at the given time. It does not block.
func (f *follower) signalled(ctx context.Context, id string, signal int, at time.Time) {
	s, known := f.Containers.settingsOf(id)
	if !known || (signal != s.stopSignal && signal != int(syscall.SIGKILL)) {
		return
	}
	v := f.Engine.View()
	for _, sb := range v.Sandboxes() {
		// An event from before the sandbox was created belongs to the container's previous run.
		if sb.Runtime.ID != id || at.Before(sb.Created) || !slices.ContainsFunc(v.Members(sb.ID), v.IsBackend) {
			continue
		}
		f.awaitExit(ctx, sb, true)
		f.group.Go(func() {
			err := f.Engine.EditContainer(ctx, sb, func(sb *cnm.Sandbox, _ []*cnm.Endpoint) { sb.Runtime.Stopping = true })
			if err != nil && !errors.Is(err, cnm.NotFound) && ctx.Err() == nil {
				f.Log.Warn("a stopping container still gets new connections", "container", sb.Called(), "error", err)
			}
		})
	}
}

// awaitExit gives a stopping container its stop timeout to exit, and then calls returnSurvivor in the background. If the
// timeout is already running, it is reset only if restart is true.
func (f *follower) awaitExit(ctx context.Context, sb *cnm.Sandbox, restart bool) {
	timeout, limited := f.Containers.stopTimeout(sb.Runtime.ID)
	if !limited {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	_, running := f.exitBy[sb.ID]
	if restart || !running {
		f.exitBy[sb.ID] = time.Now().Add(timeout + survivorPause)
	}
	if !running {
		f.group.Go(func() { f.returnSurvivor(ctx, sb.ID) })
	}
}

// returnSurvivor clears the stopping mark of a container that outlives its stop timeout, for example by ignoring the signal from "docker
// kill --signal". The container must also still listen on a port. Otherwise it may be shutting down under a longer "docker stop
// --timeout", which Docker does not report.
func (f *follower) returnSurvivor(ctx context.Context, id string) {
	for backoff.Sleep(ctx, max(survivorPause, f.timeToExit(id))) == nil {
		sb := f.Engine.View().Sandbox(id)
		if sb == nil || !sb.Runtime.Stopping || sb.Runtime.Health == healthStopped {
			if f.endStop(id) {
				return
			}
			continue
		}
		if anywhere, _ := listens(ctx, sb, nil); !anywhere {
			continue
		}
		ask, cancel := context.WithTimeout(ctx, askTime)
		c, err := f.Containers.inspect(ask, sb.Runtime.ID)
		cancel()
		if err != nil || stopped(sb, c, nil) {
			continue
		}
		ended := false
		_ = f.Engine.EditContainer(ctx, sb, func(sb *cnm.Sandbox, _ []*cnm.Endpoint) {
			if ended = ended || f.endStop(id); ended {
				sb.Runtime.Stopping, sb.Runtime.Health = false, c.health()
			}
		})
		if ended {
			f.wake(ctx, id) // the health may have changed since; after an error, this also starts the wait again
			return
		}
	}
}

func (f *follower) timeToExit(id string) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	return time.Until(f.exitBy[id])
}

// endStop ends the wait for a container's exit, unless another stop signal has extended it.
func (f *follower) endStop(id string) (ended bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Now().Before(f.exitBy[id]) {
		return false
	}
	delete(f.exitBy, id)
	return true
}
