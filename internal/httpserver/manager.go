package httpserver

import (
	"context"
	"errors"
	"fmt"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
)

// This file finds networks in managed clusters, such as a swarm, where the manager may know networks that this host
// does not.

func (s *Server) setManager(r *request) (any, error) {
	in := r.body.(*httpapi.ClusterManager)
	managed := engine.Managed{Plugin: in.Plugin, Address: in.Address, Managers: in.Managers, Port: in.Port, Keys: clusterKeys(in.Keys), NetworkKeys: clusterKeys(in.NetworkKeys)}
	managed.Ingress = (*engine.ManagedIngress)(in.Ingress)
	return nil, s.engine.Cluster().SetManaged(r.Context(), managed)
}

func clusterKeys(keys []httpapi.ClusterKey) (out []cluster.Key) {
	for _, key := range keys {
		out = append(out, cluster.Key{Time: key.Time, Secret: key.Secret})
	}
	return out
}

func (s *Server) endManager(r *request) (any, error) {
	force, err := r.flag("force")
	if err != nil {
		return nil, err
	}
	return nil, s.engine.Cluster().EndManaged(r.Context(), force)
}

// findNetwork finds a network of this host or its cluster. In a managed cluster such as a swarm, it also finds a
// network that only the manager knows, and creates this host's copy of it.
func (s *Server) findNetwork(ctx context.Context, key string) (*engine.Network, error) {
	n, err := s.network(ctx, key)
	if err == nil && s.mayBeStale(n, key) {
		// Ask a swarm manager for the network. ManagedNetwork deletes this host's copy of the network if the copy is
		// stale. If no manager can be reached, the copy is kept, and findNetwork returns it.
		current, askErr := s.engine.Cluster().ManagedNetwork(ctx, key)
		if s.engine.View().Network(n.ID) == nil {
			return current, cnm.Wrap(quote("network", key), askErr)
		}
	}
	if key == "" || !errors.Is(err, cnm.NotFound) || !s.engine.Cluster().Managed() {
		return n, err
	}
	n, there := s.engine.Cluster().ManagedNetwork(ctx, key)
	if errors.Is(there, cnm.NotFound) {
		return nil, cnm.E("", cnm.NotFound, fmt.Errorf("%w; %w", err, there))
	}
	return n, there
}

// mayBeStale reports whether a network found by name is an unused local copy of a swarm network. Such a copy may be out
// of date: while no container uses the network, the manager can delete it and create another with the same name.
func (s *Server) mayBeStale(n *engine.Network, key string) bool {
	return n.Dynamic && !n.Ingress && n.Name == key && s.engine.Cluster().Managed() && !s.engine.View().InUse(n.ID)
}
