package engine

import (
	"context"

	"github.com/docker/libnetwork/internal/swarm/managed"
)

// Types for clusters that are run by an external manager, such as Docker Swarm.
type (
	// Managed describes an externally managed cluster that this host has joined.
	Managed = managed.Config
	// ManagedIngress describes the cluster's ingress network, which carries connections to ports published on all
	// hosts.
	ManagedIngress = managed.Ingress
)

// Managed reports whether SetManaged has made this host part of a cluster.
func (e Cluster) Managed() bool { return e.managed.Joined() }

// SetManaged joins the externally managed cluster that m describes. It can be called again at any time, and applies
// only what changed. Containers keep running if the managing program exits.
func (e Cluster) SetManaged(ctx context.Context, m Managed) error {
	if err := e.needLinux("clusters"); err != nil {
		return err
	}
	return e.managed.Join(ctx, m)
}

// EndManaged leaves the externally managed cluster and deletes this host's copies of its networks. It fails while
// containers are attached to them, unless force is true, which disconnects them.
func (e Cluster) EndManaged(ctx context.Context, force bool) error {
	return e.managed.Leave(ctx, force)
}

// ManagedNetwork looks up a network of the externally managed cluster, such as a Docker Swarm, by name or ID. It makes
// that network available on this host and returns it. The error is NotFound if there is no such network, or if this
// host is not in such a cluster.
func (e Cluster) ManagedNetwork(ctx context.Context, name string) (*Network, error) {
	return e.managed.Network(ctx, name)
}
