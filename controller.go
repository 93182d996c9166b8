package libnetwork

import (
	"context"
	"net"
	"runtime"
	"strconv"
	"sync"
	"weak"

	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/netlabel"
	"github.com/docker/libnetwork/types"
)

type inside = engine.Engine

// controller implements NetworkController, the legacy API, on top of an engine.
type controller struct {
	*inside

	mu sync.RWMutex // guards config
	// config is the configuration passed to New, as updated by ReloadConfiguration.
	config config.Config

	networks  handles[networkKey, network]
	endpoints handles[string, endpoint]
	sandboxes handles[string, sandbox]

	diagnostic diagnostic
}

// Engine returns the engine below the controller, for the REST API's handler and for tests.
func (c *controller) Engine() *engine.Engine { return c.inside }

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
	rec, err := c.CreateNetwork(cnm.InferringGateways(ctx), spec.record)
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
		draft, err := c.DraftSandbox(ctx, spec.record)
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

// handles caches one handle (the value behind a Network, Endpoint or Sandbox interface) per object, so that callers can
// compare handles with == and use them as map keys. The references are weak because a repair or another host can delete
// an object without going through its handle.
type handles[K comparable, H any] struct {
	mu   sync.Mutex
	live map[K]weak.Pointer[H]
}

func (h *handles[K, H]) get(key K, create func() *H) *H {
	h.mu.Lock()
	defer h.mu.Unlock()
	if handle := h.live[key].Value(); handle != nil {
		return handle
	}
	if h.live == nil {
		h.live = make(map[K]weak.Pointer[H])
	}
	handle := create()
	h.live[key] = weak.Make(handle)
	runtime.AddCleanup(handle, h.forget, key)
	return handle
}

func (h *handles[K, H]) forget(key K) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.live[key].Value() == nil { // the key may already refer to a newer handle, which must stay
		delete(h.live, key)
	}
}

// networkKey identifies a network by ID and creation time, because callers can reuse the ID of a deleted network.
type networkKey struct {
	id      string
	created int64
}

func (c *controller) network(rec *cnm.Network) *network {
	n := c.networks.get(networkKey{rec.ID, rec.Created.UnixNano()}, func() *network { return &network{c: c} })
	n.last.Store(rec)
	return n
}

func (n *network) endpoint(rec *cnm.Endpoint) *endpoint {
	ep := n.c.endpoints.get(rec.ID, func() *endpoint { return &endpoint{n: n} })
	ep.last.Store(rec)
	return ep
}

func (c *controller) sandbox(rec *cnm.Sandbox) *sandbox {
	sb := c.sandboxes.get(rec.ID, func() *sandbox { return &sandbox{c: c} })
	sb.last.Store(rec)
	return sb
}

// These interfaces add methods that libnetwork did not have in 2021. The values returned by New and by its controller
// implement them:
//
//	network, err := controller.(libnetwork.ControllerContext).NewNetworkContext(ctx, "bridge", "web", "")
//
// A method whose name ends in Context behaves like the method without that suffix. The context limits how long the
// method waits for locks and plugins, but does not limit the rollback after an error.
type (
	// ControllerContext adds context-aware methods to the NetworkController that New returns.
	ControllerContext interface {
		NewNetworkContext(ctx context.Context, networkType, name, id string, options ...NetworkOption) (Network, error)
		NewSandboxContext(ctx context.Context, containerID string, options ...SandboxOption) (Sandbox, error)
	}
	// NetworkContext adds context-aware methods to Network.
	NetworkContext interface {
		CreateEndpointContext(ctx context.Context, name string, options ...EndpointOption) (Endpoint, error)
		DeleteContext(ctx context.Context, options ...NetworkDeleteOption) error
	}
	// EndpointContext adds context-aware methods to Endpoint.
	EndpointContext interface {
		JoinContext(ctx context.Context, sandbox Sandbox, options ...EndpointOption) error
		LeaveContext(ctx context.Context, sandbox Sandbox, options ...EndpointOption) error
		DeleteContext(ctx context.Context, force bool) error
	}
	// SandboxContext adds context-aware methods to Sandbox.
	SandboxContext interface {
		SetKeyContext(ctx context.Context, key string) error
		DeleteContext(ctx context.Context) error
	}
	// SandboxResolver exposes the counters of a Sandbox's DNS server. Every Sandbox implements it.
	SandboxResolver interface {
		// ResolverStatistics returns the counters of the sandbox's DNS server since it started. They count the answered
		// queries (separately for each source of answers), the failed queries, and the queries that exceeded the
		// concurrency limit. All counters are zero if the sandbox has no DNS server.
		ResolverStatistics() resolver.Statistics
	}
)

var (
	_ ControllerContext = (*controller)(nil)
	_ NetworkContext    = (*network)(nil)
	_ EndpointContext   = (*endpoint)(nil)
	_ SandboxContext    = (*sandbox)(nil)
	_ SandboxResolver   = (*sandbox)(nil)
)

// checkDefaultBridge returns an error if n is Docker's default network and its custom bridge does not exist. A custom
// bridge is any bridge other than docker0. Its name comes from Docker's --bridge option, which refers to a bridge that
// the operator has already created, so a missing bridge indicates a typo.
func checkDefaultBridge(n *cnm.Network) error {
	isDefault, _ := strconv.ParseBool(n.Options[netlabel.BridgeDefault]) // ignore the error: the bridge driver rejects values that are not booleans
	name := n.Options[netlabel.BridgeName]
	if n.Driver != "bridge" || !isDefault || name == "" || name == "docker0" {
		return nil
	}
	if _, err := net.InterfaceByName(name); err != nil {
		return types.ForbiddenErrorf("create network %q: bridge %q: does not exist; correct --bridge, or create the bridge first", n.Name, name)
	}
	return nil
}
