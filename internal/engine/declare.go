package engine

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/util/netconfig"
)

// Types for Inside.Declare, which applies a declaration (a desired set of networks, services and attachments)
// atomically.
type (
	// Declared is a declaration: the complete desired state of all objects that carry one owner label, such as those of
	// a Compose project.
	Declared = core.Declared
	// DeclaredNetwork is a network in a declaration.
	DeclaredNetwork = core.DeclaredNetwork
	// DeclaredEndpoint is a service, or a container's attachment to a network, in a declaration.
	DeclaredEndpoint = core.DeclaredEndpoint
	// DeclaredContainer holds the container-wide labels and published ports in a declaration.
	DeclaredContainer = core.DeclaredContainer
	// DeclaredStep is the action that Declare takes on one object.
	DeclaredStep = core.Step
)

// Declare makes the networks, services and attachments match the declaration d. It is atomic: if a step fails or the
// process is killed, nothing changes. Objects that are labelled with d.Owner but no longer declared are deleted. It
// returns the steps taken or, with dryRun, the steps it would take.
func (e *Engine) Declare(ctx context.Context, d Declared, dryRun bool) (_ []DeclaredStep, err error) {
	defer e.begin("declare")(&err)
	if err := d.Draft(e.View(), core.NewID, core.Now(), func(n *DeclaredNetwork) error { return e.draftNetwork(ctx, n) }); err != nil {
		return nil, err
	}
	// Most declarations change nothing, so first compute the changes without taking locks.
	v := e.View().WithServices()
	steps, change, err := d.Plan(v)
	if err == nil {
		err = e.checkPorts(&d, change)
	}
	if err == nil && d.Warn != nil {
		e.warnOfSelectors(&d, v.With(change))
	}
	if err != nil || dryRun || core.Unchanged(change) {
		return steps, err
	}
	if err := e.takeServices(ctx, &d, v, change); err != nil {
		return nil, err
	}
	d.Warn = nil // avoid duplicate warnings: core.Declare computes the same changes again, under locks
	return e.core.Declare(ctx, &d)
}

// checkPorts returns the error that the commit would give for the declaration's published ports, before any service is
// taken over. It calls d.Warn for each port that a declared service has to wait for.
func (e *Engine) checkPorts(d *Declared, change *cnm.Change) error {
	publishers := make(map[string]bool)
	for _, ep := range d.Endpoints {
		if len(ep.IngressPorts) > 0 {
			publishers[cmp.Or(ep.Service, ep.Name)+"."+ep.Network] = true
		}
	}
	if len(publishers) == 0 {
		return nil
	}
	conflicts, err := e.nodeport.Claim(e.View(), change)
	for _, c := range conflicts {
		if publishers[c.Waiter] && d.Warn != nil {
			d.Warn(c.String())
		}
	}
	return err
}

// takeServices prepares to apply a declaration that includes services owned by other hosts. A host can modify only the
// records that it owns. So takeServices moves to this host every service that the planned change modifies or deletes. It
// then removes from d the services that other hosts still own.
func (e *Engine) takeServices(ctx context.Context, d *Declared, v *cnm.View, change *cnm.Change) error {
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

// draftNetwork fills in the fields of a declared network that depend on its driver: default options, Scope and Internal.
func (e *Engine) draftNetwork(ctx context.Context, n *DeclaredNetwork) error {
	if !n.External { // an external network must already exist, and only its policies are declared
		e.addDefaultOptions(&n.Network)
		if err := netconfig.CheckRoutes(&n.Network); err != nil {
			return err
		}
		if err := e.setScope(ctx, &n.Network); err != nil {
			return err
		}
	}

	// A driver's options can make the network internal. Invalid options are refused when the network is created.
	if driver, builtin := e.providers.Drivers[n.Driver]; builtin {
		if plan, err := driver.Plan(&n.Network); err == nil {
			n.Internal = n.Internal || plan.Internal
		}
	}
	return nil
}

// warnOfSelectors calls d.Warn for each label selector in the declared policies that will match no container once the
// declaration is applied.
func (e *Engine) warnOfSelectors(d *Declared, after *cnm.View) {
	named := make(map[string]*cnm.Network)
	for _, n := range after.Networks() {
		named[n.Name] = n
	}
	for _, n := range d.Networks {
		if len(n.Policies) == 0 {
			continue
		}
		warnings := cluster.PolicyWarnings(after, cmp.Or(named[n.Name], &n.Network), e.Elsewhere)
		for i := range n.Policies {
			for _, text := range warnings(&n.Policies[i]) {
				d.Warn(text)
			}
		}
	}
}
