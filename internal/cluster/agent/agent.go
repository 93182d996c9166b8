// Package agent connects this host to a cluster. It keeps local copies of the other hosts' state (see [cluster.Table]),
// and loads that state into this host's in-memory records. It sends this host's endpoints to the other hosts. When a
// cluster network or one of its endpoints is created, the agent also reserves its name in the cluster store.
package agent

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/ipam"
	"github.com/docker/libnetwork/internal/cluster/liveness"
	"github.com/docker/libnetwork/internal/cluster/local"
	"github.com/docker/libnetwork/internal/cluster/nat/paths"
	"github.com/docker/libnetwork/internal/cluster/rotation"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cluster/underlay"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/core/outbox"
	"github.com/docker/libnetwork/internal/feature/overlay"
	"github.com/docker/libnetwork/internal/ipams/builtin"
	"github.com/docker/libnetwork/internal/ipams/shared"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/registry"
	"github.com/docker/libnetwork/internal/registry/providers"
	"github.com/docker/libnetwork/internal/util/keylock"
)

// Options are the agent's dependencies and settings.
type Options struct {
	Core    *core.Core
	Host    kernel.Host
	Drivers *providers.Set
	Outbox  *outbox.Outbox
	Overlay *overlay.Feature
	// Running is a context that is cancelled when the engine is closed.
	Running context.Context
	// Disk is the store of this host's own records. Shared is the cluster store, or nil if there is none.
	Disk, Shared cnm.Store
	// Pools configures the subnets of cluster networks.
	Pools builtin.Config
	// ServesAll is true if this host tells clients about the containers of all networks, by DNS or the read-only Docker API.
	ServesAll bool
	// Address, Toward, Site, GossipMTU, ServiceMask and Transient are copied from engine.Config, which documents them.
	Address     netip.Addr
	Toward      func() netip.Addr
	Site        *paths.Finder
	GossipMTU   int
	ServiceMask uint32
	Transient   bool
	// RotateKeys is engine.Config.RotateKeys.
	RotateKeys time.Duration
	Log        *slog.Logger
}

// Agent keeps this host in sync with its cluster, and implements cnm.Feature. Every engine has one, even outside a
// cluster.
type Agent struct {
	Local    *local.Host
	Underlay *underlay.Underlay
	// Table mirrors the cluster store. It is nil without a cluster store.
	Table *store.Table
	// Rotation keeps this host's WireGuard keys.
	Rotation *rotation.Rotation
	// IPAM allocates from the cluster's address space. It is nil without a cluster store.
	IPAM cnm.IPAM
	// Member exchanges endpoints with the other nodes of a swarm by gossip. It is nil if the binary was built without
	// the gossip package.
	Member cluster.Member

	options Options
	core    *core.Core
	tables  []cluster.Table
	pools   *shared.IPAM
	claims  *ipam.Keeper
	monitor *liveness.Monitor

	learning sync.Mutex // held while other hosts' state is copied into this host's in-memory records
	// holdTimers has, by network ID, the timer for the first hold to expire. learning guards it.
	holdTimers map[string]*time.Timer
	adopting   keylock.Mutex // held while a service is taken over from another host

	// matched is closed once this host has first copied all networks from the store.
	matched     chan struct{}
	markMatched func()
	following   keylock.Mutex // guards the fields below, and is held while networks are synced with the store
	// The "left" flag is true once this host has left the cluster. The agent then stops copying networks from the
	// store.
	left bool
	// unsettled holds the messages that the previous run of the daemon left in the outbox, its persistent retry queue.
	// Each describes a network change that was not completed in the cluster store.
	unsettled []*cnm.Message
}

// New returns an agent, and registers its work with the core's queue. It does not query the cluster store.
func New(ctx context.Context, o Options) (*Agent, error) {
	a := &Agent{options: o, core: o.Core, Local: &local.Host{Core: o.Core, Drivers: o.Drivers}, matched: make(chan struct{})}
	a.markMatched = sync.OnceFunc(func() { close(a.matched) })
	a.Underlay = &underlay.Underlay{Core: o.Core, Local: a.Local, Host: o.Host, Address: o.Address, Toward: o.Toward, Log: o.Log}
	a.core.Queue.HandleTogether(local.KindLearn, a.learnQueued)
	if o.Shared != nil {
		if err := a.openStore(ctx); err != nil {
			return nil, err
		}
	}
	a.Rotation = rotation.New(rotation.Options{Core: o.Core, Host: o.Host, Drivers: o.Drivers, Table: a.Table, After: o.RotateKeys, Log: o.Log})
	if open := registry.Gossip(); open != nil && !o.Transient {
		a.Member = open(a.Local, o.GossipMTU, o.Host.Ports(), o.Log)
		a.tables = append(a.tables, a.Member)
	}
	return a, nil
}

// openStore sets up three things: the local copy of the cluster store, the monitor that probes other hosts, and the
// IPAM for cluster networks. A transient engine, which exits after one operation, caches nothing on disk. Such an
// engine works only while the cluster store is reachable.
func (a *Agent) openStore(ctx context.Context) (err error) {
	o := a.options
	if o.Site != nil {
		a.Local.NAT = o.Site.Traversal
	}
	a.monitor = liveness.New(a.core.View(), o.Host.Ports(), o.Log)
	ledger := ipam.NewLedger(a.core, o.Disk)
	table := store.Options{Store: o.Shared, Local: a.Local, Liveness: a.monitor, Log: o.Log}
	if !o.Transient {
		table.Spares = ledger
		if _, onServers := o.Disk.(cnm.Watcher); !onServers { // cache only in a local store: a remote one may be down together with the cluster store
			table.Disk = o.Disk
		}
	}
	a.Table = store.New(table)
	a.tables = append(a.tables, a.Table)
	replica := func() (cnm.IPAM, error) { return builtin.New(o.Pools) }
	if a.pools, err = shared.New(a.Table.Store(), replica, shared.Options{Node: a.Table.Node, Log: o.Log, NoReplay: !o.Transient}); err != nil {
		return err
	}
	a.claims = ipam.New(a.pools, ledger, ipam.Options{Local: a.Local, Table: a.Table, Overlay: o.Overlay, Log: o.Log})
	a.IPAM = a.claims
	if o.Transient {
		a.IPAM = a.pools
	}
	a.core.Queue.Handle(local.KindNetworks, func(ctx context.Context, _ string) error { return a.syncNetworks(ctx) })
	a.core.Queue.Handle(local.KindResync, func(_ context.Context, id string) error {
		a.core.Queue.Add(local.KindNetworks, "")
		if id == local.AfterOutage {
			a.claims.Recheck()
		} else {
			a.claims.Verify()
		}
		return nil
	})
	a.core.Queue.Handle(local.KindAdopt, a.adoptQueued)
	a.core.Queue.Handle(kindNameClaims, a.claimNames)
	a.handleHandshakes()
	a.handleWaits()
	a.Underlay.Open(ctx, a.Table, o.Disk)
	return nil
}

// Load restores from disk the cached copy of the cluster store, and the list of addresses that this host has reserved
// in the cluster. Call Load after core.Core has loaded its records. The messages parameter must hold the stored
// messages of the outbox, the persistent retry queue. Data that cannot be read from disk is fetched from the cluster
// store later.
func (a *Agent) Load(ctx context.Context, messages []*cnm.Message) {
	if a.Table == nil {
		return
	}
	defer a.learnHosts()
	a.Underlay.Load()
	for _, m := range messages {
		if changesService(m) {
			a.Table.BeginChange(m.Network.ID, m.Endpoint.ID)
		}
	}
	if a.options.Transient {
		return
	}
	if err := errors.Join(a.Table.Load(ctx), a.claims.Load(ctx, a.options.Drivers.Shared)); err != nil {
		a.options.Log.Warn("restore: other hosts are not known until the store answers", "error", err)
	}
	if err := a.monitor.Load(ctx, a.options.Disk); err != nil {
		a.options.Log.Warn("restore: all hosts count as up until they are probed", "error", err)
	}
	for _, m := range messages {
		if m.Claim != "" && m.Claim != cnm.ClaimMove && m.Claim != cnm.ClaimService {
			a.unsettled = append(a.unsettled, m)
		}
	}
}

// Start copies the known hosts and their endpoints into this host's in-memory records, and then starts the agent's
// background loops. It passes each loop to the run callback, which must start the loop in a goroutine.
func (a *Agent) Start(run func(func(context.Context))) {
	a.learn(learnWithHosts, a.core.View().Networks())
	if a.Member != nil {
		run(a.Member.Run)
	}
	if a.Table == nil {
		return
	}
	run(a.followStore)
	run(a.Rotation.Run)
	run(a.Underlay.Follow)
	run(a.Underlay.FollowSubnets)
	run(a.Underlay.Measure)
	if finder := a.options.Site; finder != nil && a.core.View().Self().WireGuard != nil {
		run(func(ctx context.Context) { finder.Run(ctx, a.Local, a.Table, a.options.Host) })
	}
}

// followStore watches the cluster store and probes the other hosts until ctx is done.
func (a *Agent) followStore(ctx context.Context) {
	// Enforce the maximum number of hosts only if this host is new to the cluster. A host that joined earlier is
	// exempt, even if the store has lost its record. Any of three things shows an earlier join: a cluster network, a
	// cached copy of the store, or Options.Site, which only admitted hosts get.
	if networks, _ := a.clusterNetworks(); a.options.Site == nil && len(networks) == 0 && a.Table.Others() == nil {
		a.Table.AwaitRoom(ctx, cluster.MostHosts(a.options.ServiceMask))
	}
	var group sync.WaitGroup
	group.Go(func() { a.Table.FollowNetworks(ctx) })
	group.Go(func() { a.probe(ctx) })
	group.Go(func() { a.ping(ctx) })
	group.Go(func() { a.monitor.KeepSaved(ctx, a.options.Disk) })
	a.Table.Run(ctx)
	group.Wait()
}

// Matched returns a channel that is closed once this host has copied the networks in the cluster store.
func (a *Agent) Matched() <-chan struct{} { return a.matched }
