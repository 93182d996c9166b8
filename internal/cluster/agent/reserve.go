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
		return nil
	}
	if err := a.checkUnencrypted(v.With(c), c); err != nil {
		return err
	}
	for _, p := range c.Networks {
		var err error
		switch {
		case (p.Is != nil && p.Is.Scope != cnm.Global) || (p.Was != nil && p.Was.Scope != cnm.Global):
		case p.Was == nil:
			err = a.options.Outbox.Make(ctx, u, c, outbox.Call{
				Do:   func(ctx context.Context) error { return a.Table.ClaimNetwork(ctx, p.Is) },
				Undo: func(ctx context.Context) error { return a.Table.ReleaseNetwork(ctx, p.Is) },
				Open: outbox.IsAway, Back: &cnm.Message{Claim: cnm.ClaimCreate, Network: p.Is},
			})
		case p.Is == nil:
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
	if err := a.reserveEndpoints(ctx, u, after, c); err != nil || a.options.Transient {
		return err
	}
	return a.catchUp(ctx, u, after, c)
}

// catchUp waits until the local copy of the cluster store is up to date, if the change attaches this host's first
// container to an overlay network. In a stale copy, a reused address would still have the DNS names and policy
// permissions of its previous container. It also waits if the copy shows the container's address on another host: the
// other hosts reuse addresses without this host's acknowledgement while it is down.
func (a *Agent) catchUp(ctx context.Context, u *undo.Stack, after *cnm.View, c *cnm.Change) error {
	for _, p := range c.Endpoints {
		if !cnm.Joins(p) {
			continue
		}
		n := after.Network(p.Is.NetworkID)
		clusterOverlay := isGlobal(n) && n.TunnelID != 0 && !n.Dynamic
		if !clusterOverlay || (a.Table.Awaited(n.ID) && !a.heldElsewhere(p.Is)) {
			continue
		}
		if p.Was != nil {
			release, err := a.Table.MarkStarting(ctx, p.Is)
			u.Push("publish the endpoint again", func(context.Context) error { release(); return nil })
			c.AfterPublish(release)
			if err != nil {
				return err
			}
		}
		err := a.Table.CatchUp(ctx, n.ID)
		if errors.Is(err, cnm.Unavailable) && !a.heldElsewhere(p.Is) {
			err = a.claims.Isolate(ctx, n.ID)
		}
		if err == nil {
			err = a.Local.AwaitLearned(ctx, n.ID)
		}
		if err != nil {
			return err
		}
	}
	return nil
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

// changePolicies schedules the write of a network's policies to the cluster store. The write is deferred to the end of
// the commit, because later stages of the commit assign numbers to the policies, and may reject them.
func (a *Agent) changePolicies(u *undo.Stack, c *cnm.Change, p cnm.Pair[cnm.Network]) {
	m := &cnm.Message{Claim: cnm.ClaimPolicies, Network: &cnm.Network{ID: p.Is.ID, Name: p.Is.Name, PolicyRevision: p.Is.PolicyRevision}}
	c.Messages = append(c.Messages, cnm.Pair[cnm.Message]{Is: m})
	c.BeforePublish(func(ctx context.Context) error {
		if err := a.Table.ChangePolicies(ctx, p.Was.PolicyRevision, p.Is); err != nil {
			return err
		}
		u.Push("roll back the policies on other hosts", func(ctx context.Context) error { return a.Table.ChangePolicies(ctx, p.Is.PolicyRevision, p.Was) })
		c.AfterPublish(func() { a.options.Outbox.Drop(ctx, m) })
		return nil
	})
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

func (a *Agent) reserveEndpoints(ctx context.Context, u *undo.Stack, after *cnm.View, c *cnm.Change) error {
	var gone []*cnm.Endpoint
	created := false
	for _, p := range c.Endpoints {
		if p.Is == nil {
			if isGlobal(after.Network(p.Was.NetworkID)) {
				gone = append(gone, p.Was)
			}
			continue
		}
		var release func()
		var err error
		switch n := after.Network(p.Is.NetworkID); {
		case n.Scope != cnm.Global:
		case p.Was == nil:
			release, err = a.Table.ClaimEndpoint(ctx, u, n, p.Is)
		case p.Was.Name != p.Is.Name:
			release, err = a.Table.Rename(ctx, u, n.ID, p.Is.ID, p.Was.Name, p.Is.Name)
		case p.Is.Balanced && p.Is != p.Was:
			err = a.mayEditService(ctx, p)
		}
		if err != nil {
			return err
		}
		if release != nil {
			c.AfterPublish(release)
		}
		created = created || (p.Was == nil && isDeclared(p.Is) && release != nil)
	}
	if len(gone) > 0 {
		c.AfterUnlock(func(ctx context.Context) { a.Table.ReleaseEndpoints(ctx, gone) })
	}
	if created { // write the service to the cluster store now, so that it survives if this host fails right after the command; a failed write is retried
		c.AfterUnlock(func(ctx context.Context) { _ = a.Table.Flush(ctx) })
	}
	return nil
}
