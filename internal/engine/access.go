package engine

import (
	"context"

	"github.com/docker/libnetwork/internal/core"
)

// SetHostAccess sets whether processes that run directly on the cluster's hosts, outside containers, can reach an
// overlay network.
func (e *Engine) SetHostAccess(ctx context.Context, n *Network, on bool) (err error) {
	defer e.begin("update network")(&err)
	return named("update "+subject(core.OfNetwork(n)), e.core.SetHostAccess(ctx, n.ID, on))
}
