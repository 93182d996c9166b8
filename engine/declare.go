package engine

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
)

// Declarations: what an owner wants to be there, as one change.
type (
	// Declared is all that an owner wants to be there.
	Declared = core.Declared
	// DeclaredNetwork is a network that is to be there.
	DeclaredNetwork = core.DeclaredNetwork
	// DeclaredEndpoint is a service, or a container in a network, that is to be there.
	DeclaredEndpoint = core.DeclaredEndpoint
	// DeclaredContainer has the labels and published ports of a container as a whole.
	DeclaredContainer = core.DeclaredContainer
	// DeclaredStep is what becomes of one object.
	DeclaredStep = core.Step
)

// Declare makes true what an owner declares: all of it, or nothing if a step fails or the process is killed. What the owner has
// and does not declare any more is deleted. It returns the steps; with dryRun they are not done.
func (e Inside) Declare(ctx context.Context, d Declared, dryRun bool) (_ []DeclaredStep, err error) {
	defer e.begin("declare")(&err)
	if err := cnm.CheckPrintable(d.Owner); err != nil {
		return nil, cnm.Wrap("owner", err)
	}
	if err := e.draftNetworks(ctx, &d); err != nil {
		return nil, err
	}
	if err := draftEndpoints(&d); err != nil {
		return nil, err
	}
	// Most declarations are as they were: that needs no lock.
	v := e.View().WithServices()
	steps, change, err := d.Plan(v)
	if err == nil && d.Warn != nil {
		e.warnOfSelectors(&d, v.With(change))
	}
	if err != nil || dryRun || core.Unchanged(change) {
		return steps, err
	}
	if err := e.takeServices(ctx, &d, v, change); err != nil {
		return nil, err
	}
	d.Warn = nil // the plan is computed again under locks
	return e.core.Declare(ctx, &d)
}

// takeServices takes over the services of other hosts that a planned change concerns, and leaves the rest out of the declaration.
func (e Inside) takeServices(ctx context.Context, d *Declared, v *cnm.View, change *cnm.Change) error {
	for _, p := range change.Endpoints {
		if p.Was != nil && p.Was.Balanced {
			if _, err := e.OwnService(ctx, v.Network(p.Was.NetworkID), p.Was.ID); err != nil {
				return cnm.Wrap(fmt.Sprintf("service %q", p.Was.Name), err)
			}
		}
	}
	elsewhere := make(map[[2]string]bool)
	for _, ep := range v.Endpoints() {
		if ep.Balanced && e.View().Endpoint(ep.ID) == nil {
			elsewhere[[2]string{v.Network(ep.NetworkID).Name, ep.Name}] = true
		}
	}
	d.Endpoints = slices.DeleteFunc(slices.Clone(d.Endpoints), func(ep DeclaredEndpoint) bool { return ep.Balanced && elsewhere[[2]string{ep.Network, ep.Name}] })
	return nil
}

// draftNetworks checks the declared networks, and gives them what single ones are given.
func (e Inside) draftNetworks(ctx context.Context, d *Declared) error {
	for i := range d.Networks {
		n := &d.Networks[i]
		n.Schema, n.ID, n.Created, n.Labels = cnm.SchemaVersion, newID(), now(), owned(n.Labels, d.Owner)
		n.Source = d.Source
		existing := e.View().NetworkByName(n.Name)
		if n.External && existing != nil {
			n.Scope = existing.Scope
		}
		err := cnm.CheckPrintable(n.Name)
		if err == nil {
			err = n.Check()
		}
		for i := range n.Policies {
			draft := &n.Policies[i]
			draft.Number, draft.Created, draft.Labels, draft.Source = 0, now(), owned(draft.Labels, d.Owner), d.Source
			if err == nil && !d.Rollback {
				err = checkDeclaredPolicy(existing, *draft)
			}
		}
		if err == nil && !n.External {
			err = n.TakeConfig(e.View())
		}
		if err == nil && !n.External {
			err = e.setScope(ctx, &n.Network)
		}
		if err != nil {
			return cnm.At(n.Where, fmt.Sprintf("network %q", n.Name), err)
		}
		if driver, builtin := e.providers.Drivers[n.Driver]; builtin {
			if plan, err := driver.Plan(&n.Network); err == nil {
				n.Internal = n.Internal || plan.Internal
			}
		}
	}
	return e.checkDeclaredPeers(d)
}

// draftEndpoints is draftNetworks for services and attachments.
func draftEndpoints(d *Declared) error {
	for i := range d.Endpoints {
		ep := &d.Endpoints[i]
		ep.Source = d.Source
		err := ep.Check()
		if err == nil && ep.Balanced {
			err = cnm.CheckPrintable(ep.Name)
		}
		if err != nil {
			what := fmt.Sprintf("container %q in network %q", ep.Container, ep.Network)
			if ep.Balanced {
				what = fmt.Sprintf("service %q", ep.Name+"."+ep.Network)
			}
			return cnm.At(ep.Where, what, err)
		}
		ep.Schema, ep.ID, ep.Created, ep.Labels = cnm.SchemaVersion, newID(), now(), owned(ep.Labels, d.Owner)
	}
	return nil
}

// checkDeclaredPolicy validates a policy, except for selectors that the network already has: one that an earlier release
// stored must not block other changes.
func checkDeclaredPolicy(existing *Network, draft Policy) error {
	if existing != nil {
		if stored := existing.Policy(draft.Name); stored != nil && stored.SameSelectors(&draft) {
			draft.To, draft.From = nil, nil
		}
	}
	return cnm.Wrap(fmt.Sprintf("policy %q", draft.Name), draft.Check())
}

// warnOfSelectors reports the declared selectors that match no container once the declaration is applied.
func (e Inside) warnOfSelectors(d *Declared, after *cnm.View) {
	ids := make(map[string]string)
	for _, n := range after.Networks() {
		ids[n.Name] = n.ID
	}
	for _, n := range d.Networks {
		if len(n.Policies) == 0 {
			continue
		}
		containers := cluster.ContainerLabels(after, ids[n.Name], e.Elsewhere(ids[n.Name]))
		for i := range n.Policies {
			for _, text := range n.PolicyWarnings(&n.Policies[i], containers) {
				d.Warn(text)
			}
		}
	}
}

// checkDeclaredPeers refuses policies that name networks which there are not, and which are not declared either.
func (e Inside) checkDeclaredPeers(d *Declared) error {
	all := e.View().Networks()
	for i := range d.Networks {
		all = append(all, &d.Networks[i].Network)
	}
	for _, n := range d.Networks {
		for i := range n.Policies {
			if err := checkPeers(&n.Network, &n.Policies[i], all); err != nil {
				return cnm.At(n.Where, fmt.Sprintf("policy %q", n.Policies[i].Name+"."+n.Name), err)
			}
		}
	}
	return nil
}

func owned(labels map[string]string, owner string) map[string]string {
	out := make(map[string]string, len(labels)+1)
	maps.Copy(out, labels)
	out[cnm.LabelOwner] = owner
	return out
}
