// Package agent keeps a host in step with the store that it shares with others. It has the table, this host's address claims and the
// liveness of the other hosts, and makes the records follow what they show.
package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/addresses"
	"github.com/docker/libnetwork/internal/cluster/liveness"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/ipams/shared"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/keylock"
	"github.com/docker/libnetwork/internal/providers"
)

// Options are what an Agent works with.
type Options struct {
	// Options has this host's side of the table. Its HostsChanged is also called when a host goes down or comes up.
	cluster.Options
	Core *core.Core
	Host kernel.Host
	// Shared is the store of all hosts, and Disk that of this host's records.
	Shared, Disk cnm.Store
	// Replica returns an empty IPAM driver with the configured pools.
	Replica func() (cnm.IPAM, error)
	Drivers *providers.Set
	// Applied waits until the kernel has a network's entries for other hosts.
	Applied func(ctx context.Context, networkID string) error
	// MostHosts is the size at which a cluster has no room for a new host; zero if that was checked when it joined.
	MostHosts int
	// Transient is for a process that ends with one operation: it needs the store, and keeps nothing for later.
	Transient bool
	Log       *slog.Logger
}

// Agent is a host's part in a cluster with a store. New makes one.
type Agent struct {
	Table *store.Table
	// IPAM serves the shared address space.
	IPAM cnm.IPAM

	options  Options
	core     *core.Core
	pools    *shared.IPAM
	claims   *addresses.Keeper
	monitor  *liveness.Monitor
	probed   atomic.Pointer[map[string]bool] // the result of peers; nil after a change
	adopting keylock.Mutex                   // held while a service is adopted

	// matched is closed when this host has had the networks of all hosts once.
	matched     chan struct{}
	markMatched func()
	following   keylock.Mutex // guards what follows, and is held while networks are matched
	// left says that networks of other hosts are not wanted here any more.
	left bool
	// unsettled are the claims that an earlier process did not complete.
	unsettled []*cnm.Message
}

// New returns an agent, and registers its work with the core's queue.
func New(options Options) (_ *Agent, err error) {
	a := &Agent{options: options, core: options.Core, matched: make(chan struct{})}
	a.markMatched = sync.OnceFunc(func() { close(a.matched) })
	table := options.Options
	table.HostsChanged = func() { a.changed(); options.HostsChanged() }
	a.Table = store.New(options.Shared, table, options.Log)
	a.pools, err = shared.New(a.Table.Store(), options.Replica, shared.Options{Node: options.Node, Log: options.Log, NoReplay: !options.Transient})
	if err != nil {
		return nil, err
	}
	a.monitor = liveness.New(liveness.Options{
		Node: options.Node, View: a.core.View(), Open: options.Host.Ports().Probes, Peers: a.peers, Heard: a.Table.Heard,
		Changed: func(string) { options.HostsChanged() }, // which also repairs a tunnel that has lost the host's key
		Synced:  func() bool { return a.Table.Live() && !a.Table.Away() }, Log: options.Log,
	})
	a.claims = addresses.New(a.pools, addresses.Options{
		Node: options.Node, Core: a.core, Table: a.Table, Disk: options.Disk, Down: a.monitor.Down, Log: options.Log,
		Fenced: func(ctx context.Context, networkID string) error {
			options.Changed(networkID)
			return options.Applied(ctx, networkID)
		},
	})
	if a.IPAM = a.claims; options.Transient {
		a.IPAM = a.pools
		a.Table.Use(store.Local{Tunneled: a.tunneled})
		return a, nil
	}
	local := store.Local{
		Tunneled: a.tunneled, Down: a.monitor.Down, Quiet: a.allUp, Yield: a.yield, Forget: a.core.ForgetService, Adopt: a.adopt, Resync: a.resync,
		Noted: a.changed, Publishing: a.claims.Publishing, Network: func(id string) *cnm.Network { return a.core.View().Network(id) },
	}
	if _, onServers := options.Disk.(cnm.Watcher); !onServers { // such records may be away with the shared ones
		local.Disk = options.Disk
	}
	a.Table.Use(local)
	a.core.Queue.Handle(kindNetworks, func(ctx context.Context, _ string) error { return a.matchNetworks(ctx) })
	return a, nil
}

// Load restores the last view and the claims, once the records are loaded with these messages. What cannot be read comes from the store.
func (a *Agent) Load(ctx context.Context, messages []*cnm.Message, isShared func(*cnm.Network) bool) {
	if a.options.Transient {
		return
	}
	if err := errors.Join(a.Table.Load(ctx), a.claims.Load(ctx, isShared)); err != nil {
		a.options.Log.Warn("restore: other hosts are not known until the store answers", "error", err)
	}
	for _, m := range messages {
		if m.Claim != "" {
			a.unsettled = append(a.unsettled, m)
		}
	}
}

// Run follows the store and probes the other hosts until ctx is done.
func (a *Agent) Run(ctx context.Context) {
	// A host with a last view or a network is a member, even if the store has lost its record.
	if networks, _ := a.common(); a.options.MostHosts > 0 && len(networks) == 0 && a.Table.Others() == nil {
		a.Table.AwaitRoom(ctx, a.options.MostHosts)
	}
	var group sync.WaitGroup
	group.Go(func() { a.Table.FollowNetworks(ctx, func() { a.core.Queue.Add(kindNetworks, "") }) })
	group.Go(func() { a.monitor.Run(ctx) })
	group.Go(func() { a.monitor.RunPings(ctx, a.options.Host.Namespaces().HostPath(), a.overdue) })
	a.Table.Run(ctx)
	group.Wait()
}

// Matched is closed when this host has the networks that are in the store.
func (a *Agent) Matched() <-chan struct{} { return a.matched }

func (a *Agent) changed() {
	a.probed.Store(nil)
	a.claims.Changed()
}

// resync compares all that this host has claimed with the store.
func (a *Agent) resync() {
	a.core.Queue.Add(kindNetworks, "")
	a.claims.Verify()
}

func (a *Agent) tunneled(networkID string) bool {
	n := a.core.View().Network(networkID)
	return n != nil && n.TunnelID != 0
}

func (a *Agent) yield(ctx context.Context, id string) error {
	err := a.core.EditEndpoint(ctx, id, func(draft *cnm.Endpoint) error { draft.Yielded = true; return nil })
	if errors.Is(err, cnm.NotFound) {
		return nil
	}
	return err
}

// common returns the networks that all hosts have, and this host's endpoints there, but for those of host access.
func (a *Agent) common() (networks []*cnm.Network, endpoints []*cnm.Endpoint) {
	v := a.core.View()
	for _, n := range v.Networks() {
		if n.Scope == cnm.Global {
			networks, endpoints = append(networks, n), append(endpoints, v.EndpointsOf(n.ID)...)
		}
	}
	return networks, slices.DeleteFunc(endpoints, v.IsHostAccess)
}

// Leave hands this host's services to another, and deletes its other endpoints on the networks of all hosts and its copies of these.
func (a *Agent) Leave(ctx context.Context) (err error) {
	a.following.Lock()
	defer a.following.Unlock()
	defer func() { a.left = err == nil }()
	if err := a.bequeath(ctx); err != nil {
		return err
	}
	networks, endpoints := a.common()
	for _, ep := range endpoints {
		if err := a.core.DeleteEndpoint(ctx, ep, true); err != nil && !errors.Is(err, cnm.NotFound) {
			return cnm.Wrap(fmt.Sprintf("delete endpoint %q", ep.Name), err)
		}
	}
	for _, n := range networks {
		if err := a.core.DeleteNetwork(ctx, n.ID, true); err != nil && !errors.Is(err, cnm.NotFound) {
			return cnm.Wrap(fmt.Sprintf("forget network %q", n.Name), err)
		}
	}
	return errors.Join(a.Table.Discard(ctx), a.claims.Discard(ctx))
}

// MayLeave returns an error while this host has endpoints on the networks of all hosts that no other host can take over.
func (a *Agent) MayLeave() error {
	_, all := a.common()
	var left []*cnm.Endpoint
	for _, ep := range all {
		if !ep.Balanced || a.heir() == "" {
			left = append(left, ep)
		}
	}
	if len(left) > 0 {
		return cnm.E("", cnm.Forbidden, fmt.Errorf("%d endpoints of this host are on cluster networks, such as %q; delete them first", len(left), left[0].Name))
	}
	return nil
}

// RemoveHost shuts a host out first, and then frees its names and addresses. Its services become this host's. With force, a service
// whose record is bad is deleted.
func (a *Agent) RemoveHost(ctx context.Context, h cluster.Host, force bool) error {
	if err := a.Table.Revoke(ctx, h, force); err != nil {
		return err
	}
	networks, _ := a.common()
	for _, n := range networks {
		for id, p := range a.Table.Places(n.ID) {
			if own := a.core.View().Endpoint(id); !p.Service || p.Node != h.ID || own != nil && (!own.Balanced || own.NetworkID != n.ID) {
				continue // it is no service of that host, or has the ID of another endpoint
			}
			switch err := a.takeService(ctx, n, id, true); {
			case err == nil, errors.Is(err, cnm.NotFound):
			case force && (errors.Is(err, cnm.Invalid) || errors.Is(err, cnm.Unsupported) || errors.Is(err, cnm.Internal)):
				a.options.Log.Warn("cannot take over a service of a removed host", "service", p.Name, "network", n.Name, "error", err)
			default:
				return cnm.Wrap(fmt.Sprintf("take over its service %q", p.Name), err)
			}
		}
	}
	return a.Table.ForgetHost(ctx, h.ID, a.pools.ReleaseNode)
}
