package engine

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"path/filepath"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/core/outbox"
	"github.com/docker/libnetwork/internal/datastore/bolt"
	"github.com/docker/libnetwork/internal/datastore/discovery"
	"github.com/docker/libnetwork/internal/drivers/bridge"
	"github.com/docker/libnetwork/internal/feature/dns"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/nokernel"
	"github.com/docker/libnetwork/internal/legacy/setkey"
	"github.com/docker/libnetwork/internal/plugin"
	"github.com/docker/libnetwork/internal/registry"
	"github.com/docker/libnetwork/internal/registry/providers"
	"github.com/docker/libnetwork/internal/util/defaultpath"
)

// readyNamespaces is the number of network namespaces created in advance. Four are enough when containers are started
// one at a time. Each namespace costs about 100 KiB of kernel memory.
const readyNamespaces = 4

// opening groups the methods that initialize an engine during Open.
type opening struct{ *Engine }

// Open starts an engine. If the store has records from an earlier engine, it restores their networks and sandboxes,
// repairs kernel state that differs, and removes stale objects.
func Open(ctx context.Context, config Config) (*Engine, error) {
	config.complete()
	if err := config.checkSystem(); err != nil {
		return nil, err
	}

	settings, err := bridge.ParseConfig(config.Bridge)
	if err != nil {
		return nil, cnm.Wrap(`driver "bridge"`, err)
	}
	if err := config.checkSettings(settings); err != nil {
		return nil, err
	}

	settings.Rootless = config.isRootless()
	if config.Firewall == kernel.NoFirewall {
		settings.NoFilter4, settings.NoFilter6 = true, true
	}
	drivers := builtinDrivers(settings)
	if err := config.checkDefaultOptions(drivers); err != nil {
		return nil, err
	}

	e := opening{&Engine{Config: config, Store: config.Store, id: config.ID, host: config.Machine}}
	e.background.ctx, e.background.cancel = context.WithCancel(context.Background())
	if err := e.open(ctx, settings); err != nil {
		if config.Shared != nil { // the engine must close the cluster store, but is too incomplete for e.Close
			err = errors.Join(err, config.Shared.Close())
		}
		return nil, err
	}

	e.providers = providers.New(config.Plugins, e.log, e.background.run)
	e.providers.Drivers = drivers
	if err := e.assemble(ctx); err != nil {
		e.Close()
		return nil, err
	}
	return e.Engine, nil
}

// checkSettings refuses settings that are out of range, or that a transient engine cannot honour.
func (c *Config) checkSettings(bridgeSettings bridge.Config) error {
	if c.Transient && bridgeSettings.UserlandProxy {
		return invalid("userland proxy: a transient engine exits before a client connects; omit it")
	}
	if c.Transient && c.FlowCache {
		return invalid("flow cache: it lasts only as long as its engine, and this one is transient; omit it")
	}
	if c.ConntrackLimit > math.MaxInt32 {
		return invalid("conntrack limit %d: is larger than any conntrack table", c.ConntrackLimit)
	}
	return cnm.CheckRouted(c.RoutedAddresses)
}

// open opens the engine's record store, loads the engine's ID, and opens the kernel.Host through which the engine
// changes kernel state.
func (e opening) open(ctx context.Context, settings bridge.Config) (err error) {
	if e.Store == nil {
		if e.Store, err = bolt.Open(e.Config.StorePath, bolt.Options{LockTimeout: e.Config.LockTimeout}); err != nil {
			return err
		}
	}
	if e.id == "" {
		if e.id, err = core.Identity(ctx, e.Store, e.Config.Earlier, e.Config.Log); err != nil {
			return errors.Join(err, e.Store.Close())
		}
	}
	e.log = e.Config.Log.With("controller", ShortID(e.id))
	if e.portable() {
		e.host = nokernel.Host{}
	}
	if e.host != nil {
		return nil
	}
	if err := e.startUplink(ctx); err != nil {
		return errors.Join(err, e.Store.Close())
	}

	ready := readyNamespaces
	if e.Config.Transient {
		ready = 0
	}
	e.host, err = kernel.Open(kernel.Options{
		Ready: ready, WireGuard: registry.Encryption(),
		HostNamespace: e.Config.HostNamespace, PrivateHost: e.Config.privateHost, Instance: ShortID(e.id), Log: e.log,
		Firewall: kernel.FirewallOptions{
			Backend: e.Config.Firewall, AcceptMark: e.Config.AcceptMark, AcceptMask: e.Config.AcceptMask,
			LoopbackProxied: settings.UserlandProxy, Transient: e.Config.Transient, ConnectionLimit: e.Config.ConntrackLimit,
		},
	})
	if err != nil {
		return errors.Join(err, e.uplink.Close(), e.Store.Close())
	}
	return nil
}

// assemble creates the engine's components and loads the records from the store. The components are the core.Core, which
// commits every change, and the drivers and features that it calls, such as DNS.
func (e opening) assemble(ctx context.Context) error {
	e.paths = newPaths(e.Config.ExecRoot, e.id)
	e.paths.NoNamespaces = e.portable()
	e.core = core.New(e.host, e.Store, e.log)
	e.core.RecordFirst, e.core.NoFastPath = e.Config.Transient, e.Config.DisableFastPath
	e.core.Repaired = e.noteRepair
	e.core.LoadSelf(func(self *cnm.Self) { self.ID = e.id })
	e.Outbox = outbox.New(e.core, e.deliver, e.log)
	if err := e.setFeatures(ctx); err != nil {
		return err
	}
	messages, err := e.core.Load(ctx)
	if err != nil {
		return err
	}
	e.Agent.Load(ctx, messages)
	e.Naming.Resume(ctx) // restart the DNS servers early, because running containers are waiting for answers
	e.Outbox.Load(messages)
	e.identity.Load(e.View())
	e.attach.Load(e.View())
	e.service.Load(e.View())
	if e.Shared != nil {
		for _, n := range e.View().Networks() {
			e.service.LoadHealth(e.Shared.OwnPlaces(n.ID))
		}
	}
	if err := e.core.Take(ctx); err != nil {
		return err
	}
	if !e.Config.Transient {
		e.start(ctx)
	}
	return nil
}

// start reconciles the kernel with the records and starts the background work.
func (e opening) start(ctx context.Context) {
	var subnets []netip.Prefix
	for _, n := range e.View().Networks() {
		for _, s := range slices.Concat(n.Subnets4, n.Subnets6) {
			subnets = append(subnets, s.Pool.Prefix)
		}
	}
	// This may restore sysctls, so it precedes the repair, which sets those that networks need.
	e.host.StartFlowCache(ctx, kernel.FlowCacheOptions{
		Off: e.Config.DisableFastPath, Uplinks: e.Config.FlowCache, File: filepath.Join(e.Config.ExecRoot, "flowcache-"+ShortID(e.id)),
		Subnets: subnets, MarkMask: e.nodeport.Mask,
	})
	e.nodeport.Load()
	repair := &core.Repair{}
	if keep := e.Config.Keep; keep != nil {
		repair.Keep = func(sb *cnm.Sandbox) bool { return keep(sb.ID) }
	}
	// A failed repair is not fatal: the records are intact, and it is retried below.
	if err := e.repair(plugin.NoRetry(ctx), repair); err != nil {
		e.log.Error("restore: some records could not be applied; try Repair", "error", err)
	}
	e.dropTemporary(ctx)
	e.attach.WarnTaken(ctx, e.View())
	// Remove any rules left by a different firewall backend. Do this only now that the current backend's rules are in
	// place.
	if err := e.host.Firewall().Clean(ctx); err != nil && !errors.Is(err, cnm.Unsupported) {
		e.log.Error("restore: cannot remove the rules of another firewall backend", "error", err)
	}
	if e.Config.Machine == nil && defaultpath.ResolvConf != "" { // with a fake kernel (tests), serve no runtime hooks and do not watch the real resolv.conf
		names := dns.HostNames()
		e.serveSetKey()
		e.background.run(func(ctx context.Context) { e.Naming.FollowHost(ctx, names) })
	}
	if e.Config.Store == nil && !e.portable() {
		lost(e).closeLostPorts(ctx)
	}
	if e.Config.DNS.IsValid() {
		e.background.run(e.Naming.ServeOutside)
	}
	e.background.await(e.service.Start(e.background.ctx))
	e.core.Watch(e.background.ctx, e.background.run)
	e.core.RetryRepair(repair)
	e.background.run(e.Outbox.Run)
	if e.providers.IPAMs[cnm.DHCP] != nil {
		e.background.run(e.addresses.KeepLeases)
	}
	e.replayPlugins()
	e.Access.Load(ctx)
	if e.member != nil {
		e.swarm.Start()
	}
	if e.member != nil || e.Shared != nil {
		e.overlay.Start()
	}
	e.Agent.Start(e.background.run)
	e.background.await(e.core.Queue.Start(e.background.ctx))
	e.background.run(e.nodeport.FollowArrivals)
	e.nodeport.Await(ctx)
	e.floating.Start(e.background.ctx) // must follow nodeport.Await: the ports must be open before a floating address moves here
	if nodes := e.Config.Nodes; nodes != nil {
		e.background.run(func(ctx context.Context) {
			nodes.Follow(ctx, func(change discovery.Change) { e.providers.NodesChanged(ctx, nodes.Self, change) })
		})
	}
}

// dropTemporary deletes the networks that an earlier engine created as Temporary, that is, not meant to survive a
// restart. It keeps those to which containers are still attached.
func (e opening) dropTemporary(ctx context.Context) {
	v := e.View()
	for _, n := range v.Networks() {
		endpoints := v.EndpointsOf(n.ID)
		if !n.Temporary || slices.ContainsFunc(endpoints, func(ep *cnm.Endpoint) bool { return ep.SandboxID != "" }) {
			continue
		}
		var err error
		for _, ep := range endpoints {
			err = errors.Join(err, e.core.DeleteEndpoint(ctx, ep, false))
		}
		// For a network in the cluster store, delete only this host's copy: other hosts keep the network and its
		// subnets. For any other network, the deletion frees its subnets too.
		shared := n.Scope == cnm.Global && e.Shared != nil
		if err = errors.Join(err, e.core.DeleteNetwork(ctx, n.ID, shared)); err != nil {
			e.log.Error("restore: cannot delete a network that belonged to the previous engine", "network", n.Name, "error", err)
		}
	}
}

// serveSetKey serves the socket through which a container runtime's hook passes a network namespace to the sandbox that
// is waiting for it. A failure to listen is logged and otherwise ignored, because only those hooks need the socket.
func (e opening) serveSetKey() {
	if e.portable() {
		return
	}
	listener, err := setkey.Listen(setkey.Socket(e.Config.ExecRoot, e.id))
	if err != nil {
		e.log.Warn("container runtime hooks cannot set sandbox keys", "error", err)
		return
	}
	set := func(ctx context.Context, r setkey.Request) error {
		if sb := e.View().SandboxOf(r.ContainerID); sb != nil {
			return e.SetNamespace(ctx, sb, r.Key)
		}
		return cnm.E(fmt.Sprintf("set key of sandbox of container %q", r.ContainerID), cnm.NotFound, errors.New("no such sandbox"))
	}
	e.background.run(func(ctx context.Context) { setkey.Serve(ctx, listener, set, e.log) })
}

func invalid(format string, args ...any) error {
	return cnm.E("", cnm.Invalid, fmt.Errorf(format, args...))
}
