package service

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
)

// canSettle reports whether the daemon may currently create and delete a network's implied services, which exist only
// while they have backends. It returns false for a cluster network without quorum. A service therefore keeps its VIP if
// its last backend restarts while there is no quorum.
func (f *Feature) canSettle(n *cnm.Network) bool {
	if n.Scope != cnm.Global || n.Dynamic || !f.Watching {
		return true
	}
	c := f.Core.View().Cluster()
	return c.Live && c.Outage == ""
}

// CreateImplied creates a service that is deleted when it has neither backends nor reservations.
func (f *Feature) CreateImplied(ctx context.Context, networkID, name string, reservations ...cnm.Reservation) error {
	service, err := core.DraftEndpoint(cnm.Endpoint{Name: name, NetworkID: networkID, Balanced: true, Implied: true, Reservations: reservations})
	if err != nil {
		return err
	}
	return f.Core.CreateEndpoint(ctx, service)
}

// reconcileImplied creates the named service as an implied service if it has backends but does not exist. It deletes an
// implied service of this host that has no backends left, no reservation, and no claim on a published port.
func (f *Feature) reconcileImplied(ctx context.Context, networkID, name string) error {
	if n := f.Core.View().Network(networkID); n != nil && !f.canSettle(n) {
		return core.ErrPending
	}

	f.settling.Lock()
	defer f.settling.Unlock()

	f.updateCatalog(networkID) // the catalog must see a backend leave before it sees the service deleted

	v := f.Core.View()
	d := cnm.DirectoryOf(v, networkID)
	exists := d.IsService(name)
	hasBackends := d.HasBackends(name)

	var localService *cnm.Endpoint // the service, if this host manages it
	for candidate := range d.ServicesCalled(name) {
		if candidate.Host == "" && slices.Contains(candidate.Names, name) {
			localService = v.Endpoint(candidate.ID)
		}
	}
	deletable := localService != nil && localService.Implied && len(localService.PortClaims)+len(localService.Reservations) == 0

	var err error
	switch {
	case hasBackends && !exists:
		err = f.CreateImplied(ctx, networkID, name)
	case !hasBackends && deletable:
		err = f.Core.DeleteImplied(ctx, localService.ID)
	}

	if errors.Is(err, cnm.Exists) {
		f.Log.Debug("another host is creating the service", "service", name, "network", networkID, "error", err)
		return core.ErrPending // retry, because the other host's creation may still fail
	}
	if errors.Is(err, cnm.NotFound) { // the network or the service has just been deleted
		return nil
	}
	return cnm.Wrap(fmt.Sprintf("service %q", name), err)
}

// DeleteUnused deletes an implied service at once if it has lost its last backend. Follow does so too, but only after
// the backend's removal has become visible, so a caller may still find the unused service.
func (f *Feature) DeleteUnused(ctx context.Context, service *cnm.Endpoint) error {
	return f.reconcileImplied(ctx, service.NetworkID, service.Name)
}

// settleAll creates the missing services for this host's backends in a network, and deletes this host's implied
// services that have no backends left. It also resolves VIP conflicts. It continues after an error, and returns them
// all.
func (f *Feature) settleAll(ctx context.Context, networkID string) error {
	err := f.resolveConflicts(ctx, networkID)

	v := f.Core.View()
	serviceNames := make(map[string]bool)
	for _, ep := range v.EndpointsOf(networkID) {
		switch {
		case ep.Implied && !cnm.IsReserved(ep):
			serviceNames[ep.Name] = true
		case ep.Service != "" && ep.SandboxID != "":
			serviceNames[ep.Service] = true
		}
	}

	for name := range serviceNames {
		if d := cnm.DirectoryOf(v, networkID); !d.IsService(name) || !d.HasBackends(name) {
			err = errors.Join(err, f.reconcileImplied(ctx, networkID, name))
		}
	}
	return err
}
