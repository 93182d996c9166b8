package engine

import (
	"context"
	"net/netip"
	"os/exec"

	impl "github.com/docker/libnetwork/internal/engine"
)

// Container is a handle to a container's networking. Its methods report the current state.
type Container struct{ impl *impl.Container }

func wrapContainer(c *impl.Container) *Container {
	if c == nil {
		return nil
	}
	return &Container{c}
}

// AddContainer creates the network stack of a container. The ID is yours to choose, and is also the container's DNS name.
// Without [WithNetwork], the container gets only a loopback interface. After a failure, nothing of it remains.
func (e *Engine) AddContainer(ctx context.Context, id string, options ...ContainerOption) (*Container, error) {
	c, err := e.impl.AddContainer(ctx, id, unwrapOptions(options, exportDraft, importDraft))
	return wrapContainer(c), err
}

// Container returns the container with the given ID, or a NotFound error.
func (e *Engine) Container(id string) (*Container, error) {
	c, err := e.impl.Container(id)
	return wrapContainer(c), err
}

// Containers returns all containers, including those of earlier engines with the same data directory, sorted by ID.
func (e *Engine) Containers() []*Container { return convertAll(e.impl.Containers(), wrapContainer) }

// ID returns the ID that the container was added with.
func (c *Container) ID() string { return c.impl.ID() }

// Namespace returns the path of the container's network namespace.
func (c *Container) Namespace() string { return c.impl.Namespace() }

// SetNamespace supplies the namespace of a container that was added with [AwaitNamespace], and configures its interfaces.
func (c *Container) SetNamespace(ctx context.Context, path string) error {
	return c.impl.SetNamespace(ctx, path)
}

// Sandbox returns the container's network stack.
func (c *Container) Sandbox() *Sandbox { return exportSandbox(c.impl.Sandbox()) }

// Endpoints returns the container's endpoints, sorted by priority and then by network name.
func (c *Container) Endpoints() []*Endpoint { return convertAll(c.impl.Endpoints(), exportEndpoint) }

// Addresses returns the container's addresses in all networks, in the order of Endpoints.
func (c *Container) Addresses() []netip.Addr { return c.impl.Addresses() }

// Ports returns the container's published ports. A port on all host addresses usually appears twice, for IPv4 and IPv6.
func (c *Container) Ports() []PortBinding { return convertAll(c.impl.Ports(), exportBinding) }

// Connect connects the container to one more network.
func (c *Container) Connect(ctx context.Context, n *Network, options ...EndpointOption) error {
	return c.impl.Connect(ctx, nameNetwork(n), unwrapOptions(options, exportEndpoint, importEndpoint))
}

// Disconnect disconnects the container from a network.
func (c *Container) Disconnect(ctx context.Context, n *Network) error {
	return c.impl.Disconnect(ctx, nameNetwork(n))
}

// Delete deletes the container's network stack. Processes that still run in it lose their connectivity. If ctx is done,
// nothing is deleted, so clean up after a timeout with [context.WithoutCancel].
func (c *Container) Delete(ctx context.Context) error { return c.impl.Delete(ctx) }

// Cmd is a command that runs in a container. Set the fields of the embedded [exec.Cmd] as usual, and start it with a
// method of Cmd. Starting the embedded command itself fails, because it would run outside the container.
type Cmd struct {
	*exec.Cmd
	impl *impl.Cmd
}

// Command returns a command that runs a program of the host in the container's network namespace, with the container's
// host name, /etc/hosts and /etc/resolv.conf. It shares the host's other files. The process is killed when ctx is done.
//
// The process keeps the caller's capabilities, with which it could leave the container. For a program that you do not
// trust, set SysProcAttr.Credential. If the caller has them only through [Rootless], the process never gets them.
func (c *Container) Command(ctx context.Context, name string, args ...string) *Cmd {
	command := c.impl.Command(ctx, name, args...)
	return &Cmd{command.Cmd, command}
}

// unwrap returns the implementation's command. It follows a caller who has replaced the embedded one.
func (c *Cmd) unwrap() *impl.Cmd {
	c.impl.Cmd = c.Cmd
	return c.impl
}

// Start starts the command, and does not wait for it to exit.
func (c *Cmd) Start() error { return c.unwrap().Start() }

// Run starts the command, and waits for it to exit.
func (c *Cmd) Run() error { return c.unwrap().Run() }

// Output runs the command, and returns its standard output.
func (c *Cmd) Output() ([]byte, error) { return c.unwrap().Output() }

// CombinedOutput runs the command, and returns its standard output and standard error.
func (c *Cmd) CombinedOutput() ([]byte, error) { return c.unwrap().CombinedOutput() }
