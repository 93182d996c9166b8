package agent

import (
	"context"
	"errors"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core/outbox"
	"github.com/docker/libnetwork/internal/util/undo"
)

// Reserve implements cnm.Feature. It reserves the names of new cluster networks and endpoints in the cluster store. The
// local store is authoritative. If the process dies between the writes to the two stores, a message in the persistent
// retry queue (the outbox) later corrects the cluster store.
func (a *Agent) Reserve(ctx context.Context, u *undo.Stack, v *cnm.View, c *cnm.Change) error {
	if a.Table == nil || c.Repair || c.LocalOnly {
		return nil // there is no cluster store, or the change concerns only this host's kernel state or copies
	}
	if err := a.checkUnencrypted(v.With(c), c); err != nil {
		return err
	}

	// In an outbox.Call, Back is the stored message that undoes Do after a crash. Open selects the errors after which
	// Do is undone too, because it may have taken effect.
	for _, p := range c.Networks {
		var err error
		switch {
		case (p.Is != nil && p.Is.Scope != cnm.Global) || (p.Was != nil && p.Was.Scope != cnm.Global):
			// A single-host network has no record in the cluster store.
		case p.Was == nil: // created
			err = a.options.Outbox.Make(ctx, u, c, outbox.Call{
				Do:   func(ctx context.Context) error { return a.Table.ClaimNetwork(ctx, p.Is) },
				Undo: func(ctx context.Context) error { return a.Table.ReleaseNetwork(ctx, p.Is) },
				Open: outbox.IsAway, Back: &cnm.Message{Claim: cnm.ClaimCreate, Network: p.Is},
			})
		case p.Is == nil: // deleted; if that takes effect despite an error, syncNetworks finds the network missing
			err = a.options.Outbox.Make(ctx, u, c, outbox.Call{
				Do:   func(ctx context.Context) error { return a.Table.ReleaseNetwork(ctx, p.Was) },
				Undo: func(ctx context.Context) error { defer a.Table.SyncAll(); return a.Table.ClaimNetwork(ctx, p.Was) },
				Open: func(error) bool { return false }, Back: &cnm.Message{Claim: cnm.ClaimDelete, Network: p.Was},
			})
		case p.Was.PolicyRevision != p.Is.PolicyRevision:
			a.changePolicies(u, c, p)
		}
		if err != nil {
			return err
		}
	}

	after := v.With(c)
	a.changeServices(u, v, c)
	if err := a.checkUnused(ctx, after, c); err != nil {
		return err
	}

	policiesUpdated := make(map[string]bool) // by network ID; reserveEndpoints fills it for catchUp
	if err := a.reserveEndpoints(ctx, u, after, c, policiesUpdated); err != nil {
		return err
	}
	if a.options.Transient {
		return nil // a single-operation engine does not watch the store, so it cannot catch up
	}
	return a.catchUp(ctx, u, after, c, policiesUpdated)
}

// catchUp waits until the local copy of the cluster store is up to date, if the change attaches this host's first
// container to an overlay network. In a stale copy, a reused address would still have the DNS names and policy
// permissions of its previous container. It also waits if the copy shows the container's address on another host: the
// other hosts reuse addresses without this host's acknowledgement while it is down.
//
// It also updates the network's policies, unless policiesUpdated has the network's ID.
func (a *Agent) catchUp(
	ctx context.Context, u *undo.Stack, after *cnm.View, c *cnm.Change, policiesUpdated map[string]bool,
) error {
	for _, p := range c.Endpoints {
		if !cnm.Joins(p) {
			continue
		}
		n := after.Network(p.Is.NetworkID)
		clusterOverlay := isGlobal(n) && n.TunnelID != 0 && !n.Dynamic
		if !clusterOverlay {
			continue
		}

		// Awaited is true if a container already runs here, so that other hosts wait for this one before they reuse an
		// address.
		copyIsCurrent := a.Table.Awaited(n.ID) && !a.heldElsewhere(p.Is)
		if copyIsCurrent {
			continue
		}

		if p.Was != nil { // a new endpoint was marked when its name was claimed
			var err error
			if policiesUpdated[n.ID], err = a.markStarting(ctx, u, c, p.Is); err != nil {
				return err
			}
		}

		err := a.Table.CatchUp(ctx, n.ID)
		if err == nil && !policiesUpdated[n.ID] { // quorum has just returned
			err = a.fetchAndApplyPolicies(ctx, c, n.ID)
		}
		if errors.Is(err, cnm.Unavailable) && !a.heldElsewhere(p.Is) {
			// Without quorum, let the container start, but block other hosts' traffic until the copy has caught up.
			err = a.claims.Isolate(ctx, n.ID)
		}
		if err == nil {
			err = a.Local.AwaitLearned(ctx, n.ID) // until the other hosts' endpoints are in the local records
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// markStarting records in the cluster store that an existing endpoint's container is starting. That write also returns
// the network's current policies, which markStarting applies. The result is false if it did not get them, as without
// quorum.
func (a *Agent) markStarting(ctx context.Context, u *undo.Stack, c *cnm.Change, ep *cnm.Endpoint) (bool, error) {
	own := a.core.View().Network(ep.NetworkID) // must be read before the store's record; see requirePolicies

	// MarkStarting pauses the background sync of the endpoint's record. Resume it on rollback and on commit.
	stored, resumeSync, err := a.Table.MarkStarting(ctx, ep)
	u.Push("publish the endpoint again", func(context.Context) error { resumeSync(); return nil })
	c.AfterPublish(resumeSync)

	if stored == nil || err != nil {
		return false, err
	}
	return true, a.requirePolicies(ctx, c, own, stored)
}

// heldElsewhere reports whether the local copy of the cluster store still shows another host's endpoint at one of ep's
// addresses, or a service, which another host may have taken over and deleted. This can happen if the address was
// reallocated to ep just before or after an outage.
func (a *Agent) heldElsewhere(ep *cnm.Endpoint) bool {
	return slices.ContainsFunc(cnm.Addresses(ep), func(address netip.Addr) bool {
		p := a.Table.Holder(ep.NetworkID, address)
		return p != nil && (p.Node != a.Table.Node || p.Service)
	})
}

// checkUnencrypted checks a change that creates an unencrypted overlay network, or that attaches a container to one. It
// returns an error if unencrypted tunnels cannot connect the hosts involved. Such tunnels cannot cross NAT or mix IP
// families.
func (a *Agent) checkUnencrypted(after *cnm.View, c *cnm.Change) (err error) {
	unencrypted := func(n *cnm.Network) bool {
		return isGlobal(n) && n.TunnelID != 0 && !a.options.Drivers.PlanOf(n).Encrypted
	}
	for _, p := range c.Networks {
		if err == nil && p.Was == nil && unencrypted(p.Is) {
			err = a.Table.CheckUnencrypted("")
		}
	}
	for _, p := range c.Endpoints {
		if err == nil && cnm.Joins(p) && unencrypted(after.Network(p.Is.NetworkID)) {
			err = a.Table.CheckUnencrypted(p.Is.NetworkID)
		}
	}
	return err
}

func gainsAlias(p cnm.Pair[cnm.Endpoint]) bool {
	return slices.ContainsFunc(p.Is.MyAliases, func(alias string) bool { return !slices.Contains(p.Was.MyAliases, alias) })
}

// mayEditService returns an error if another host has taken the service over, or if the change needs an administrator.
func (a *Agent) mayEditService(ctx context.Context, p cnm.Pair[cnm.Endpoint]) error {
	err := a.Table.KeepsService(ctx, p.Is)
	if err == nil && ((p.Was.Implied && !p.Is.Implied) || gainsAlias(p)) {
		err = a.Table.MayDeclare(ctx)
	}
	return err
}

// reserveEndpoints claims the names of new and renamed endpoints in the cluster store, checks that this host may edit
// the changed services, and schedules the release of deleted endpoints' names.
//
// Claiming a new endpoint also updates its network's policies. The network's ID is then added to policiesUpdated.
func (a *Agent) reserveEndpoints(
	ctx context.Context, u *undo.Stack, after *cnm.View, c *cnm.Change, policiesUpdated map[string]bool,
) error {
	var deleted []*cnm.Endpoint
	createdService := false
	for _, p := range c.Endpoints {
		if p.Is == nil {
			if isGlobal(after.Network(p.Was.NetworkID)) {
				deleted = append(deleted, p.Was)
			}
			continue
		}

		var resumeSync func() // set by a claim, which pauses the background sync of the endpoint's record
		var err error
		switch n := after.Network(p.Is.NetworkID); {
		case n.Scope != cnm.Global: // a single-host network needs no claim
		case p.Was == nil:
			resumeSync, policiesUpdated[n.ID], err = a.claimEndpoint(ctx, u, c, n, p.Is)
		case p.Was.Name != p.Is.Name:
			resumeSync, err = a.Table.Rename(ctx, u, n.ID, p.Is.ID, p.Was.Name, p.Is.Name)
		case p.Is.Balanced && p.Is != p.Was: // an edited service
			err = a.mayEditService(ctx, p)
		}
		if err != nil {
			return err
		}
		if resumeSync != nil {
			c.AfterPublish(resumeSync)
		}
		if p.Was == nil && isDeclared(p.Is) && resumeSync != nil { // explicitly created, on a cluster network
			createdService = true
		}
	}

	if len(deleted) > 0 {
		c.AfterUnlock(func(ctx context.Context) { a.Table.ReleaseEndpoints(ctx, deleted) })
	}
	if createdService {
		// Write the service to the cluster store now, so that it survives if this host fails right after the command.
		// A failed write is retried.
		c.AfterUnlock(func(ctx context.Context) { _ = a.Table.Flush(ctx) })
	}
	return nil
}

// claimEndpoint claims a new endpoint's name in the cluster store. The claim also returns the network's current
// policies, which claimEndpoint applies unless the endpoint is a service. The background sync skips the endpoint's
// record until resumeSync is called. Call it once the endpoint is stored locally.
func (a *Agent) claimEndpoint(
	ctx context.Context, u *undo.Stack, c *cnm.Change, n *cnm.Network, ep *cnm.Endpoint,
) (resumeSync func(), policiesUpdated bool, err error) {
	own := a.core.View().Network(n.ID) // must be read before the store's record; see requirePolicies
	stored, resumeSync, err := a.Table.ClaimEndpoint(ctx, u, n, ep)
	if stored == nil || ep.Balanced { // stored is nil after an error, without quorum, or if it cannot be decoded
		return resumeSync, false, err
	}
	return resumeSync, true, a.requirePolicies(ctx, c, own, stored)
}
