// Package providers finds the network and IPAM drivers by name: those of this build, and those that plugins serve.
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

// Set has the drivers and address managers: those of this build, and those that plugins serve. Of
// the latter there is one for each name that was asked for: whether a process answers shows when it is used.
type Set struct {
	// Drivers and IPAMs are those of this build, by name.
	Drivers map[string]cnm.Driver
	IPAMs   map[string]cnm.IPAM
	// Clustered is true if the host shares a store with others.
	Clustered bool

	Registry *plugin.Registry
	log      *slog.Logger
	// run starts what goes on until the engine is closed.
	run func(func(context.Context))

	mu            sync.Mutex // guards what follows
	remoteDrivers map[string]*remote.Driver
	remoteIPAMs   map[string]*remoteipam.IPAM
	// nodes are those of the cluster, as far as they are known.
	nodes []remote.Node
}

// mostPlugins is how many names are remembered: a client that asks for others, which there hardly are,
// cannot fill the memory with them.
const mostPlugins = 1024

// New returns a set without those of this build.
func New(options plugin.Options, log *slog.Logger, run func(func(context.Context))) *Set {
	return &Set{
		Registry: plugin.New(options), log: log, run: run,
		remoteDrivers: make(map[string]*remote.Driver), remoteIPAMs: make(map[string]*remoteipam.IPAM),
	}
}

// Driver returns what computes the parts of networks of a type: a driver of this build, or else what
// plugins have answered.
func (p *Set) Driver(networkType string) cnm.Driver {
	if driver, ok := p.Drivers[networkType]; ok {
		return driver
	}
	return remote.Recorded{}
}

// PlanOf returns the plan of an existing network. It calls no plugin, and is zero if the driver cannot read the options.
func (p *Set) PlanOf(n *cnm.Network) cnm.Plan {
	plan, err := p.Driver(n.Driver).Plan(n)
	if err != nil {
		return cnm.Plan{}
	}
	return plan
}

// NetworkParts returns what a network itself needs on this host, by its driver.
func (p *Set) NetworkParts(v *cnm.View, n *cnm.Network) ([]netstate.Part, error) {
	return p.Driver(n.Driver).Network(v.Self(), n)
}

// PluginDriver returns the plugin that serves a network type; nil if this build does.
func (p *Set) PluginDriver(networkType string) *remote.Driver {
	if _, builtin := p.Drivers[networkType]; builtin {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	driver, ok := p.remoteDrivers[networkType]
	if !ok {
		driver = remote.New(p.Registry, networkType)
		if len(p.remoteDrivers) < mostPlugins {
			p.remoteDrivers[networkType] = driver
		}
		if nodes := p.nodes; len(nodes) > 0 {
			p.run(func(ctx context.Context) { p.tellNodes(ctx, driver, nodes, nil) })
		}
	}
	return driver
}

// Plan asks a network's driver, or its plugin, what it wants of addresses.
func (p *Set) Plan(ctx context.Context, n *cnm.Network) (cnm.Plan, error) {
	if d := p.PluginDriver(n.Driver); d != nil {
		return d.Plan(ctx, n)
	}
	return p.Drivers[n.Driver].Plan(n)
}

// Manager returns an address manager: one of this build, or else that of a plugin of the name, whether
// or not there is one.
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
		if len(p.remoteIPAMs) < mostPlugins {
			p.remoteIPAMs[name] = manager
		}
	}
	return manager, manager, nil
}

// Shared reports whether a network's addresses are claimed in the cluster store, which need not answer at a restart.
func (p *Set) Shared(n *cnm.Network) bool {
	return n.Scope == cnm.Global && p.Clustered && p.IPAMs[cmp.Or(n.IPAM.Driver, cnm.DefaultIPAM)] != nil
}

func names[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// NoDriver is the error for a driver that neither this build has nor a plugin serves.
func (p *Set) NoDriver(name string) error {
	return fmt.Errorf("%w, and no plugin of that name runs; %s", cnm.NetworkTypeError(name), spelling.Advice(name, names(p.Drivers)))
}

// NoIPAM says of an error of a plugin's address manager, if there is no such plugin, which address
// managers there are.
func (p *Set) NoIPAM(name string, err error) error {
	if _, builtin := p.IPAMs[name]; builtin || name == "" || !errors.Is(err, cnm.NotFound) {
		return err
	}
	if name == cnm.DHCP {
		return cnm.E("", cnm.Unsupported, errors.New(`IPAM driver "dhcp": this program has not linked it: import github.com/docker/libnetwork/dhcp`))
	}
	return cnm.E("", cnm.NotFound, fmt.Errorf("IPAM driver %q: is not in this build, and no plugin of that name runs; %s", name, spelling.Advice(name, names(p.IPAMs))))
}

// NodesChanged tells plugins of nodes that came and went.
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
		p.tellNodes(ctx, driver, convert(change.Joined), convert(change.Left))
	}
}

// tellNodes tells a plugin of nodes. One that cannot be told now hears of those that there are when it
// is used next.
func (p *Set) tellNodes(ctx context.Context, driver *remote.Driver, joined, left []remote.Node) {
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
