package nodeport

import (
	"context"
	"maps"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// WatchTargets calls onChange with the service ports that lead to each of this host's containers, by sandbox ID,
// whenever they may have changed. It returns when ctx is done. There can be only one watcher at a time.
func (f *Feature) WatchTargets(ctx context.Context, onChange func(map[string][]cnm.PortBinding)) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.refreshed:
			onChange(f.portsBySandbox())
		}
	}
}

// signalRefresh wakes WatchTargets, unless a signal is already waiting.
func (f *Feature) signalRefresh() {
	if len(f.refreshed) == 0 {
		f.refreshed <- struct{}{} // never blocks: the channel has room for one, and there is no other sender
	}
}

// portsBySandbox returns the published service ports that lead to each of this host's containers, by sandbox ID.
func (f *Feature) portsBySandbox() map[string][]cnm.PortBinding {
	f.mu.Lock()
	defer f.mu.Unlock()

	out := make(map[string][]cnm.PortBinding)
	for _, key := range slices.SortedFunc(maps.Keys(f.published), portKey.compare) {
		p := f.published[key]
		for _, m := range p.members {
			if m.endpoint != nil {
				out[m.endpoint.SandboxID] = append(out[m.endpoint.SandboxID], key.binding(p.port, p.count))
			}
		}
	}
	return out
}
