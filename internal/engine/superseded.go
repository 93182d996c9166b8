package engine

import (
	"context"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
)

// SetSuperseded replaces an owner's list of the containers that run on superseded data, on all hosts. Such containers get no
// DNS name and no service traffic in the network.
func (e *Engine) SetSuperseded(ctx context.Context, n *Network, owner string, all []cnm.Supersession) (err error) {
	defer e.begin("update network")(&err)
	op := "update " + subject(core.OfNetwork(n))

	if n.TunnelID == 0 || n.Dynamic { // other hosts know the labels of no other containers
		return named(op, invalid("superseded data: can be listed only for an overlay network of the cluster"))
	}
	if err := cnm.CheckNewName("owner", owner); err != nil {
		return named(op, err)
	}
	for _, s := range all {
		if err := cnm.CheckSupersession(s); err != nil {
			return named(op, err)
		}
		if s.Owner != owner {
			return named(op, invalid("owner %q: differs from the list's owner %q", s.Owner, owner))
		}
	}

	return named(op, e.core.SetSuperseded(ctx, n.ID, owner, all))
}
