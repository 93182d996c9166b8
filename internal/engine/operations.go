package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/feature/attach"
	"github.com/docker/libnetwork/internal/plugin"
	"github.com/docker/libnetwork/internal/util/netconfig"
)

// CheckID returns an error unless id is safe to use as a store key and as a file name.
func CheckID(id string) error { return cnm.CheckID(id) }

// named prefixes err with the name of the operation, op. It returns the legacy API's error types unchanged, because
// callers match those with a type assertion, which wrapping would break.
func named(op string, err error) error {
	if err == nil || cnm.IsSubject(err) {
		return err
	}
	return cnm.Wrap(op, err)
}

// subject returns the description of a locked network, endpoint or sandbox for error messages, such as `network "web"`.
func subject(l core.Lock) string { return l.Subject }

// CreateNetwork creates a network with the settings in draft. An empty Driver means the configured default, and an
// empty ID is replaced with a generated one.
func (e *Engine) CreateNetwork(ctx context.Context, draft Network) (_ *Network, err error) {
	defer e.begin("create network")(&err)

	n := &draft
	n.Driver = cmp.Or(n.Driver, e.Config.DefaultDriver)
	n.Schema = cnm.SchemaVersion
	n.ID = cmp.Or(n.ID, core.NewID())
	n.Created = core.Now()

	if err := e.createNetwork(ctx, n); err != nil {
		return nil, named("create "+subject(core.OfNetwork(n)), err)
	}
	return e.View().Network(n.ID), nil
}

// createNetwork validates n, fills in its inherited settings, default options and scope, and commits it.
func (e *Engine) createNetwork(ctx context.Context, n *Network) error {
	if err := e.core.Running(); err != nil {
		return err
	}
	if err := cnm.CheckPrintable(n.Name); err != nil {
		return err
	}

	if err := CheckID(n.ID); err != nil {
		return err
	}
	if err := n.Check(); err != nil {
		return err
	}

	for i := range n.Policies {
		if err := n.Policies[i].Check(); err != nil {
			return err
		}
	}
	if err := n.TakeConfig(e.View()); err != nil { // inherits from the config-only network n.ConfigFrom, if any
		return err
	}

	e.addDefaultOptions(n)
	if err := netconfig.CheckRoutes(n); err != nil {
		return err
	}
	if err := (systemCheck{e}).network(n); err != nil {
		return err
	}

	if err := e.setScope(ctx, n); err != nil {
		return err
	}

	const localOnly = false
	err := e.core.CreateNetwork(ctx, n, localOnly)
	return e.providers.NoIPAM(n.IPAM.Driver, err) // adds advice if the IPAM driver was not found
}

// setScope sets n.Scope to local (this host only) or global. It uses the driver's default scope, except that the user
// may request global scope if the driver's networks can span hosts. Any other mismatch is an error. It returns a
// NetworkTypeError if the driver is a plugin that cannot be found.
func (e *Engine) setScope(ctx context.Context, n *Network) error {
	scope, spans, tunnel := cnm.Local, false, false
	switch _, builtin := e.providers.Drivers[n.Driver]; {
	case n.Driver == "":
		return cnm.ErrInvalidNetworkDriver(n.Driver)
	case builtin:
		plan, err := e.providers.Drivers[n.Driver].Plan(n)
		if err != nil {
			return err
		}
		if spans, tunnel = plan.Spans, plan.Tunnel; tunnel {
			scope = cnm.Global
		}
	case !plugin.ValidName(n.Driver):
		return cnm.NetworkTypeError(n.Driver)
	default:
		var err error
		if scope, err = e.providers.PluginDriver(n.Driver).Scope(ctx); errors.Is(err, cnm.NotFound) {
			return e.providers.NoDriver(n.Driver)
		} else if errors.Is(err, cnm.Invalid) {
			return fmt.Errorf("%w: %w", cnm.NetworkTypeError(n.Driver), err)
		} else if err != nil {
			return err
		}
	}
	switch {
	case n.Scope == "" || n.Scope == scope, n.Dynamic && !spans: // a swarm network of a single-host driver, such as bridge, is a local network on each host
		n.Scope = scope
	case n.Scope == cnm.Local:
		return invalid("scope %q: networks of driver %q are of scope %q", n.Scope, n.Driver, scope)
	case !spans:
		return invalid("scope %q: networks of driver %q are always local to one host", n.Scope, n.Driver)
	}
	if n.Scope == cnm.Global && e.portable() {
		return e.needLinux("networks of global scope")
	}
	return e.Agent.MayCreate(ctx, n, tunnel)
}

// DeleteNetwork deletes a network from all hosts. It fails if the network has endpoints, other than reserved services
// without backends.
func (e *Engine) DeleteNetwork(ctx context.Context, n *Network) (err error) {
	defer e.begin("delete network")(&err)
	if n.Ingress {
		err = e.swarm.DeleteIngress(ctx, n)
	} else if err = e.deleteIdleServices(ctx, n); err == nil {
		err = e.core.DeleteNetwork(ctx, n.ID, false)
	}
	if active := new(cnm.ActiveEndpointsError); !n.Ingress && errors.As(err, &active) {
		// The caller may just have removed a service's last backend. A service that stays is reported by the second attempt.
		for _, ep := range e.core.View().EndpointsOf(n.ID) {
			if ep.Implied {
				_ = e.service.DeleteUnused(ctx, ep)
			}
		}
		err = e.core.DeleteNetwork(ctx, n.ID, false)
	}
	if errors.Is(err, cnm.ErrNoSuchNetwork(n.ID)) {
		err = &cnm.UnknownNetworkError{Name: n.Name, ID: n.ID}
	}
	return named("delete "+subject(core.OfNetwork(n)), err)
}

// CreateEndpoint creates an endpoint with the settings in draft, without attaching it to a sandbox. It reserves the
// addresses that draft requests, and allocates any others that the endpoint needs.
func (e *Engine) CreateEndpoint(ctx context.Context, draft Endpoint) (_ *Endpoint, err error) {
	defer e.begin("create endpoint")(&err)
	ep, err := e.DraftEndpoint(draft)
	if err == nil {
		err = e.core.CreateEndpoint(ctx, ep)
	}
	if err != nil {
		return nil, e.notCreated(&draft, err)
	}
	return e.View().Endpoint(ep.ID), nil
}

func (e *Engine) notCreated(draft *Endpoint, err error) error {
	return named(fmt.Sprintf("create endpoint %q on %s", draft.Name, networkOf(e.View(), draft)), err)
}

// networkOf describes an endpoint's network for error messages, by name or else by ID.
func networkOf(v *View, ep *Endpoint) string {
	if n := v.Network(ep.NetworkID); n != nil {
		return subject(core.OfNetwork(n))
	}
	return fmt.Sprintf("network %q", ep.NetworkID)
}

// Attachment pairs an endpoint with the sandbox that it joins. If either has not been stored yet, it is created in the
// same transaction as the join, so that the disk is synced only once.
type Attachment = core.Attachment

// Join attaches an endpoint to a sandbox; the container has the interface when it returns. If the network's kernel
// state is missing, for example because its bridge was deleted, Join repairs it first.
func (e *Engine) Join(ctx context.Context, a Attachment) (err error) {
	defer e.begin("join endpoint")(&err)
	err = e.core.Join(ctx, a)
	// If the network's kernel state is missing, restore it and retry the join. Skip this in a transient
	// (single-operation) engine, whose caller runs a full repair instead. A transient engine does not watch the kernel,
	// so more than this network may be missing.
	if errors.Is(err, cnm.NotFound) && !cnm.IsSubject(err) && !e.Config.Transient {
		if restored, _, _ := e.core.RestoreOwner(ctx, "network/"+a.Endpoint.NetworkID); restored {
			err = e.core.Join(ctx, a)
		}
	}
	return named(fmt.Sprintf("join %s on %s to %s", subject(core.OfEndpoint(a.Endpoint)), networkOf(e.View(), a.Endpoint), subject(core.OfSandbox(a.Sandbox))), err)
}

// Attach creates a sandbox and an endpoint with the given settings, and attaches the endpoint to the sandbox, all in
// one transaction. The endpoint's name defaults to the container ID.
func (e *Engine) Attach(ctx context.Context, sandbox Sandbox, endpoint Endpoint) (*Sandbox, *Endpoint, error) {
	sb, err := e.DraftSandbox(ctx, sandbox)
	if err != nil {
		return nil, nil, err
	}
	endpoint.Name = cmp.Or(endpoint.Name, sb.ContainerID)
	ep, err := e.DraftEndpoint(endpoint)
	if err != nil {
		return nil, nil, err
	}
	if err := e.Join(ctx, Attachment{Endpoint: ep, NewEndpoint: true, Sandbox: sb, NewSandbox: true}); err != nil {
		return nil, nil, err
	}
	v := e.View()
	return v.Sandbox(sb.ID), v.Endpoint(ep.ID), nil
}

// Leave detaches an endpoint from a sandbox.
func (e *Engine) Leave(ctx context.Context, ep *Endpoint, sb *Sandbox) (err error) {
	defer e.begin("leave endpoint")(&err)
	return named(fmt.Sprintf("leave %s on %s from %s", subject(core.OfEndpoint(ep)), networkOf(e.View(), ep), subject(core.OfSandbox(sb))),
		e.core.Leave(ctx, ep, sb.ID))
}

// DeleteEndpoint deletes an endpoint. It fails if the endpoint is attached to a sandbox, unless force is true.
func (e *Engine) DeleteEndpoint(ctx context.Context, ep *Endpoint, force bool) (err error) {
	defer e.begin("delete endpoint")(&err)
	return named(fmt.Sprintf("delete %s on %s", subject(core.OfEndpoint(ep)), networkOf(e.View(), ep)), e.core.DeleteEndpoint(ctx, ep, force))
}

// CreateSandbox creates a container's network stack with the settings in draft.
func (e *Engine) CreateSandbox(ctx context.Context, draft Sandbox) (_ *Sandbox, err error) {
	defer e.begin("create sandbox")(&err)
	if err := e.core.Running(); err != nil {
		return nil, err
	}
	sb, err := e.DraftSandbox(ctx, draft)
	if err == nil {
		err = e.core.CreateSandbox(ctx, sb)
	}
	if err != nil {
		return nil, named("create "+subject(core.OfSandbox(&draft)), err)
	}
	return e.View().Sandbox(sb.ID), nil
}

// DeleteSandbox deletes a sandbox, its endpoints and its namespace.
func (e *Engine) DeleteSandbox(ctx context.Context, sb *Sandbox) (err error) {
	defer e.begin("delete sandbox")(&err)
	return named("delete "+subject(core.OfSandbox(sb)), e.core.DeleteSandbox(ctx, sb.ID))
}

// SetNamespace gives a sandbox the network namespace at path, such as /proc/PID/ns/net. The sandbox must have been
// created with Namespace.Kind set to Awaited.
func (e *Engine) SetNamespace(ctx context.Context, sb *Sandbox, path string) (err error) {
	defer e.begin("set key of sandbox")(&err)
	op := fmt.Sprintf("set key %q of %s", path, subject(core.OfSandbox(sb)))
	if err := e.needLinux("network namespaces"); err != nil {
		return named(op, err)
	}
	if path == "" {
		return named(op, invalid("the key is empty: want the path of a network namespace, as /proc/PID/ns/net"))
	}
	return named(op, e.core.SetNamespace(ctx, sb.ID, path))
}

// UpdateSandbox replaces a sandbox's settings with those of draft. It keeps the sandbox's IDs and namespace, and its
// file paths unless the draft sets new ones.
func (e *Engine) UpdateSandbox(ctx context.Context, sb *Sandbox, draft Sandbox) (err error) {
	defer e.begin("refresh sandbox")(&err)
	err = e.core.EditSandbox(ctx, sb.ID, func(v *cnm.View, was *cnm.Sandbox) (*cnm.Change, error) {
		is := draft
		is.Schema, is.ID, is.ContainerID, is.Created = cnm.SchemaVersion, was.ID, was.ContainerID, was.Created
		is.Namespace, is.Access, is.Tap = was.Namespace, was.Access, was.Tap
		is.Closed, is.AllowList = was.Closed, was.AllowList
		if err := is.Check(); err != nil {
			return nil, err
		}
		is.PortBindings = cnm.KeepPorts(was.PortBindings, is.PortBindings)
		e.paths.Fill(&is)
		is.Namespace = was.Namespace
		if err := attach.ResolvePaths(&is, was.HostsPath, was.ResolvConfPath, was.OriginHostsPath); err != nil {
			return nil, err
		}
		return &cnm.Change{Sandboxes: []cnm.Pair[cnm.Sandbox]{{Was: was, Is: &is}}}, nil
	})
	return named("refresh "+subject(core.OfSandbox(sb)), err)
}

// AddNames adds DNS aliases to an endpoint that is in a sandbox.
func (e *Engine) AddNames(ctx context.Context, ep *Endpoint, names ...string) (err error) {
	defer e.begin("name endpoint")(&err)
	if now := e.View().Endpoint(ep.ID); now != nil {
		ep = now
	}
	err = e.core.EditSandbox(ctx, ep.SandboxID, func(v *cnm.View, _ *cnm.Sandbox) (*cnm.Change, error) {
		change := &cnm.Change{}
		now := v.Endpoint(ep.ID)
		if now == nil {
			return change, nil
		}
		draft := change.EditEndpoint(now)
		draft.AddNames(names...)
		return change, draft.Check()
	})
	return named("name "+subject(core.OfEndpoint(ep)), err)
}

// Rename gives all endpoints of a sandbox the given name. Anonymous endpoints are not renamed.
func (e *Engine) Rename(ctx context.Context, sb *Sandbox, name string) (err error) {
	defer e.begin("rename endpoints")(&err)
	err = cnm.CheckPrintable(name)
	if err == nil {
		err = e.core.Rename(ctx, sb.ID, name)
	}
	return named(fmt.Sprintf("rename endpoints of %s to %q", subject(core.OfSandbox(sb)), name), err)
}
