package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// MayCreate returns an error if this host cannot create the network, for example because it has global scope and the
// host is in no cluster. The tunnel argument is true if the network's driver tunnels traffic between hosts.
func (a *Agent) MayCreate(ctx context.Context, network *cnm.Network, tunnel bool) error {
	switch {
	case network.Scope == cnm.Global && a.Table == nil && (a.Member == nil || !a.Member.Clustered()):
		return cnm.ErrDataStoreNotInitialized(network.Scope)
	case !tunnel:
		return nil
	case network.Dynamic:
		return a.awaitManaged(ctx, network)
	case a.Table == nil && a.Member.Manages():
		return cnm.ManagerRedirectError(network.Name)
	case a.Table == nil:
		return cnm.E("", cnm.Forbidden, errors.New("cluster networks are created by the cluster's managers: run this on a manager"))
	}
	return nil
}

// clusterTime is how long an operation waits for this host to join the cluster of an external manager, such as swarm
// mode.
const clusterTime = 10 * time.Second

// awaitManaged waits until this host has joined an externally managed cluster, such as a Docker Swarm. The given
// network needs that cluster. If the host has not joined within clusterTime, awaitManaged returns an Unavailable error.
func (a *Agent) awaitManaged(ctx context.Context, network *cnm.Network) error {
	if a.Member != nil {
		ctx, cancel := context.WithTimeout(ctx, clusterTime)
		defer cancel()
		a.Member.Wait(ctx)
	}
	if a.Member == nil || !a.Member.Address().IsValid() {
		return cnm.E("", cnm.Unavailable, fmt.Errorf("network %q was created by a cluster manager, and this host is not in a cluster: join one first", network.Name))
	}
	return nil
}
