package store

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
)

// A service belongs to its network. One host keeps its record and publishes it, and any host can take that over in one commit,
// whether or not the other one runs.

// keyServices never exists. Workers may not delete it, so doing that refuses them a service before anything changes.
const keyServices = "global/services"

// MayDeclare returns an error if this host may have only the services that its containers imply.
func (t *Table) MayDeclare(ctx context.Context) error {
	return t.store.Update(ctx, func(tx cnm.Tx) error { return tx.Delete(keyServices) })
}

func takenKey(node, id string) string { return keyTaken + node + "/" + id }

// dropExecCheck removes an exec health check from a shared record. No host creates one on a cluster network, so it is forged, and
// would run as root on the host that takes the service over.
func dropExecCheck(p *cluster.Place) {
	if strings.HasPrefix(p.HealthCheck, cnm.CheckByProgram) {
		p.HealthCheck = ""
	}
}

// HandOver gives a service to a host, which adopts it when it sees that. Move transfers the VIPs in the same commit. The host that
// had it must be able to give it up, unless it is being removed.
func (t *Table) HandOver(ctx context.Context, networkID, id, to string, removed bool, move func(cnm.Tx, *cluster.Place) error) error {
	return t.store.Update(ctx, func(tx cnm.Tx) error {
		p, err := getPlace(tx, placeKey(networkID, id))
		switch {
		case err != nil:
			return err
		case p == nil || !p.Service:
			return cnm.E("", cnm.NotFound, errors.New("the service has just been deleted"))
		case p.Node == to:
			return nil
		case p.Node != t.Node && !removed:
			if err := t.needsCurrent(p.Node, "hand a service to another host"); err != nil {
				return err
			}
		}
		if err := t.checkHandOver(tx, p); err != nil {
			return err
		}
		if to == t.Node {
			err = tx.Delete(takenKey(to, id))
		}
		return errors.Join(err, move(tx, &p.Place), put(tx, takenKey(p.Node, id), count{Schema: cluster.FirstVersion}),
			p.edit(tx, func(p *cluster.Place) {
				p.Node, p.HandedOver = to, true
				dropExecCheck(p) // the new owner may run a release that does not
			}))
	})
}

// HandedOver returns a service that this host has been given and has not published yet; nil if there is none.
func (t *Table) HandedOver(ctx context.Context, networkID, id string) (out *cluster.Place, err error) {
	err = t.store.View(ctx, func(tx cnm.Tx) error {
		p, err := getPlace(tx, placeKey(networkID, id))
		if p != nil && p.Node == t.Node && p.HandedOver {
			out = &p.Place
			dropExecCheck(out)
		}
		return err
	})
	return out, err
}

// KeepsService returns an error if this host's record of a service may be outdated.
func (t *Table) KeepsService(ctx context.Context, id string) error {
	return t.store.View(ctx, func(tx cnm.Tx) error {
		return absent(tx, takenKey(t.Node, id), cnm.E("", cnm.Conflict, errors.New("another host has just changed the service; try again")))
	})
}

// ForgetTaken deletes this host's records of the services that other hosts have taken over.
func (t *Table) ForgetTaken(ctx context.Context) error {
	taken, err := t.list(ctx, takenKey(t.Node, ""))
	for _, entry := range taken {
		if err := t.forgetService(ctx, idOf(entry.Key)); err != nil {
			return fmt.Errorf("service %q, which another host has taken over: %w", idOf(entry.Key), err)
		}
		// A comparison that still has the record must find the key.
		unlock, err := t.lockPublishing(ctx)
		if err != nil {
			return err
		}
		err = t.store.Update(ctx, func(tx cnm.Tx) error { return tx.Delete(entry.Key) })
		if unlock(); err != nil {
			return err
		}
		t.Look()
	}
	return err
}

// forgetService deletes this host's record of a service. The view must have its successor first, or clients would lose the VIP for a moment.
func (t *Table) forgetService(ctx context.Context, id string) error {
	if ep := t.local.Core.View().Endpoint(id); ep != nil {
		if err := t.local.AwaitLearned(ctx, ep.NetworkID); err != nil {
			return err
		}
	}
	return t.local.Core.ForgetService(ctx, id)
}
