package engine

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// ReserveService keeps a service and its VIPs until [Inside.ReleaseService], with or without backends. It creates the
// service if needed, and replaces an earlier reservation of the same owner. The owner's other services lose the reservation's links.
func (e *Engine) ReserveService(ctx context.Context, n *Network, name string, r cnm.Reservation) (err error) {
	defer e.begin("update service")(&err)
	if err := errors.Join(cnm.CheckHostName(name), cnm.CheckReservation(r)); err != nil {
		return err
	}

	if err := e.takeLinks(ctx, n, name, r); err != nil {
		return err
	}

	find := func() cnm.Named { return cnm.DirectoryOf(e.View(), n.ID).Service(name) }
	if find().ID == "" {
		err = e.service.CreateImplied(ctx, n.ID, name, r)
		if !errors.Is(err, cnm.Exists) {
			return err
		}

		// Another host has just created it, for its first backend.
		if e.Shared != nil && e.Shared.Sync(ctx) == nil {
			_ = e.Agent.Local.AwaitLearned(ctx, n.ID) // the first error is returned if the service stays unknown
		}
		if find().ID == "" {
			return err
		}
	}

	return e.editReservations(ctx, n, find(), r.Owner, r)
}

// takeLinks removes the links of a service's new reservation from its owner's other reservations in the network.
func (e *Engine) takeLinks(ctx context.Context, n *Network, name string, taker cnm.Reservation) error {
	isTaken := func(link string) bool { return slices.Contains(taker.Links, link) }

	for service := range cnm.DirectoryOf(e.View(), n.ID).Services() {
		for _, r := range service.Reservations {
			if r.Owner != taker.Owner || slices.Contains(service.Names, name) {
				continue
			}

			r.Links = slices.DeleteFunc(slices.Clone(r.Links), isTaken)
			if err := e.editReservations(ctx, n, *service, r.Owner, r); err != nil {
				return err
			}
		}
	}
	return nil
}

// ReleaseService ends an owner's reservation of a service, if it has one. A service that no user has created or changed is
// deleted once it has neither backends nor reservations.
func (e *Engine) ReleaseService(ctx context.Context, n *Network, id, owner string) (err error) {
	defer e.begin("update service")(&err)
	service := cnm.DirectoryOf(e.View(), n.ID).Get(id)
	if service == nil {
		return nil
	}
	if err := e.editReservations(ctx, n, *service, owner); err != nil {
		return err
	}

	if ep := e.View().Endpoint(id); ep != nil {
		_ = e.service.DeleteUnused(ctx, ep) // it is retried in the background
	}
	return nil
}

// editReservations replaces an owner's reservations of a service. If that changes nothing, the service stays with its host.
func (e *Engine) editReservations(ctx context.Context, n *Network, service cnm.Named, owner string, own ...cnm.Reservation) error {
	replace := func(all []cnm.Reservation) []cnm.Reservation {
		all = slices.DeleteFunc(slices.Clone(all), func(r cnm.Reservation) bool { return r.Owner == owner })
		all = append(all, own...)
		slices.SortFunc(all, func(a, b cnm.Reservation) int { return strings.Compare(a.Owner, b.Owner) })
		return all
	}
	if cnm.SameReservations(replace(service.Reservations), service.Reservations) {
		return nil
	}

	if _, err := e.OwnService(ctx, n, service.ID); err != nil {
		return err
	}
	return e.core.EditEndpoint(ctx, service.ID, func(draft *cnm.Endpoint) error {
		draft.Reservations = replace(draft.Reservations)
		return nil
	})
}

// deleteIdleServices deletes a network's reserved services if nothing else uses the network, so that a project that is gone
// does not keep its network from being deleted.
func (e *Engine) deleteIdleServices(ctx context.Context, n *Network) error {
	v := e.View()
	d := cnm.DirectoryOf(v, n.ID)
	if cnm.HasUsers(v, n.ID) {
		return nil
	}
	for id, r := range cnm.RemotesOf(v, n.ID).All() {
		if one := d.Get(id); !r.HostAccess && (one == nil || !cnm.IsIdle(d, one)) {
			return nil
		}
	}

	for service := range d.Services() {
		ep, err := e.OwnService(ctx, n, service.ID)
		if err == nil {
			const force = false
			err = e.core.DeleteEndpoint(ctx, ep, force)
		}
		if err != nil && !errors.Is(err, cnm.NotFound) {
			return err
		}
	}
	return nil
}
