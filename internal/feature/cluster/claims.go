package cluster

import (
	"context"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/outbox"
	"github.com/docker/libnetwork/internal/undo"
)

// Reserve implements cnm.Feature. The commit of this host's records decides: a message in the outbox makes the store follow if the
// process is killed between the two.
func (f *Feature) Reserve(ctx context.Context, u *undo.Stack, v *cnm.View, c *cnm.Change) error {
	if f.claims == nil || c.Repair || c.Here {
		return nil
	}
	if err := f.checkUnencrypted(v.With(c), c); err != nil {
		return err
	}
	for _, p := range c.Networks {
		var err error
		switch {
		case p.Is != nil && p.Is.Scope != cnm.Global || p.Was != nil && p.Was.Scope != cnm.Global:
		case p.Was == nil:
			err = f.outbox.Make(ctx, u, c, outbox.Call{
				Do:   func(ctx context.Context) error { return f.claims.ClaimNetwork(ctx, p.Is) },
				Undo: func(ctx context.Context) error { return f.claims.ReleaseNetwork(ctx, p.Is) },
				Open: outbox.IsAway, Back: &cnm.Message{Claim: cnm.ClaimCreate, Network: p.Is},
			})
		case p.Is == nil:
			err = f.outbox.Make(ctx, u, c, outbox.Call{
				Do:   func(ctx context.Context) error { return f.claims.ReleaseNetwork(ctx, p.Was) },
				Undo: func(ctx context.Context) error { defer f.claims.Look(); return f.claims.ClaimNetwork(ctx, p.Was) },
				Open: func(error) bool { return false }, Back: &cnm.Message{Claim: cnm.ClaimDelete, Network: p.Was},
			})
		case p.Was.PolicyRevision != p.Is.PolicyRevision:
			f.changePolicies(u, c, p)
		}
		if err != nil {
			return err
		}
	}
	return f.reserveEndpoints(ctx, u, v.With(c), c)
}

// checkUnencrypted refuses unencrypted overlay networks, and containers in them, where their tunnels cannot work.
func (f *Feature) checkUnencrypted(after *cnm.View, c *cnm.Change) (err error) {
	unencrypted := func(n *cnm.Network) bool { return isGlobal(n) && n.TunnelID != 0 && !f.Drivers.PlanOf(n).Encrypted }
	for _, p := range c.Networks {
		if err == nil && p.Was == nil && unencrypted(p.Is) {
			err = f.claims.CheckUnencrypted("")
		}
	}
	for _, p := range c.Endpoints {
		if err == nil && cnm.Joins(p) && unencrypted(after.Network(p.Is.NetworkID)) {
			err = f.claims.CheckUnencrypted(p.Is.NetworkID)
		}
	}
	return err
}

// changePolicies writes them to the store last: other features number them, and refuse some.
func (f *Feature) changePolicies(u *undo.Stack, c *cnm.Change, p cnm.Pair[cnm.Network]) {
	m := &cnm.Message{Claim: cnm.ClaimPolicies, Network: &cnm.Network{ID: p.Is.ID, Name: p.Is.Name, PolicyRevision: p.Is.PolicyRevision}}
	c.Messages = append(c.Messages, cnm.Pair[cnm.Message]{Is: m})
	c.Then(func(ctx context.Context) error {
		if err := f.claims.ChangePolicies(ctx, p.Was.PolicyRevision, p.Is); err != nil {
			return err
		}
		u.Push("roll back the policies on other hosts", func(ctx context.Context) error { return f.claims.ChangePolicies(ctx, p.Is.PolicyRevision, p.Was) })
		c.Done(func() { f.outbox.Drop(ctx, m) })
		return nil
	})
}

func gainsAlias(p cnm.Pair[cnm.Endpoint]) bool {
	return slices.ContainsFunc(p.Is.MyAliases, func(alias string) bool { return !slices.Contains(p.Was.MyAliases, alias) })
}

// mayEditService returns an error if another host has taken the service over, or if the change needs an administrator.
func (f *Feature) mayEditService(ctx context.Context, p cnm.Pair[cnm.Endpoint]) error {
	err := f.claims.KeepsService(ctx, p.Is.ID)
	if err == nil && (p.Was.Implied && !p.Is.Implied || gainsAlias(p)) {
		err = f.claims.MayDeclare(ctx)
	}
	return err
}

func (f *Feature) reserveEndpoints(ctx context.Context, u *undo.Stack, after *cnm.View, c *cnm.Change) error {
	var gone []*cnm.Endpoint
	edited := false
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
			release, err = f.claims.ClaimEndpoint(ctx, u, n, p.Is)
		case p.Was.Name != p.Is.Name:
			release, err = f.claims.Rename(ctx, u, n.ID, p.Is.ID, p.Was.Name, p.Is.Name)
		case p.Is.Balanced && p.Is != p.Was:
			edited, err = true, f.mayEditService(ctx, p)
		}
		if err != nil {
			return err
		}
		if release != nil {
			c.Done(release)
		}
		edited = edited || p.Was == nil && p.Is.Balanced && !p.Is.Implied && release != nil
	}
	if len(gone) > 0 {
		c.Later(func(ctx context.Context) { f.claims.ReleaseEndpoints(ctx, gone) })
	}
	if edited { // a service must outlive this host from when its command returns; after an error, the table tries again
		c.Later(func(ctx context.Context) { _ = f.claims.Flush(ctx) })
	}
	return nil
}
