package engine

import (
	"context"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
)

// EditNameClaims changes, on all hosts, which Compose projects have the names of a network's services.
func (e Inside) EditNameClaims(ctx context.Context, n *Network, edit func(cnm.NameClaims) (cnm.NameClaims, error)) (err error) {
	defer e.begin("update network")(&err)
	op := "update " + subject(core.OfNetwork(n))

	if n.TunnelID == 0 || n.Dynamic || e.shared == nil {
		return named(op, invalid("names: belong to projects only in an overlay network of the cluster"))
	}
	return named(op, e.agent.EditNameClaims(ctx, n.ID, edit))
}
