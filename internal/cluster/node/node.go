// Package node is this host's part in a cluster. It opens the tables that hosts share, turns what they show into records of the core,
// and publishes this host's.
package node

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cluster/underlay"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/providers"
	"github.com/docker/libnetwork/internal/registry"
)

// Options are what a Node works with.
type Options struct {
	// ID is that of this host's engine.
	ID   string
	Core *core.Core
	Host kernel.Host
	// Running is done when the engine is closed.
	Running context.Context
	// Disk has this host's records, and Shared those of all hosts; nil is none.
	Disk, Shared cnm.Store
	// Address, Toward, Site, GossipMTU, ServiceMask and Transient are those of engine.Config.
	Address     netip.Addr
	Toward      func() netip.Addr
	Site        cluster.Site
	GossipMTU   int
	ServiceMask uint32
	Transient   bool
	Drivers     *providers.Set
	Log         *slog.Logger
}

// Features are what a Node asks of the features.
type Features struct {
	// Own and OwnPlace are those of cluster.Options.
	Own      func() cluster.Places
	OwnPlace func(networkID, id string) *cluster.Place
	// Applied waits until the kernel has a network's entries for other hosts.
	Applied func(ctx context.Context, networkID string) error
}

// Node implements cnm.Feature. New makes one, and Open connects it.
type Node struct {
	// Agent and its Table are nil without a shared store, Member without gossip.
	Agent    *agent.Agent
	Table    *store.Table
	Member   cluster.Member
	Underlay underlay.Underlay

	options Options
	core    *core.Core
	tables  []cluster.Table

	learning sync.Mutex // held from when a table is read until the core has learned that; guards what follows
	// applied has the acknowledgement of what the core has learned of each network.
	applied map[string]func(policies int)
}

// New returns a node without tables.
func New(options Options) *Node {
	n := &Node{options: options, core: options.Core, applied: make(map[string]func(int))}
	n.Underlay = underlay.Underlay{
		Core: n.core, Host: options.Host, Address: options.Address, Toward: options.Toward, Site: options.Site, Log: options.Log,
	}
	return n
}

// Open opens the tables, and returns them. Replica returns an empty IPAM driver with the configured pools.
func (n *Node) Open(ctx context.Context, features Features, replica func() (cnm.IPAM, error)) (_ []cluster.Table, err error) {
	o := n.options
	table := cluster.Options{
		Node: o.ID, MTU: o.GossipMTU, Self: n.Underlay.Self, Own: features.Own, OwnPlace: features.OwnPlace, Changed: n.learnNetwork, HostsChanged: n.learnHosts,
		Joining: n.setSwarmAddress,
	}
	if o.Shared != nil {
		mostHosts := 0
		if o.Site == nil { // a host with a site was admitted by another
			mostHosts = cluster.MostHosts(o.ServiceMask)
		}
		n.Agent, err = agent.New(agent.Options{
			Options: table, Core: n.core, Host: o.Host, Shared: o.Shared, Disk: o.Disk, Replica: replica,
			Drivers: o.Drivers, Applied: features.Applied, MostHosts: mostHosts, Transient: o.Transient, Log: o.Log,
		})
		if err != nil {
			return nil, err
		}
		n.Table = n.Agent.Table
		n.Underlay.Open(ctx, n.Table, o.Disk)
		n.tables = append(n.tables, n.Table)
	}
	if open := registry.Gossip(); open != nil && !o.Transient {
		n.Member = open(table, o.Host.Ports(), o.Log)
		n.tables = append(n.tables, n.Member)
	}
	return n.tables, nil
}

// Load has the core learn the last view from disk, once it has loaded the records with these messages.
func (n *Node) Load(ctx context.Context, messages []*cnm.Message, isShared func(*cnm.Network) bool) {
	if n.Agent != nil {
		n.Agent.Load(ctx, messages, isShared)
		n.learnHosts()
	}
}

// Start has run start all that follows the cluster, and the features look at all networks.
func (n *Node) Start(run func(func(context.Context))) {
	n.learn(true, n.core.View().Networks())
	if n.Member != nil {
		run(n.Member.Run)
	}
	if n.Agent == nil {
		return
	}
	run(n.Agent.Run)
	run(n.Underlay.Follow)
	run(n.Underlay.FollowSubnets)
	run(n.Underlay.Measure)
	if site, v := n.options.Site, n.core.View(); site != nil && v.Self().WireGuard != nil {
		run(func(ctx context.Context) {
			site.Run(ctx, cluster.Mesh{Self: n.Underlay.Self, Others: n.Table.Others, Steer: n.options.Host.Steer, View: v, Changed: n.selfChanged})
		})
	}
}

// selfChanged publishes this host's new address or keys, on which its paths to the others depend.
func (n *Node) selfChanged() {
	n.Table.Report()
	n.learnHosts()
}

// Settled reports whether this host knows all endpoints of a network, and can change it.
func (n *Node) Settled(network *cnm.Network) bool {
	if network.Scope != cnm.Global || network.Dynamic || n.Table == nil || n.options.Transient {
		return true
	}
	return n.core.View().Cluster().Live && !n.Table.Away()
}

// Places returns the endpoints of other hosts in a network as the tables have them, with mere claims of names; nil as long as none
// knows them. If two tables have the same endpoint, the first one counts.
func (n *Node) Places(networkID string) (all map[string]*cluster.Place) {
	for _, table := range n.tables {
		there := table.Places(networkID)
		if all == nil {
			all = there
			continue
		}
		for id, p := range there {
			if all[id] == nil {
				all[id] = p
			}
		}
	}
	return all
}
