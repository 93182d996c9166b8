package core

import (
	"context"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// hostOwner stands for a reconfiguration among the operations under way. No part has this owner.
const hostOwner = "host"

func ofHost() Lock { return Lock{kind: hostLock, Subject: "this host's tunnels"} }

// Reconfigure starts a change of state that is in no record: this host's address, tunnels or keys. Such a change takes several
// steps, between which the kernel differs from the desired state. Until done is called, the watcher and Repair leave the tunnels
// alone, so that they do not take the difference for drift. The caller must hold no lock of an operation, and must not call Repair.
func (c *Core) Reconfigure(ctx context.Context) (done func(), err error) {
	release, err := c.locks.acquire(ctx, true, []Lock{ofHost()})
	if err != nil {
		return nil, err
	}
	ended := c.underWay.add(&cnm.Change{}, []netstate.Part{{Owner: hostOwner}})
	return func() { ended(); release() }, nil
}

// networkLocks returns the locks for the repair of a network.
func (r *Repair) networkLocks(n *cnm.Network) func(*cnm.View) []Lock {
	if !r.awaitHost || n.TunnelID == 0 {
		return lockNetwork(n.ID)
	}
	return func(v *cnm.View) []Lock { return append([]Lock{ofHost()}, lockNetwork(n.ID)(v)...) }
}

// dependencies returns the owners whose operations make an observation of the change's parts stale.
func (r *Repair) dependencies(change *cnm.Change) []string {
	owners := change.Owners()
	if r.awaitHost && len(change.Networks) > 0 && change.Networks[0].Is.TunnelID != 0 {
		owners = append(owners, hostOwner, netstate.ChannelOwner)
	}
	return owners
}
