package engine

import (
	"context"

	"github.com/docker/libnetwork/internal/swarm/managed"
)

// Clusters that have managers of their own.
type (
	// Managed is what another program says of the cluster that it has brought this host into.
	Managed = managed.Config
	// ManagedIngress is the network that carries connections to the ports which all hosts of the cluster publish.
	ManagedIngress = managed.Ingress
)

// Managed reports whether SetManaged has made this host part of a cluster.
func (e Cluster) Managed() bool { return e.managed.Joined() }

// SetManaged makes this host part of a cluster of which another program tells, and may be called again at any time: what is as before
// stays as it is. Containers go on when that program ends.
func (e Cluster) SetManaged(ctx context.Context, m Managed) error {
	if err := e.needLinux("clusters"); err != nil {
		return err
	}
	return e.managed.Join(ctx, m)
}

// EndManaged takes this host out of that cluster, and deletes its copies of the cluster's networks. It is refused while containers are
// there, unless force is true: then they lose their connection.
func (e Cluster) EndManaged(ctx context.Context, force bool) error {
	return e.managed.Leave(ctx, force)
}

// ManagedNetwork has this host know a network of the manager's cluster, by its name or id. NotFound means that there is none, or
// no such cluster.
func (e Cluster) ManagedNetwork(ctx context.Context, name string) (*Network, error) {
	return e.managed.Network(ctx, name)
}
