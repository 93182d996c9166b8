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

// SetTrustedInterfaces opens all ports of a network's containers to some interfaces of their host, instead of those that the
// network has trusted so far. The names are separated by colons.
func (e *Engine) SetTrustedInterfaces(ctx context.Context, n *Network, names string) (err error) {
	defer e.begin("update network")(&err)
	op := "update " + subject(core.OfNetwork(n))

	if !n.CanTrustInterfaces() {
		return named(op, invalid("trusted interfaces: the network must be a bridge or an overlay with one_interface, and not internal"))
	}
	draft := *n
	draft.SetTrustedInterfaces(names)
	if _, err := e.providers.Drivers[n.Driver].Plan(&draft); err != nil {
		return named(op, err)
	}

	return named(op, e.core.SetTrustedInterfaces(ctx, n.ID, names))
}
