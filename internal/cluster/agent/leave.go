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
// its local copies of those networks. It closes the containers that lose policies; see [cnm.Closure].
func (a *Agent) Leave(ctx context.Context) (err error) {
	a.following.Lock()
	defer a.following.Unlock()
	defer func() { a.left = err == nil }() // stops syncNetworks from copying the networks again

	a.adopting.Lock() // a service that is adopted now would keep its network in use
	defer a.adopting.Unlock()

	if err := a.TransferServices(ctx); err != nil {
		return err
	}

	const force, localOnly = true, true
	networks, endpoints := a.clusterNetworks()
	for _, ep := range endpoints {
		switch {
		case ep.Balanced: // a service lives on at its next host, so delete only the local record
			err = a.core.ForgetService(ctx, ep.ID)
		case ep.SandboxID != "":
			err = a.disconnect(ctx, ep.SandboxID)
		default:
			err = a.core.DeleteEndpoint(ctx, ep, force)
		}
		if err != nil && !errors.Is(err, cnm.NotFound) {
			return cnm.Wrap(fmt.Sprintf("delete endpoint %q", ep.Name), err)
		}
	}
	for _, n := range networks {
		if err := a.core.DeleteNetwork(ctx, n.ID, localOnly); err != nil && !errors.Is(err, cnm.NotFound) {
			return cnm.Wrap(fmt.Sprintf("forget network %q", n.Name), err)
		}
	}

	// Delete the cached copy of the cluster store, and this host's list of claimed addresses.
	return errors.Join(a.Table.Discard(ctx), a.claims.Discard(ctx))
}

// MayLeave returns an error if this host still has endpoints on cluster networks. A service's endpoint does not count
// if another host can take the service over, or if only a reservation may keep it.
func (a *Agent) MayLeave() error {
	_, endpoints := a.clusterNetworks()
	var blocking []*cnm.Endpoint
	for _, ep := range endpoints {
		if isDeclared(ep) && a.isWorker() {
			return errWorkerManages(ep)
		}
		transferableService := ep.Balanced && a.hasHeir()
		if !transferableService && !cnm.IsReserved(ep) {
			blocking = append(blocking, ep)
		}
	}
	if len(blocking) > 0 {
		return cnm.E("", cnm.Forbidden, newInUseError(a.core.View(), blocking))
	}
	return nil
}

// errWorkerManages returns the error for a worker host that cannot leave because it manages a declared (explicitly
// created) service. A worker may not transfer such a service, but stored data may assign one to it.
func errWorkerManages(service *cnm.Endpoint) error {
	return cnm.E("", cnm.Forbidden, fmt.Errorf(
		`this worker manages service %q, and cannot hand it over; first remove this host with "dnet cluster rm --force" on an administrator host`,
		service.Name))
}

// AwaitHeir waits until another host can take over this host's declared services. It returns at once if this host has no
// such service, or is the cluster's only host.
func (a *Agent) AwaitHeir(ctx context.Context) error {
	_, endpoints := a.clusterNetworks()
	i := slices.IndexFunc(endpoints, isDeclared)
	if i < 0 {
		return nil
	}
	if a.isWorker() {
		return errWorkerManages(endpoints[i])
	}
	ready := func() bool { return len(a.Table.Others()) == 0 || (a.Table.Synced() && a.hasHeir()) }
	if a.Table.Await(ctx, ready) != nil {
		return cnm.E("", cnm.Unavailable, fmt.Errorf("this host manages service %q, and cannot hand it to another host without quorum", endpoints[i].Name))
	}
	return nil
}

// RemoveHost revokes another host's access to the cluster, then frees its names and addresses. The local host takes
// over the removed host's services. A service whose record is invalid is deleted. Without force, it refuses a host that
// was seen recently.
func (a *Agent) RemoveHost(ctx context.Context, h cluster.Host, force bool) error {
	if err := a.Table.Revoke(ctx, h, force); err != nil {
		return err
	}

	// Adopt the services now. Otherwise their VIPs would look like leftover claims of the local host.
	inherited, err := a.Table.PassServices(ctx, h.ID)
	for _, service := range inherited {
		if err := a.adopt(ctx, service.NetworkID, service.ID); err != nil {
			a.options.Log.Warn("cannot take over a service of a removed host; retrying", "error", err)
		}
	}
	if err != nil { // checked only now, because PassServices may have transferred some services before it failed
		return err
	}

	if a.options.Transient { // a single-operation engine cannot track other hosts' acknowledgements, so free the addresses at once
		return a.Table.ForgetHost(ctx, h.ID, a.pools.ReleaseNode)
	}
	// An overlay address can be reused only after all hosts have acknowledged its release.
	return a.Table.ForgetHost(ctx, h.ID, a.claims.ReleaseHost)
}
