package runtimes

import (
	"context"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// wakeAfterUpgrade waits in the background until all hosts are new enough for the features that a container's labels
// need. It then schedules another inspection of the container. It does nothing if all hosts already qualify. No event
// reports an upgrade, so it polls the engine's in-memory view.
func (f *follower) wakeAfterUpgrade(ctx context.Context, id string, needs []cnm.Requirement) {
	unmet := func() bool {
		v := f.Engine.View()
		return v.Sandbox(id) != nil && v.Require(needs, nil) != nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.awaitsUpgrade[id] || !unmet() {
		return
	}
	f.awaitsUpgrade[id] = true
	f.group.Go(func() {
		for unmet() {
			if backoff.Sleep(ctx, maxPause) != nil {
				return
			}
		}
		f.mu.Lock()
		delete(f.awaitsUpgrade, id)
		f.mu.Unlock()
		f.wake(ctx, id)
	})
}
