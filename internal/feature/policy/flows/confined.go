package flows

import (
	"context"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// The connections of a container with an allow-list are always recorded, so that its owner can read them without asking in
// advance.

// isConfined reports whether a sandbox has an allow-list.
func isConfined(v *cnm.View, sandboxID string) bool {
	sb := v.Sandbox(sandboxID)
	return sb != nil && sb.AllowList != nil
}

// isTraced reports whether a sandbox's new connections must be logged, given the recordings.
func (f *Feature) isTraced(recordings []Recording, v *cnm.View, sandboxID string) bool {
	return (isConfined(v, sandboxID) && f.canTrace()) || selects(recordings, v, sandboxID)
}

// followConfined makes a change that gives a container an allow-list wait until the packet log is read. The reader then stays,
// since a program that confines one job confines many.
func (f *Feature) followConfined(v *cnm.View, c *cnm.Change) {
	if !f.readsForLists.Load() && slices.ContainsFunc(c.SandboxIDs(), func(id string) bool { return isConfined(v, id) }) {
		f.hasLists.Store(true)
		c.AfterUnlock(func(ctx context.Context) { f.Core.Queue.Wait(ctx, kind, "") })
	}
}

// Of returns the flows that a sandbox has started, in the order of their last connections. It includes the connections that
// were made before the call, and works after the sandbox was deleted.
func (f *Feature) Of(ctx context.Context, sb *cnm.Sandbox) (out []Flow, _ error) {
	if err := f.Core.Queue.Err(kind, ""); err != nil {
		return nil, err
	}
	if err := f.Log.Flush(ctx); err != nil {
		return nil, err
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	own := f.table.byOwner[sb.ContainerID]
	if own == nil {
		return nil, nil
	}

	for at := own.Front(); at != nil; at = at.Next() {
		if e := at.Value.(*entry); e.From.Container.sandboxID == sb.ID {
			out = append(out, e.Flow)
		}
	}
	return out, nil
}

// hasEnded reports whether a flow was started by a container with an allow-list that has been deleted. The caller holds f.mu.
func (f *Feature) hasEnded(flow *Flow) bool {
	c := flow.From.Container
	return c != nil && c.isConfined && f.directory.residents[c.sandboxID] == nil
}
