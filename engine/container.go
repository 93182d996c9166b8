package engine

import (
	"context"
	"errors"
	"fmt"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/undo"
)

// Container is a container as an engine has it: a network stack, which is called a sandbox, and places in networks,
// which are called endpoints. Its methods tell what is so at the moment.
type Container struct {
	engine Inside
	// sandbox is the record as it was when the container was made or looked up.
	sandbox *Sandbox
}

// AddContainer makes the network stack of a container, whose id is the caller's own and the container's name in its
// networks. Without WithNetwork it has a loopback interface only. If something fails, nothing is left of it.
func (e *Engine) AddContainer(ctx context.Context, id string, options ...ContainerOption) (c *Container, err error) {
	draft := ContainerDraft{Sandbox: Sandbox{ContainerID: id}}
	for _, option := range options {
		if err := option(&draft); err != nil {
			return nil, named(fmt.Sprintf("container %q", id), err)
		}
	}
	if old, _ := e.Container(id); old != nil && draft.Replace {
		if err := old.Delete(ctx); err != nil && !errors.Is(err, NotFound) {
			return nil, err
		}
	}
	c = &Container{engine: e.Inside()}
	if len(draft.Endpoints) == 0 {
		if c.sandbox, err = c.engine.CreateSandbox(ctx, draft.Sandbox); err != nil {
			return nil, err
		}
		return c, nil
	}
	if c.sandbox, _, err = c.engine.Attach(ctx, draft.Sandbox, draft.Endpoints[0]); err != nil {
		return nil, err
	}
	var u undo.Stack
	defer u.OnError(ctx, &err)
	u.Push("delete the sandbox", c.Delete)
	for _, ep := range draft.Endpoints[1:] {
		if err := c.join(ctx, ep); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// Container returns the container of an id, which this engine or an earlier one on the same data dir has, or an error
// of the kind NotFound.
func (e *Engine) Container(id string) (*Container, error) {
	for _, c := range e.Containers() {
		if c.ID() == id {
			return c, nil
		}
	}
	return nil, cnm.E(fmt.Sprintf("container %q", id), NotFound, errors.New("not found; create it with AddContainer"))
}

// Containers returns all containers, sorted by id.
func (e *Engine) Containers() []*Container {
	var out []*Container
	inside := e.Inside()
	for _, sb := range e.View().Sandboxes() {
		out = append(out, &Container{engine: inside, sandbox: sb})
	}
	return out
}

// ID returns the id that the container was added with.
func (c *Container) ID() string { return c.sandbox.ContainerID }

// Namespace returns the path of the container's network namespace, for the program that starts its processes.
func (c *Container) Namespace() string { return c.engine.Key(c.Sandbox()) }

// SetNamespace gives a container that was added with AwaitNamespace its network namespace, such as /proc/PID/ns/net: it has
// its interfaces when this returns.
func (c *Container) SetNamespace(ctx context.Context, path string) error {
	return c.engine.SetNamespace(ctx, c.sandbox, path)
}

// Sandbox returns the record of the network stack. It is shared, and must not be changed.
func (c *Container) Sandbox() *Sandbox {
	if sb := c.engine.View().Sandbox(c.sandbox.ID); sb != nil {
		return sb
	}
	return c.sandbox
}

// Endpoints returns the container's endpoints, by priority and then by network name, with the gateway network last. The
// records are shared, and must not be changed.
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

// Ports returns the published ports, with the host's ports as they were reserved: one entry for IPv4, and one for IPv6
// if a network has that.
func (c *Container) Ports() []PortBinding {
	var out []PortBinding
	for _, ep := range c.Endpoints() {
		out = append(out, ep.Published...)
	}
	return out
}

// Connect connects the container to one more network.
func (c *Container) Connect(ctx context.Context, n *Network, options ...EndpointOption) error {
	draft, err := newPlace(c.ID(), n, options)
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

// Disconnect takes the container out of a network.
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

// Delete deletes the container's network stack and its places in networks. Programs that still run in it have no network.
func (c *Container) Delete(ctx context.Context) error { return c.engine.DeleteSandbox(ctx, c.sandbox) }
