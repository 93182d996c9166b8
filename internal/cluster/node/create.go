package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// MayCreate returns an error if this host cannot create a network of its scope. Tunnel says that its driver leads to other hosts.
func (n *Node) MayCreate(ctx context.Context, network *cnm.Network, tunnel bool) error {
	switch {
	case network.Scope == cnm.Global && n.Table == nil && (n.Member == nil || !n.Member.Clustered()):
		return cnm.ErrDataStoreNotInitialized(network.Scope)
	case !tunnel:
		return nil
	case network.Dynamic:
		return n.awaitManaged(ctx, network)
	case n.Table == nil && n.Member.Manages():
		return cnm.ManagerRedirectError(network.Name)
	case n.Table == nil:
		return cnm.E("", cnm.Forbidden, errors.New("cluster networks are created by the cluster's managers: run this on a manager"))
	}
	return nil
}

// clusterTime is how long an operation waits until this host takes part in a cluster.
const clusterTime = 10 * time.Second

// awaitManaged waits until this host takes part in the cluster whose manager has made the network.
func (n *Node) awaitManaged(ctx context.Context, network *cnm.Network) error {
	if n.Member != nil {
		ctx, cancel := context.WithTimeout(ctx, clusterTime)
		defer cancel()
		n.Member.Wait(ctx)
	}
	if n.Member == nil || !n.Member.Address().IsValid() {
		return cnm.E("", cnm.Unavailable, fmt.Errorf("network %q was created by a cluster manager, and this host is not in a cluster: join one first", network.Name))
	}
	return nil
}
