package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
)

// clusterNetworks returns the cluster networks and this host's endpoints in them. It omits the endpoints that give the
// host's own processes access to a network.
func (a *Agent) clusterNetworks() (networks []*cnm.Network, endpoints []*cnm.Endpoint) {
	v := a.core.View()
	for _, n := range v.Networks() {
		if n.Scope == cnm.Global {
			networks, endpoints = append(networks, n), append(endpoints, v.EndpointsOf(n.ID)...)
		}
	}
	return networks, slices.DeleteFunc(endpoints, v.IsHostAccess)
}

// Leave transfers this host's services to another host, then deletes its remaining endpoints on cluster networks and
// its local copies of those networks.
func (a *Agent) Leave(ctx context.Context) (err error) {
	a.following.Lock()
	defer a.following.Unlock()
	defer func() { a.left = err == nil }()
	if err := a.TransferServices(ctx); err != nil {
		return err
	}
	networks, endpoints := a.clusterNetworks()
	for _, ep := range endpoints {
		if err := a.core.DeleteEndpoint(ctx, ep, true); err != nil && !errors.Is(err, cnm.NotFound) {
			return cnm.Wrap(fmt.Sprintf("delete endpoint %q", ep.Name), err)
		}
	}
	for _, n := range networks {
		if err := a.core.DeleteNetwork(ctx, n.ID, true); err != nil && !errors.Is(err, cnm.NotFound) {
			return cnm.Wrap(fmt.Sprintf("forget network %q", n.Name), err)
		}
	}
	return errors.Join(a.Table.Discard(ctx), a.claims.Discard(ctx))
}

// MayLeave returns an error if this host still has endpoints on cluster networks. A service's endpoint does not count
// if another host can take the service over.
func (a *Agent) MayLeave() error {
	_, all := a.clusterNetworks()
	var left []*cnm.Endpoint
	for _, ep := range all {
		if !ep.Balanced || a.heir() == "" {
			left = append(left, ep)
		}
	}
	if len(left) > 0 {
		return cnm.E("", cnm.Forbidden, fmt.Errorf("%d endpoints of this host are on cluster networks, such as %q; delete them first", len(left), left[0].Name))
	}
	return nil
}

// AwaitHeir waits until another host can take over this host's declared services. It returns at once if this host has no
// such service, or is the cluster's only host.
func (a *Agent) AwaitHeir(ctx context.Context) error {
	_, endpoints := a.clusterNetworks()
	i := slices.IndexFunc(endpoints, isDeclared)
	if i < 0 {
		return nil
	}
	ready := func() bool { return len(a.Table.Others()) == 0 || (a.Table.Synced() && a.heir() != "") }
	if a.Table.Await(ctx, ready) != nil {
		return cnm.E("", cnm.Unavailable, fmt.Errorf("this host manages service %q, and cannot hand it to another host without quorum", endpoints[i].Name))
	}
	return nil
}

// RemoveHost revokes another host's access to the cluster, then frees its names and addresses. The local host takes
// over the removed host's services. With force, a service whose record is invalid is deleted.
func (a *Agent) RemoveHost(ctx context.Context, h cluster.Host, force bool) error {
	if err := a.Table.Revoke(ctx, h, force); err != nil {
		return err
	}
	networks, _ := a.clusterNetworks()
	for _, n := range networks {
		for id, p := range a.Table.RemoteEndpoints(n.ID) {
			own := a.core.View().Endpoint(id)
			collides := own != nil && (!own.Balanced || own.NetworkID != n.ID)
			if !p.Service || p.Node != h.ID || collides {
				continue // skip endpoints that are not services of the removed host, or whose ID collides with a local endpoint's
			}
			switch err := a.takeService(ctx, n, id, true); {
			case err == nil, errors.Is(err, cnm.NotFound):
			case force && (errors.Is(err, cnm.Invalid) || errors.Is(err, cnm.Unsupported) || errors.Is(err, cnm.Internal)):
				a.options.Log.Warn("cannot take over a service of a removed host", "service", p.Name, "network", n.Name, "error", err)
			default:
				return cnm.Wrap(fmt.Sprintf("take over its service %q", p.Name), err)
			}
		}
	}
	if a.options.Transient { // a single-operation engine cannot track other hosts' acknowledgements, so free the addresses at once
		return a.Table.ForgetHost(ctx, h.ID, a.pools.ReleaseNode)
	}
	return a.Table.ForgetHost(ctx, h.ID, a.claims.ReleaseHost)
}
