package engine

import (
	"context"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
)

// EditNames changes, on all hosts, which Compose projects have the names of a network's services. edit may replace the draft's
// NameClaims and KeptNames. The entries of keep are then added; see [cnm.KeptName].
func (e *Engine) EditNames(ctx context.Context, n *Network, edit func(draft *Network) error, keep ...cnm.KeptName) (err error) {
	defer e.begin("update network")(&err)
	op := "update " + subject(core.OfNetwork(n))

	if n.TunnelID == 0 || n.Dynamic || e.Shared == nil {
		return named(op, invalid("names: belong to projects only in an overlay network of the cluster"))
	}
	return named(op, e.Agent.EditNames(ctx, n.ID, func(draft *Network) error {
		if err := edit(draft); err != nil {
			return err
		}
		return e.Agent.KeepNames(ctx, draft, keep)
	}))
}

// SetHolds replaces a project's holds in a network, and returns once the hosts that are up know them; see [cnm.Hold].
func (e *Engine) SetHolds(ctx context.Context, n *Network, project string, holds cnm.Holds) (err error) {
	defer e.begin("update network")(&err)
	op := "update " + subject(core.OfNetwork(n))

	if n.TunnelID == 0 || n.Dynamic || e.Shared == nil {
		return named(op, invalid("holds: are possible only in an overlay network of the cluster"))
	}
	return named(op, e.Agent.SetHolds(ctx, n.ID, project, holds))
}
