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

// syncNetworks syncs this host's copies of cluster networks with the store. It compares contents rather than
// revisions, since a store restored from a backup goes back in time. It rereads each record before acting, because the
// watch may lag behind this host's own operations.
func (a *Agent) syncNetworks(ctx context.Context) error {
	a.following.Lock()
	defer a.following.Unlock()
	there := a.Table.Networks()
	if a.left || there == nil || a.Table.Away() {
		return nil // the table queues this again when the store is back
	}
	defer a.markMatched()
	for len(a.unsettled) > 0 {
		if err := a.settle(ctx, a.unsettled[0]); errors.Is(err, cnm.Conflict) || a.Table.Away() {
			return core.ErrPending
		}
		a.unsettled = a.unsettled[1:] // the outbox reports other errors
	}
	var errs []error
	var pending error
	note := func(name string, err error) {
		if errors.Is(err, cnm.Conflict) || err != nil && a.Table.Away() {
			pending = core.ErrPending
		} else {
			errs = append(errs, cnm.Wrap(fmt.Sprintf("network %q", name), err))
		}
	}
	own, _ := a.clusterNetworks()
	for _, n := range own { // first, since a new network may reuse a deleted one's name or subnet
		if _, exists := there[n.ID]; !exists {
			note(n.Name, a.missing(ctx, n.ID))
		}
	}
	for _, id := range slices.Sorted(maps.Keys(there)) {
		switch n, copied := there[id], a.core.View().Network(id); {
		case copied == nil:
			note(cmp.Or(n, &cnm.Network{Name: id}).Name, a.copyNetwork(ctx, id))
		case n == nil || !cnm.SamePolicies(n, copied):
			note(copied.Name, a.takePolicies(ctx, id))
		}
	}
	a.claims.Changed()
	return cmp.Or(errors.Join(errs...), pending)
}

func (a *Agent) copyNetwork(ctx context.Context, id string) error {
	n, err := a.Table.ReadNetwork(ctx, id)
	if n == nil {
		return err
	}
	n.Schema = cnm.SchemaVersion
	return a.core.CreateNetwork(ctx, n, true)
}

func (a *Agent) takePolicies(ctx context.Context, id string) error {
	err := a.core.TakePolicies(ctx, id, func(own *cnm.Network) (*cnm.Network, error) {
		n, err := a.Table.ReadNetwork(ctx, id)
		if n != nil && n.PolicyRevision < own.PolicyRevision {
			a.options.Log.Warn("the cluster store has earlier policies than this host, as after a restore; they are in force again", "network", n.Name)
		}
		return n, err
	})
	return unlessDeleted(id, err)
}

func unlessDeleted(id string, err error) error {
	if errors.Is(err, cnm.ErrNoSuchNetwork(id)) {
		return nil
	}
	return err
}

// missing handles a cluster network that this host has but the cluster store lacks. It deletes the local copy of an
// unused network, and writes a network that is in use back to the store. The latter is needed if the store was restored
// from an older backup, or if a container started in the network during a loss of quorum.
func (a *Agent) missing(ctx context.Context, id string) error {
	if a.core.View().InUse(id) {
		if err := a.Table.ForgetTaken(ctx); err != nil { // another host may have deleted its services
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
		return a.reclaim(ctx, n)
	})
	if unused {
		err = a.core.DeleteNetwork(ctx, id, true)
	}
	return unlessDeleted(id, err)
}

// reclaim writes a network and its pools to the store again.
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
	a.Table.Look()
	return nil
}

// eachPool calls the do function for each subnet of n, provided that n uses the cluster's address space. Before each
// call it makes sure that the cluster store assigns the subnet to n. It fails if another network has the subnet.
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

// Deliver resolves an interrupted network change, described by an outbox message, that may have reached only the local
// store or only the cluster store. It completes or rolls back the change in the cluster store to match the local
// records.
func (a *Agent) Deliver(ctx context.Context, m *cnm.Message) error {
	if a.Table == nil {
		return nil // this host has left that cluster
	}
	if m.Claim == cnm.ClaimMove {
		return a.takeBack(ctx, m)
	}
	if o := a.Table.Outage(); o != nil {
		return cnm.E("", cnm.Unavailable, o.Err)
	}
	a.following.Lock()
	defer a.following.Unlock()
	return a.settle(ctx, m)
}

func (a *Agent) settle(ctx context.Context, m *cnm.Message) error {
	id := m.Network.ID
	if m.Claim == cnm.ClaimCreate {
		return a.withdraw(ctx, m.Network)
	}
	return a.core.WithNetwork(ctx, id, func(n *cnm.Network) error {
		stored, err := a.Table.ReadNetwork(ctx, id)
		switch {
		case err != nil:
		case m.Claim == cnm.ClaimDelete && stored == nil:
			err = a.reclaim(ctx, n)
		case m.Claim == cnm.ClaimPolicies && stored != nil && n.PolicyRevision == m.Network.PolicyRevision && stored.PolicyRevision == n.PolicyRevision-1:
			err = a.Table.ChangePolicies(ctx, stored.PolicyRevision, n)
		}
		return err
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
