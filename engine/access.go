package engine

import (
	"context"

	"github.com/docker/libnetwork/internal/core"
)

// SetHostAccess enables or disables access to an overlay network from the processes of all hosts.
func (e Inside) SetHostAccess(ctx context.Context, n *Network, on bool) (err error) {
	defer e.begin("update network")(&err)
	return named("update "+subject(core.OfNetwork(n)), e.core.SetHostAccess(ctx, n.ID, on))
}
