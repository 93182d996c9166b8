package engine

import (
	"context"

	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/feature/access"
)

func (e opening) setAccess() {
	e.access = access.New(access.Options{
		Core: e.core, Host: e.host, Disk: e.store, Node: e.id, Attached: e.attach.Sandbox, Resolver: e.naming.ServerAddresses,
		CreateSandbox: func(ctx context.Context, draft Sandbox) (*Sandbox, error) {
			return e.Inside().CreateSandbox(ctx, draft)
		},
		DraftEndpoint: func(draft Endpoint) (*Endpoint, error) { return e.Inside().DraftEndpoint(draft) },
	})
}

// SetHostAccess lets the processes of all hosts reach an overlay network, or ends that.
func (e Inside) SetHostAccess(ctx context.Context, n *Network, on bool) (err error) {
	defer e.begin("update network")(&err)
	return named("update "+subject(core.OfNetwork(n)), e.core.SetHostAccess(ctx, n.ID, on))
}
