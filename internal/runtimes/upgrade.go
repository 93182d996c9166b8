package runtimes

import (
	"context"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// wakeAfterUpgrade has a sandbox's container inspected again once all hosts meet the requirements of its labels. It does
// nothing if they already do. No event reports an upgrade, so it polls the view, which is in memory.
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
			if backoff.Sleep(ctx, longestPause) != nil {
				return
			}
		}
		f.mu.Lock()
		delete(f.awaitsUpgrade, id)
		f.mu.Unlock()
		f.wake(ctx, id)
	})
}
