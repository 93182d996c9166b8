package libnetwork

import (
	"context"
	"sync"

	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/types"
)

type inside = engine.Inside

// controller implements NetworkController, the legacy API, on top of an engine.
type controller struct {
	inside

	mu sync.RWMutex // guards config
	// config is the configuration passed to New, as updated by ReloadConfiguration.
	config config.Config

	networks  handles[networkKey, network]
	endpoints handles[string, endpoint]
	sandboxes handles[string, sandbox]

	diagnostic diagnostic
}

// New returns a controller. If the data directory was used before, it restores the earlier controller's networks and
// sandboxes, repairs kernel state that differs, and removes stale objects.
func New(cfgOptions ...config.Option) (NetworkController, error) {
	c, err := open(context.Background(), config.ParseConfigOptions(cfgOptions...))
	if err != nil {
		return nil, published(cnm.Wrap("new controller", err))
	}
	return c, nil
}

func (c *controller) BuiltinDrivers() []string { return c.Drivers() }

func (c *controller) BuiltinIPAMDrivers() []string { return c.IPAMs() }

func (c *controller) Config() config.Config {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return *c.config.Clone()
}

func (c *controller) ReloadConfiguration(cfgOptions ...config.Option) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	old := c.config
	fresh := old.Clone()
	fresh.Daemon.Labels = nil
	fresh.ProcessOptions(cfgOptions...)
	if err := fresh.Validate(); err != nil {
		return err
	}
	if fresh.Daemon.DataDir != old.Daemon.DataDir || fresh.Daemon.ExecRoot != old.Daemon.ExecRoot ||
		fresh.Daemon.HostNamespace != old.Daemon.HostNamespace {
		return types.ForbiddenErrorf("reload configuration: the data dir, the exec root and the host's namespace cannot change while running")
	}
	c.config.Daemon.Labels = fresh.Daemon.Labels
	c.config.Cluster = fresh.Cluster
	return nil
}

func (c *controller) NewNetwork(networkType, name string, id string, options ...NetworkOption) (Network, error) {
	return c.NewNetworkContext(context.Background(), networkType, name, id, options...)
}

func (c *controller) NewNetworkContext(ctx context.Context, networkType, name, id string, options ...NetworkOption) (Network, error) {
	spec := networkSpec{record: cnm.Network{ID: id, Name: name, Driver: networkType, EnableIPv4: true}}
	for _, option := range options {
		if option != nil {
			option(&spec)
		}
	}
	if err := joinErrors("create "+quote("network", name), spec.errs); err != nil {
		return nil, published(err)
	}
	if spec.swarm && !spec.record.Dynamic && c.Cluster().Manages() {
		return nil, ManagerRedirectError(name)
	}
	if spec.record.ConfigOnly {
		spec.record.Driver = "null"
	}
	if inEngine {
		if err := checkDefaultBridge(&spec.record); err != nil {
			return nil, err
		}
	}
	rec, err := c.CreateNetwork(ctx, spec.record)
	if err != nil {
		return nil, published(err)
	}
	return c.network(rec), nil
}

func (c *controller) Networks() []Network {
	var out []Network
	for _, rec := range c.View().Networks() {
		out = append(out, c.network(rec))
	}
	return out
}

func (c *controller) WalkNetworks(walker NetworkWalker) {
	for _, n := range c.Networks() {
		if walker(n) {
			return
		}
	}
}

func (c *controller) NetworkByName(name string) (Network, error) {
	if name == "" {
		return nil, ErrInvalidName(name)
	}
	if rec := c.View().NetworkByName(name); rec != nil {
		return c.network(rec), nil
	}
	return nil, ErrNoSuchNetwork(name)
}

func (c *controller) NetworkByID(id string) (Network, error) {
	if id == "" {
		return nil, ErrInvalidID(id)
	}
	if rec := c.View().Network(id); rec != nil {
		return c.network(rec), nil
	}
	return nil, ErrNoSuchNetwork(id)
}

func (c *controller) NewSandbox(containerID string, options ...SandboxOption) (Sandbox, error) {
	return c.NewSandboxContext(context.Background(), containerID, options...)
}

func (c *controller) NewSandboxContext(ctx context.Context, containerID string, options ...SandboxOption) (Sandbox, error) {
	spec, err := newSandboxSpec(containerID, options)
	if err != nil {
		return nil, operationError("create "+quote("sandbox of container", containerID), err)
	}
	if spec.recordWithJoin && spec.record.Namespace.Kind == cnm.Given {
		draft, err := c.Inside().DraftSandbox(ctx, spec.record)
		if err != nil {
			return nil, operationError("create "+quote("sandbox of container", containerID), err)
		}
		sb := c.sandbox(draft)
		sb.draft.Store(true)
		return sb, nil
	}
	rec, err := c.CreateSandbox(ctx, spec.record)
	if err != nil {
		return nil, published(err)
	}
	return c.sandbox(rec), nil
}

func (c *controller) Sandboxes() []Sandbox {
	var out []Sandbox
	for _, rec := range c.View().Sandboxes() {
		out = append(out, c.sandbox(rec))
	}
	return out
}

func (c *controller) WalkSandboxes(walker SandboxWalker) {
	for _, s := range c.Sandboxes() {
		if walker(s) {
			return
		}
	}
}

func (c *controller) SandboxByID(id string) (Sandbox, error) {
	if id == "" {
		return nil, ErrInvalidID(id)
	}
	if rec := c.View().Sandbox(id); rec != nil {
		return c.sandbox(rec), nil
	}
	return nil, types.NotFoundErrorf("sandbox %q: not found", id)
}

func (c *controller) SandboxDestroy(containerID string) error {
	for _, s := range c.Sandboxes() {
		if s.ContainerID() == containerID {
			return s.Delete()
		}
	}
	return nil
}
