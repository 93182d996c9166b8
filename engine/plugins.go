package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/discovery"
	"github.com/docker/libnetwork/internal/drivers/remote"
	"github.com/docker/libnetwork/internal/feature/address"
	remoteipam "github.com/docker/libnetwork/internal/ipams/remote"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/plugin"
	"github.com/docker/libnetwork/internal/spelling"
)

// providers are the drivers and address managers: those of this build, and those that plugins serve. Of
// the latter there is one for each name that was asked for: whether a process answers shows when it is used.
type providers struct {
	drivers map[string]cnm.Driver
	ipams   map[string]cnm.IPAM

	registry *plugin.Registry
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

func newProviders(options plugin.Options, log *slog.Logger, run func(func(context.Context))) *providers {
	return &providers{
		registry: plugin.New(options), log: log, run: run,
		remoteDrivers: make(map[string]*remote.Driver), remoteIPAMs: make(map[string]*remoteipam.IPAM),
	}
}

// driver returns what computes the parts of networks of a type: a driver of this build, or else what
// plugins have answered.
func (p *providers) driver(networkType string) cnm.Driver {
	if driver, ok := p.drivers[networkType]; ok {
		return driver
	}
	return remote.Recorded{}
}

// pluginDriver returns the plugin that serves a network type; nil if this build does.
func (p *providers) pluginDriver(networkType string) *remote.Driver {
	if _, builtin := p.drivers[networkType]; builtin {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	driver, ok := p.remoteDrivers[networkType]
	if !ok {
		driver = remote.New(p.registry, networkType)
		if len(p.remoteDrivers) < mostPlugins {
			p.remoteDrivers[networkType] = driver
		}
		if nodes := p.nodes; len(nodes) > 0 {
			p.run(func(ctx context.Context) { p.tellNodes(ctx, driver, nodes, nil) })
		}
	}
	return driver
}

// plan asks a network's driver, or its plugin, what it wants of addresses.
func (p *providers) plan(ctx context.Context, n *cnm.Network) (cnm.Plan, error) {
	if d := p.pluginDriver(n.Driver); d != nil {
		return d.Plan(ctx, n)
	}
	return p.drivers[n.Driver].Plan(n)
}

// manager returns an address manager: one of this build, or else that of a plugin of the name, whether
// or not there is one.
func (p *providers) manager(name string) (cnm.IPAM, address.Plugin, error) {
	name = cmp.Or(name, address.Default)
	if manager, ok := p.ipams[name]; ok {
		return manager, nil, nil
	}
	if !plugin.ValidName(name) {
		return nil, nil, cnm.E("", cnm.NotFound, fmt.Errorf("IPAM driver %q: not in this build, which has %q, nor the name of a plugin", name, names(p.ipams)))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	manager, ok := p.remoteIPAMs[name]
	if !ok {
		manager = remoteipam.New(p.registry, name)
		if len(p.remoteIPAMs) < mostPlugins {
			p.remoteIPAMs[name] = manager
		}
	}
	return manager, manager, nil
}

// Drivers returns the network types of this build, sorted.
func (e *Engine) Drivers() []string { return names(e.providers.drivers) }

// IPAMs returns the address managers of this build, sorted.
func (e *Engine) IPAMs() []string { return names(e.providers.ipams) }

func names[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// deliver sends a message of the outbox.
func (e opening) deliver(ctx context.Context, m *cnm.Message) error {
	switch {
	case m.Claim != "" && e.agent == nil:
		return nil // this host has left that cluster
	case m.Claim != "":
		return e.agent.Deliver(ctx, m)
	case m.IPAM != "":
		return e.addresses.Deliver(ctx, m)
	}
	return e.calls.Deliver(ctx, m)
}

// noDriver is the error for a driver that neither this build has nor a plugin serves.
func (p *providers) noDriver(name string) error {
	return fmt.Errorf("%w, and no plugin of that name runs; %s", cnm.NetworkTypeError(name), spelling.Advice(name, names(p.drivers)))
}

// noIPAM says of an error of a plugin's address manager, if there is no such plugin, which address
// managers there are.
func (p *providers) noIPAM(name string, err error) error {
	if _, builtin := p.ipams[name]; builtin || name == "" || !errors.Is(err, cnm.NotFound) {
		return err
	}
	if name == cnm.DHCP {
		return cnm.E("", cnm.Unsupported, errors.New(`IPAM driver "dhcp": this program has not linked it: import github.com/docker/libnetwork/dhcp`))
	}
	return cnm.E("", cnm.NotFound, fmt.Errorf("IPAM driver %q: is not in this build, and no plugin of that name runs; %s", name, spelling.Advice(name, names(p.ipams))))
}

// heldParts returns the parts of plugins' endpoints and of all networks and sandboxes, but for one
// endpoint.
func (e opening) heldParts(but string) iter.Seq[netstate.Part] {
	return func(yield func(netstate.Part) bool) {
		v := e.View()
		parts, err := e.attach.Parts(v, core.All(v))
		if err != nil {
			e.log.Error("look for links in use", "error", err)
		}
		for _, p := range parts {
			if p.Owner != "endpoint/"+but && !yield(p) {
				return
			}
		}
	}
}

// nodesChanged tells plugins of nodes that came and went.
func (e opening) nodesChanged(ctx context.Context, self discovery.Node, change discovery.Change) {
	convert := func(nodes []discovery.Node) (out []remote.Node) {
		for _, n := range nodes {
			out = append(out, remote.Node{Address: n.Host, Self: n.Host == self.Host})
		}
		return out
	}
	p := e.providers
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
func (p *providers) tellNodes(ctx context.Context, driver *remote.Driver, joined, left []remote.Node) {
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

// replayPlugins tells plugins' address managers again of what they have granted, if they want to hear
// that, as soon as they can be reached. Others remember.
func (e opening) replayPlugins() {
	byName := make(map[string][]*cnm.Network)
	for _, n := range e.View().Networks() {
		if e.providers.ipams[n.IPAM.Driver] == nil && len(n.Subnets4)+len(n.Subnets6) > 0 {
			byName[n.IPAM.Driver] = append(byName[n.IPAM.Driver], n)
		}
	}
	for name, networks := range byName {
		_, manager, err := e.providers.manager(name)
		if err != nil || manager == nil {
			continue
		}
		e.background.run(func(ctx context.Context) {
			e.untilDone(ctx, "notify plugin "+name+" again of the addresses in use", func(ctx context.Context) error {
				required, err := manager.RequiresReplay(ctx)
				if err != nil || !required {
					return err
				}
				return e.addresses.Replay(ctx, manager, networks)
			})
		})
	}
}

// How long to wait before something is tried again: longer each time.
const (
	firstRetry = time.Second
	lastRetry  = time.Minute
)

// untilDone does something until it succeeds or ctx is done.
func (e opening) untilDone(ctx context.Context, what string, do func(context.Context) error) {
	for wait := firstRetry; ; wait = min(2*wait, lastRetry) {
		err := do(ctx)
		if err == nil || ctx.Err() != nil {
			return
		}
		e.log.Warn(what+"; retrying", "error", err)
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
	}
}
