package engine

import (
	"context"
	"errors"
	"fmt"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/undo"
)

// Container is a handle to a container's networking: its network stack (a sandbox) and its network attachments
// (endpoints). Its methods always return the current state.
type Container struct {
	engine *Engine
	// sandbox is the container's sandbox record, as it was when this handle was created.
	sandbox *Sandbox
}

// AddContainer creates the network stack of a container. The caller chooses id, which is also the container's DNS name
// in its networks. Without WithNetwork the container has only a loopback interface. On failure, nothing of the new
// container remains. See [Replace] for what happens to a container that it was to replace.
func (e *Engine) AddContainer(ctx context.Context, id string, options ...ContainerOption) (c *Container, err error) {
	draft := ContainerDraft{Sandbox: Sandbox{ContainerID: id}}
	for _, option := range options {
		if err := option(&draft); err != nil {
			return nil, named(fmt.Sprintf("container %q", id), err)
		}
	}

	if draft.Sandbox.Tap != nil && e.Config.rootlessProgram && draft.Sandbox.Tap.Owner > 0 {
		draft.Sandbox.Tap.Owner = 0 // the program's one user, for whom each command's Credential stands
	}

	old, _ := e.Container(id) // nil if there is none
	if old != nil && draft.Replace {
		if err := e.checkReplacement(ctx, old.sandbox, draft); err != nil {
			return nil, err
		}
		if err := old.Delete(ctx); err != nil && !errors.Is(err, NotFound) {
			return nil, err
		}
	}

	c = &Container{engine: e}
	if len(draft.Endpoints) == 0 {
		c.sandbox, err = e.CreateSandbox(ctx, draft.Sandbox)
	} else {
		// One operation creates the sandbox together with its first endpoint. The other endpoints join afterwards.
		c.sandbox, _, err = e.Attach(ctx, draft.Sandbox, draft.Endpoints[0])
		draft.Endpoints = draft.Endpoints[1:]
	}
	if err != nil {
		return nil, err
	}

	var u undo.Stack
	defer u.OnError(ctx, &err)
	u.Push("delete the sandbox", c.Delete)

	// The commit does not report a failure to write these rules, and a guest must not start without them.
	if c.sandbox.Tap != nil {
		if err := e.guests.WriteRules(ctx, c.sandbox.ID); err != nil {
			return nil, named(fmt.Sprintf("container %q", id), err)
		}
	}

	for _, ep := range draft.Endpoints {
		if err := c.join(ctx, ep); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// Container returns the container with the given ID, or a NotFound error. It also finds containers added by an earlier
// engine with the same data directory.
func (e *Engine) Container(id string) (*Container, error) {
	if sb := e.View().SandboxOf(id); sb != nil {
		return &Container{engine: e, sandbox: sb}, nil
	}
	return nil, cnm.E(fmt.Sprintf("container %q", id), NotFound, errors.New("not found; create it with AddContainer"))
}

// Containers returns all containers, sorted by id.
func (e *Engine) Containers() []*Container {
	var out []*Container
	for _, sb := range e.View().Sandboxes() {
		out = append(out, &Container{engine: e, sandbox: sb})
	}
	return out
}

// ID returns the id that the container was added with.
func (c *Container) ID() string { return c.sandbox.ContainerID }

// Namespace returns the path of the container's network namespace, in which the caller can start its processes.
func (c *Container) Namespace() string { return c.engine.Key(c.Sandbox()) }

// SetNamespace supplies the network namespace, such as /proc/PID/ns/net, of a container added with AwaitNamespace. The
// interfaces are configured by the time it returns.
func (c *Container) SetNamespace(ctx context.Context, path string) error {
	return c.engine.SetNamespace(ctx, c.sandbox, path)
}

// Sandbox returns the current record of the container's network stack. It is shared with other callers, and must not be
// modified.
func (c *Container) Sandbox() *Sandbox {
	if sb := c.engine.View().Sandbox(c.sandbox.ID); sb != nil {
		return sb
	}
	return c.sandbox
}

// Endpoints returns the container's endpoints, sorted by priority and then by network name. An endpoint on the default
// gateway network comes last. The records are shared with other callers, and must not be modified.
func (c *Container) Endpoints() []*Endpoint { return c.engine.Members(c.sandbox.ID) }

// Addresses returns the container's addresses in all networks, in the order of Endpoints.
func (c *Container) Addresses() []netip.Addr {
	var out []netip.Addr
	for _, ep := range c.Endpoints() {
		for _, address := range []netip.Prefix{ep.IPv4, ep.IPv6} {
			if address.IsValid() {
				out = append(out, address.Addr())
			}
		}
	}
	return out
}

// Ports returns the container's published ports, with the host ports that were actually reserved. A port that is
// published on all host addresses usually has two entries, for IPv4 and IPv6, even if the container has no IPv6 address.
func (c *Container) Ports() []PortBinding {
	var out []PortBinding
	for _, ep := range c.Endpoints() {
		out = append(out, ep.Published...)
	}
	return out
}

// Connect connects the container to one more network.
func (c *Container) Connect(ctx context.Context, n *Network, options ...EndpointOption) error {
	draft, err := newEndpointDraft(c.ID(), n, options)
	if err != nil {
		return named(fmt.Sprintf("connect container %q", c.ID()), err)
	}
	return c.join(ctx, draft)
}

func (c *Container) join(ctx context.Context, draft Endpoint) error {
	ep, err := c.engine.DraftEndpoint(draft)
	if err != nil {
		return err
	}
	return c.engine.Join(ctx, Attachment{Endpoint: ep, NewEndpoint: true, Sandbox: c.sandbox})
}

// Disconnect disconnects the container from a network.
func (c *Container) Disconnect(ctx context.Context, n *Network) error {
	var errs []error
	in := false
	for _, ep := range c.Endpoints() {
		if ep.NetworkID == n.ID {
			in = true
			errs = append(errs, c.engine.DeleteEndpoint(ctx, ep, true))
		}
	}
	if !in {
		return cnm.E(fmt.Sprintf("disconnect container %q", c.ID()), NotFound, fmt.Errorf("it is not in the network %q", n.Name))
	}
	return errors.Join(errs...)
}

// Delete deletes the container's network stack and its endpoints. Processes still running in it lose their
// connectivity. If ctx is done, nothing is deleted, so clean up after a timeout with context.WithoutCancel.
func (c *Container) Delete(ctx context.Context) error { return c.engine.DeleteSandbox(ctx, c.sandbox) }
