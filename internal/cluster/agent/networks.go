package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
)

// syncNetworks makes this host's copies of cluster networks match the cluster store. It compares contents rather than
// revision numbers, because restoring a backup can lower the revisions. It rereads each record before acting, because
// the store watch may lag behind this host's own operations.
func (a *Agent) syncNetworks(ctx context.Context) error {
	a.following.Lock()
	defer a.following.Unlock()
	stored := a.Table.Networks() // nil until the cluster store has answered
	if a.left || stored == nil || a.Table.Failing() {
		return nil // a.Table queues another sync when the cluster store is reachable again
	}
	defer a.markMatched() // wakes those who wait for the first sync; see Matched

	// First resolve the changes that the daemon's previous run left incomplete.
	for len(a.unsettled) > 0 {
		if err := a.resolveInterruptedChange(ctx, a.unsettled[0]); errors.Is(err, cnm.Conflict) || a.Table.Failing() {
			return core.ErrPending
		}
		a.unsettled = a.unsettled[1:] // ignore other errors here: the outbox (the retry queue) reports them
	}

	var errs []error
	var pending error // core.ErrPending if the queue should retry without reporting a failure
	recordResult := func(name string, err error) {
		if errors.Is(err, cnm.Conflict) || (err != nil && a.Table.Failing()) {
			pending = core.ErrPending
		} else {
			errs = append(errs, cnm.Wrap(fmt.Sprintf("network %q", name), err))
		}
	}

	localNetworks, _ := a.clusterNetworks()
	for _, n := range localNetworks { // handle deleted networks first, because a new network may reuse a deleted one's name or subnet
		if _, exists := stored[n.ID]; !exists {
			recordResult(n.Name, a.missing(ctx, n.ID))
		}
	}

	// Copy new networks, and update changed policies. n is nil if the stored record cannot be decoded.
	for _, id := range slices.Sorted(maps.Keys(stored)) {
		switch n, localCopy := stored[id], a.core.View().Network(id); {
		case localCopy == nil:
			recordResult(cmp.Or(n, &cnm.Network{Name: id}).Name, a.copyNetwork(ctx, id)) // without n, report the ID
		case n == nil || !cnm.SamePolicies(n, localCopy):
			recordResult(localCopy.Name, a.syncPolicies(ctx, id))
		}
	}

	a.claims.Changed() // queues an update of this host's address reservations
	return cmp.Or(errors.Join(errs...), pending)
}

func (a *Agent) copyNetwork(ctx context.Context, id string) error {
	n, err := a.Table.ReadNetwork(ctx, id)
	if n == nil {
		return err
	}
	n.Schema = cnm.SchemaVersion
	err = a.core.CreateNetwork(ctx, n, true)
	a.Table.NoteCopy(id, err)
	return err
}

func unlessDeleted(id string, err error) error {
	if errors.Is(err, cnm.ErrNoSuchNetwork(id)) {
		return nil
	}
	return err
}

// missing handles a cluster network that exists on this host but not in the cluster store. If the network is unused,
// the local copy is deleted. If it is in use, it is written back to the store. A network in use can be missing because
// the store was restored from an older backup, or because a container started in the network during a loss of quorum.
func (a *Agent) missing(ctx context.Context, id string) error {
	wasInUse := a.core.View().InUse(id)
	if wasInUse {
		if err := a.Table.ForgetTaken(ctx); err != nil { // the network may be in use only by services that were deleted
			return err
		}
	}
	unused := false
	err := a.core.WithNetwork(ctx, id, func(n *cnm.Network) error {
		if stored, err := a.Table.ReadNetwork(ctx, id); stored != nil || err != nil {
			return err
		}
		if unused = !a.core.View().InUse(id); unused {
			return nil
		}
		if !wasInUse { // this host may just have adopted a service that was deleted with the network
			return cnm.E("", cnm.Conflict, errors.New("it has just come into use"))
		}
		if err := a.makeRoom(ctx, n); err != nil {
			return fmt.Errorf("is in use on this host, but the cluster store has lost it: %w; remove the containers of one of the two networks", err)
		}
		return a.reclaim(ctx, n)
	})
	if unused {
		err = a.core.DeleteNetwork(ctx, id, true)
	}
	return unlessDeleted(id, err)
}

// reclaim writes a network that the cluster store has lost back to the store, together with its address pools.
func (a *Agent) reclaim(ctx context.Context, n *cnm.Network) error {
	err := a.eachPool(ctx, n, func(subnet cnm.Subnet) error {
		requests := []cnm.AddressRequest{{PoolID: subnet.Pool.ID, Address: subnet.Gateway.Addr(), Gateway: true}}
		for _, address := range subnet.Aux {
			requests = append(requests, cnm.AddressRequest{PoolID: subnet.Pool.ID, Address: address})
		}
		for _, r := range requests {
			if !r.Address.IsValid() || r.Address.IsUnspecified() {
				continue
			}
			if _, err := a.pools.RequestAddress(ctx, r); err != nil && !errors.Is(err, cnm.Exists) {
				return err
			}
		}
		return nil
	})
	if err == nil {
		err = a.Table.ClaimNetwork(ctx, n)
	}
	if err != nil {
		return fmt.Errorf("the cluster store has lost it, and refuses to store it again; disconnect its containers here: %w", err)
	}
	a.options.Log.Warn("the cluster store lacked a network of this host, which has claimed it again", "network", n.Name)
	a.claims.Verify()
	a.Table.SyncAll()
	return nil
}

// eachPool reserves each subnet of n in the cluster store, and then calls the given function with that subnet. It fails
// if another network has the subnet. It does nothing unless n uses the cluster's address space.
func (a *Agent) eachPool(ctx context.Context, n *cnm.Network, do func(cnm.Subnet) error) error {
	_, space, err := a.pools.AddressSpaces(ctx)
	if err != nil || n.IPAM.Driver != "default" || n.IPAM.AddressSpace != space {
		return err
	}
	for _, subnet := range slices.Concat(n.Subnets4, n.Subnets6) {
		if _, err := a.pools.RequestPool(ctx, cnm.RequestFor(n, subnet)); err != nil {
			return err
		}
		if err := do(subnet); err != nil {
			return err
		}
	}
	return nil
}

// Deliver handles a message from the outbox (the persistent retry queue) about an interrupted change to a network. The
// change may have reached only the local store, or only the cluster store. Deliver makes the cluster store match the
// local records, by completing the change or rolling it back.
//
// It also handles the messages about an endpoint's move to another host, and about a change to a service.
func (a *Agent) Deliver(ctx context.Context, m *cnm.Message) error {
	if a.Table == nil {
		return nil // drop the message: this host has left the cluster since the message was queued
	}
	if m.Claim == cnm.ClaimMove {
		return a.takeBack(ctx, m) // recreates the endpoint here, unless the move has succeeded
	}
	if o := a.Table.Outage(); o != nil {
		return cnm.E("", cnm.Unavailable, o.Err) // the outbox retries later
	}
	if changesService(m) {
		return a.publishService(ctx, m)
	}

	a.following.Lock()
	defer a.following.Unlock()
	return a.resolveInterruptedChange(ctx, m)
}

// resolveInterruptedChange makes the cluster store agree with this host after a network change that may have reached
// only one of the two. The outbox message m describes the change. An interrupted creation or deletion is undone in the
// cluster store, and an interrupted policy change is completed there.
func (a *Agent) resolveInterruptedChange(ctx context.Context, m *cnm.Message) error {
	id := m.Network.ID
	if m.Claim == cnm.ClaimCreate {
		return a.withdraw(ctx, m.Network)
	}
	return a.core.WithNetwork(ctx, id, func(n *cnm.Network) error {
		stored, err := a.Table.ReadNetwork(ctx, id)
		if err != nil {
			return err
		}

		switch {
		case m.Claim == cnm.ClaimDelete && stored == nil:
			return a.reclaim(ctx, n)
		case m.Claim == cnm.ClaimPolicies && stored != nil:
			committedLocally := n.PolicyRevision == m.Network.PolicyRevision
			storeIsOneBehind := stored.PolicyRevision == n.PolicyRevision-1
			// If the store has changes that n lacks, syncPolicies merges the two instead.
			if committedLocally && storeIsOneBehind && cnm.IncludesPolicyChanges(n, stored) {
				return a.Table.ChangePolicies(ctx, stored.PolicyRevision, n)
			}
		}
		return nil
	})
}

// withdraw removes a network from the store after its creation failed, unless a host has started using it.
func (a *Agent) withdraw(ctx context.Context, n *cnm.Network) error {
	stored, err := a.Table.ReadNetwork(ctx, n.ID)
	if stored == nil || !stored.Created.Equal(n.Created) || a.core.View().InUse(n.ID) {
		return err
	}
	if err := a.Table.ReleaseNetwork(ctx, n); err != nil {
		return err
	}
	return a.eachPool(ctx, n, func(subnet cnm.Subnet) error { return a.IPAM.ReleasePool(ctx, subnet.Pool.ID) })
}
