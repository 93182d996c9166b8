package service

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

const (
	// drainPollInterval is the interval at which a draining backend's connections are counted.
	drainPollInterval = 50 * time.Millisecond
	// quietHere is how long a backend in a single-host network must have no connections to count as drained, once all
	// local clients have stopped using it. quietElsewhere is the same for a multi-host network. It is longer because
	// other hosts learn of the drain later.
	quietHere, quietElsewhere = 100 * time.Millisecond, time.Second
)

// followDrain starts a goroutine to drain a backend if its record has a new drain deadline. Before Start it does
// nothing; Start calls it for the existing records.
func (f *Feature) followDrain(was, is *cnm.Endpoint) {
	draining := is != nil && is.Disabled && !is.DrainUntil.IsZero()
	if !draining || (was != nil && was.DrainUntil.Equal(is.DrainUntil)) {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if ctx := f.running; ctx != nil {
		f.group.Go(func() { f.drain(ctx, is) })
	}
}

// drain waits until a backend has no open connections or its deadline passes, and then resets any that remain. It gives
// up if the drain is cancelled or replaced, as when the backend is enabled again.
func (f *Feature) drain(ctx context.Context, drained *cnm.Endpoint) {
	quiet := time.Time{} // start of the current period without connections; zero if there is none
	for time.Now().Before(drained.DrainUntil) {
		select {
		case <-ctx.Done():
			return
		case <-time.After(min(drainPollInterval, time.Until(drained.DrainUntil))):
		}
		ep := f.currentDrain(drained)
		if ep == nil {
			return
		}
		if open, err := f.connections(ctx, ep); err != nil || open > 0 || !f.clientsCurrent(ep.NetworkID) {
			quiet = time.Time{}
			continue
		}
		if quiet.IsZero() {
			quiet = time.Now()
		}
		if time.Since(quiet) >= f.quietTime(ep.NetworkID) && f.endNow(ctx, ep) == nil {
			return
		}
	}
	if ep := f.currentDrain(drained); ep != nil {
		f.reset(ctx, ep)
		f.Core.Learn(&cnm.Change{Drained: []*cnm.Endpoint{ep}})
	}
	if ep := f.currentDrain(drained); ep != nil {
		f.reset(ctx, ep) // reset again, for connections from clients that had not learned of the drain yet
	}
}

// currentDrain returns the current record of a draining backend. It returns nil if the drain was cancelled or replaced.
func (f *Feature) currentDrain(drained *cnm.Endpoint) *cnm.Endpoint {
	ep := f.Core.View().Endpoint(drained.ID)
	if ep == nil || ep.SandboxID == "" || !ep.Disabled || !ep.DrainUntil.Equal(drained.DrainUntil) {
		return nil
	}
	return ep
}

// endNow ends a drain early by setting its deadline to now. Committing that record starts a new drain, which finishes
// at once.
func (f *Feature) endNow(ctx context.Context, drained *cnm.Endpoint) error {
	return f.Edit(ctx, drained, func(draft *cnm.Endpoint) {
		if draft.Disabled && draft.DrainUntil.Equal(drained.DrainUntil) {
			draft.DrainUntil = time.Now().UTC()
		}
	})
}

// Edit calls the edit callback to modify an endpoint's record, and commits the result. It returns a Forbidden error if
// the endpoint is not attached to a sandbox.
func (f *Feature) Edit(ctx context.Context, ep *cnm.Endpoint, edit func(*cnm.Endpoint)) error {
	current := f.Core.View().Endpoint(ep.ID)
	if current == nil || current.SandboxID == "" {
		return cnm.E("", cnm.Forbidden, errors.New("it is not attached to a container; only containers can be service backends"))
	}
	return f.Core.EditSandbox(ctx, current.SandboxID, func(v *cnm.View, _ *cnm.Sandbox) (*cnm.Change, error) {
		change := &cnm.Change{}
		if now := v.Endpoint(ep.ID); now != nil && now.SandboxID == current.SandboxID {
			edit(change.EditEndpoint(now))
		}
		return change, nil
	})
}

// reset ends the open inbound connections of an endpoint.
func (f *Feature) reset(ctx context.Context, ep *cnm.Endpoint) {
	sb := f.Core.View().Sandbox(ep.SandboxID)
	if sb == nil || sb.NamespacePath() == "" {
		return
	}
	if err := f.Container.Reset(ctx, sb.NamespacePath(), cnm.BackendAddresses(f.Core.View(), ep)); err != nil && ctx.Err() == nil {
		f.Log.Warn("cannot reset the connections to a drained backend; they end with their next packet", "endpoint", ep.Name, "error", err)
	}
}

func (f *Feature) quietTime(networkID string) time.Duration {
	if n := f.Core.View().Network(networkID); n != nil && n.Scope == cnm.Global {
		return quietElsewhere
	}
	return quietHere
}

// clientsCurrent reports whether all of this host's containers have the current VIP rules of a network.
func (f *Feature) clientsCurrent(networkID string) (all bool) {
	f.withCatalog(networkID, func(c *catalog) {
		all = c == nil || !slices.ContainsFunc(sandboxesIn(f.Core.View(), networkID), func(id string) bool { return f.Core.Queue.Busy(kindClient, id) })
	})
	return all
}

// connections counts the open inbound connections of an endpoint.
func (f *Feature) connections(ctx context.Context, ep *cnm.Endpoint) (int, error) {
	sb := f.Core.View().Sandbox(ep.SandboxID)
	if sb == nil || sb.NamespacePath() == "" {
		return 0, nil
	}
	return f.Container.Connections(ctx, sb.NamespacePath(), cnm.BackendAddresses(f.Core.View(), ep))
}
