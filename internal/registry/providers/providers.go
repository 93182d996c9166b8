// Package providers looks up network and IPAM drivers by name, both built-in ones and plugins.
package providers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/discovery"
	"github.com/docker/libnetwork/internal/drivers/remote"
	remoteipam "github.com/docker/libnetwork/internal/ipams/remote"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/plugin"
	"github.com/docker/libnetwork/internal/util/spelling"
)

// Set holds the built-in network and IPAM drivers, and a client for each plugin name that has been requested. A client
// is created without checking that its plugin is running.
type Set struct {
	// Drivers and IPAMs are the built-in drivers, by name.
	Drivers map[string]cnm.Driver
	IPAMs   map[string]cnm.IPAM
	// Clustered is true if this host shares a cluster store with other hosts.
	Clustered bool

	Registry *plugin.Registry
	log      *slog.Logger
	// run starts a background goroutine whose context ends when the engine is closed.
	run func(func(context.Context))

	mu            sync.Mutex // guards what follows
	remoteDrivers map[string]*remote.Driver
	remoteIPAMs   map[string]*remoteipam.IPAM
	// nodes are the known cluster nodes.
	nodes []remote.Node
}

// maxPlugins is the maximum number of cached plugin clients of each kind, so that requests for made-up names cannot
// exhaust memory.
const maxPlugins = 1024

// New returns a Set with no built-in drivers. The caller fills in Drivers and IPAMs.
func New(options plugin.Options, log *slog.Logger, run func(func(context.Context))) *Set {
	return &Set{
		Registry: plugin.New(options), log: log, run: run,
		remoteDrivers: make(map[string]*remote.Driver), remoteIPAMs: make(map[string]*remoteipam.IPAM),
	}
}

// Driver returns the built-in driver for a network type. If a plugin implements the type, the returned driver makes no
// plugin calls, and uses the plugin's stored responses instead.
func (p *Set) Driver(networkType string) cnm.Driver {
	if driver, ok := p.Drivers[networkType]; ok {
		return driver
	}
	return remote.Recorded{}
}

// PlanOf returns the resources, such as gateways and tunnels, that an existing network needs according to its driver.
// It never calls a plugin. It returns the zero Plan if the driver cannot parse the network's options.
func (p *Set) PlanOf(n *cnm.Network) cnm.Plan {
	plan, err := p.Driver(n.Driver).Plan(n)
	if err != nil {
		return cnm.Plan{}
	}
	return plan
}

// NetworkParts returns the kernel objects that a network's driver needs on this host for the network itself.
func (p *Set) NetworkParts(v *cnm.View, n *cnm.Network) ([]netstate.Part, error) {
	return p.Driver(n.Driver).Network(v.Self(), n)
}

// PluginDriver returns the plugin client for a network type, or nil if the type is built in.
func (p *Set) PluginDriver(networkType string) *remote.Driver {
	if _, builtin := p.Drivers[networkType]; builtin {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	driver, ok := p.remoteDrivers[networkType]
	if !ok {
		driver = remote.New(p.Registry, networkType)
		if len(p.remoteDrivers) < maxPlugins {
			p.remoteDrivers[networkType] = driver
		}
		if nodes := p.nodes; len(nodes) > 0 {
			p.run(func(ctx context.Context) { p.notifyNodes(ctx, driver, nodes, nil) })
		}
	}
	return driver
}

// Plan asks a network's driver, built-in or plugin, for its addressing requirements.
func (p *Set) Plan(ctx context.Context, n *cnm.Network) (cnm.Plan, error) {
	if d := p.PluginDriver(n.Driver); d != nil {
		return d.Plan(ctx, n)
	}
	return p.Drivers[n.Driver].Plan(n)
}

// Manager returns the built-in IPAM driver with the given name. If there is none, it returns a client for the plugin of
// that name, without checking that the plugin exists. The second result is the same client as a cnm.IPAMPlugin, or nil
// for a built-in driver.
func (p *Set) Manager(name string) (cnm.IPAM, cnm.IPAMPlugin, error) {
	name = cmp.Or(name, cnm.DefaultIPAM)
	if manager, ok := p.IPAMs[name]; ok {
		return manager, nil, nil
	}
	if !plugin.ValidName(name) {
		return nil, nil, cnm.E("", cnm.NotFound, fmt.Errorf("IPAM driver %q: not in this build, which has %q, nor the name of a plugin", name, names(p.IPAMs)))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	manager, ok := p.remoteIPAMs[name]
	if !ok {
		manager = remoteipam.New(p.Registry, name)
		if len(p.remoteIPAMs) < maxPlugins {
			p.remoteIPAMs[name] = manager
		}
	}
	return manager, manager, nil
}

// Shared reports whether a network's addresses are allocated in the cluster store, which may be unreachable during a
// restart.
func (p *Set) Shared(n *cnm.Network) bool {
	return n.Scope == cnm.Global && p.Clustered && p.IPAMs[cmp.Or(n.IPAM.Driver, cnm.DefaultIPAM)] != nil
}

func names[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// NoDriver returns the error for a network driver that is neither built in nor a running plugin.
func (p *Set) NoDriver(name string) error {
	return fmt.Errorf("%w, and no plugin of that name runs; %s", cnm.NetworkTypeError(name), spelling.Advice(name, names(p.Drivers)))
}

// NoIPAM replaces a NotFound error for an IPAM plugin with one that suggests the built-in drivers. It returns other
// errors unchanged.
func (p *Set) NoIPAM(name string, err error) error {
	if _, builtin := p.IPAMs[name]; builtin || name == "" || !errors.Is(err, cnm.NotFound) {
		return err
	}
	if name == cnm.DHCP {
		return cnm.E("", cnm.Unsupported, errors.New(`IPAM driver "dhcp": this program has not linked it: import github.com/docker/libnetwork/dhcp`))
	}
	return cnm.E("", cnm.NotFound, fmt.Errorf("IPAM driver %q: is not in this build, and no plugin of that name runs; %s", name, spelling.Advice(name, names(p.IPAMs))))
}

// NodesChanged notifies network plugins of nodes that joined or left the cluster.
func (p *Set) NodesChanged(ctx context.Context, self discovery.Node, change discovery.Change) {
	convert := func(nodes []discovery.Node) (out []remote.Node) {
		for _, n := range nodes {
			out = append(out, remote.Node{Address: n.Host, Self: n.Host == self.Host})
		}
		return out
	}
	p.mu.Lock()
	p.nodes = convert(change.Nodes)
	drivers := slices.Collect(maps.Values(p.remoteDrivers))
	p.mu.Unlock()
	for _, driver := range drivers {
		p.notifyNodes(ctx, driver, convert(change.Joined), convert(change.Left))
	}
}

// notifyNodes notifies one plugin of nodes that joined or left the cluster. Failures are only logged.
func (p *Set) notifyNodes(ctx context.Context, driver *remote.Driver, joined, left []remote.Node) {
	var errs []error
	for _, node := range left {
		errs = append(errs, driver.DiscoverDelete(ctx, node))
	}
	for _, node := range joined {
		errs = append(errs, driver.DiscoverNew(ctx, node))
	}
	if err := errors.Join(errs...); err != nil && ctx.Err() == nil {
		p.log.Warn("notify a plugin of nodes", "error", err)
	}
}
