package service

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
)

// resolveConflicts handles this host's services whose VIP another endpoint has too. That happens if the VIP was
// reallocated after a backup, and the cluster store is then restored.
//
// Only networks that use the cluster's own IPAM are checked. There, a worker cannot publish an address without its
// claim, so it cannot force a service off its VIP.
func (f *Feature) resolveConflicts(ctx context.Context, networkID string) (err error) {
	v := f.Core.View()
	n := v.Network(networkID)
	if n == nil || n.Scope != cnm.Global || n.Dynamic || n.IPAM.Driver != cnm.DefaultIPAM {
		return nil
	}
	for _, ep := range v.EndpointsOf(networkID) {
		if !ep.Balanced {
			continue
		}
		switch vip := sharedVIP(v, ep); {
		case !vip.IsValid():
		case ep.Implied:
			err = errors.Join(err, f.recreate(ctx, n, ep, vip))
		default: // clients may be configured with this VIP, so only the user may change it
			err = errors.Join(err, cnm.E("", cnm.Conflict,
				fmt.Errorf("service %q: another endpoint has its VIP %s; delete one of them, and create it again", ep.Name, vip)))
		}
	}
	return err
}

// sharedVIP returns a VIP of the service that another endpoint has too, or the zero Addr if there is none.
func sharedVIP(v *cnm.View, service *cnm.Endpoint) netip.Addr {
	d := cnm.DirectoryOf(v, service.NetworkID)
	for _, vip := range cnm.Addresses(service) {
		for other := range d.At(vip) {
			if own := d.Get(service.ID); own != nil && other.ID != service.ID && !other.Ended && !lendsAddress(v, service, own, other) {
				return vip
			}
		}
	}
	return netip.Addr{}
}

// lendsAddress reports whether a container had the name's address before that became the service's first VIP; see [cnm.KeptName].
func lendsAddress(v *cnm.View, service *cnm.Endpoint, own, container *cnm.Named) bool {
	isBackend, _ := own.ServedBy(*container)
	n := v.Network(service.NetworkID)

	return isBackend && n != nil && slices.ContainsFunc(container.Addresses, n.KeptNames.Has)
}

// recreate deletes an implied service and creates it again, which allocates a new VIP.
func (f *Feature) recreate(ctx context.Context, n *cnm.Network, service *cnm.Endpoint, vip netip.Addr) error {
	if !f.canSettle(n) { // the cluster has no quorum
		return core.ErrPending
	}

	const force = false
	if err := f.Core.DeleteEndpoint(ctx, service, force); err != nil && !errors.Is(err, cnm.NotFound) {
		return cnm.Wrap(fmt.Sprintf("service %q", service.Name), err)
	}
	f.Log.Warn("another endpoint has the VIP of a service, which gets a new VIP", "service", service.Name, "network", n.Name, "vip", vip)
	if cnm.IsReserved(service) {
		return f.CreateImplied(ctx, n.ID, service.Name, service.Reservations...)
	}
	return f.reconcileImplied(ctx, n.ID, service.Name)
}
