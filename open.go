package libnetwork

import (
	"cmp"
	"context"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/cluster"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/datastore"
	hosts "github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/configfile"
	"github.com/docker/libnetwork/internal/datastore/discovery"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/nokernel"
	"github.com/docker/libnetwork/internal/legacy/substitute"
	"github.com/docker/libnetwork/internal/legacy/testns"
	"github.com/docker/libnetwork/internal/plugin"
	"github.com/docker/libnetwork/internal/util/label"

	// These blank imports register gossip and all remote stores, so that callers of New need no imports of their own to use
	// them. Package engine, in contrast, links none of them.
	_ "github.com/docker/libnetwork/gossip"           // for SetClusterProvider
	_ "github.com/docker/libnetwork/stores/consul"    // provider "consul"
	_ "github.com/docker/libnetwork/stores/etcd"      // provider "etcd"
	_ "github.com/docker/libnetwork/stores/zookeeper" // provider "zk"
	"github.com/docker/libnetwork/types"
)

// open creates a controller from a legacy configuration.
func open(ctx context.Context, cfg *config.Config) (*controller, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg.Daemon.HostNamespace = cmp.Or(cfg.Daemon.HostNamespace, testns.Path()) // Path is empty outside tests

	engineConfig, err := prepareEngineConfig(ctx, cfg)
	if err != nil {
		return nil, err
	}
	if engineConfig.Nodes, err = openDiscovery(cfg); err != nil {
		return nil, cnm.Wrap("node discovery", err)
	}
	if err := openStores(cfg, &engineConfig); err != nil {
		return nil, err
	}

	e, err := engine.Open(ctx, engineConfig)
	if err != nil {
		return nil, err
	}
	c := &controller{inside: e, config: *cfg}
	if !cfg.Daemon.Transient { // a process that exits after one operation only loads the stored records
		c.takeOver(ctx) // migrates the networks of the legacy libnetwork
	}
	c.SetClusterProvider(cfg.Daemon.ClusterProvider)
	return c, nil
}

// prepareEngineConfig translates a validated legacy configuration, except for its stores and node discovery. Inside
// Docker Engine it also sets the address pools for docker0, and takes over the former library's iptables rules.
func prepareEngineConfig(ctx context.Context, cfg *config.Config) (engine.Config, error) {
	bridgeOptions, err := label.Texts(cfg.Daemon.DriverCfg["bridge"])
	if err != nil {
		return engine.Config{}, cnm.Wrap(quote("driver", "bridge"), err)
	}

	// The configuration has already been validated, so parsing the firewall mark, the address pools and the limit below
	// cannot fail.
	mark, mask, _ := config.ParseMark(cfg.Daemon.AcceptMark)
	pools, neverUse, _ := cfg.Daemon.Pools()
	if err := setDefaultBridgePools(pools); err != nil {
		return engine.Config{}, err
	}

	// A test may substitute its own host, store and ID. Otherwise all are zero.
	fake, _ := cfg.Daemon.DriverCfg[substitute.Key].(substitute.Machine)
	if cfg.Daemon.ClusterProvider != nil && nokernel.Selected(fake.Host) {
		return engine.Config{}, nokernel.Unsupported("clusters")
	}

	d := &cfg.Daemon
	out := engine.Config{Machine: fake.Host, Store: fake.Store, ID: fake.ID, LegacySubnets: true}
	out.DataDir = d.DataDir
	out.ExecRoot = d.ExecRoot
	out.HostNamespace = d.HostNamespace
	out.DefaultDriver = d.DefaultDriver
	out.Bridge = bridgeOptions
	// Inside Docker Engine, this call may also take over the former library's iptables rules.
	out.Firewall = firewall(ctx, d.FirewallBackend, bridgeOptions)
	out.AcceptMark = mark
	out.AcceptMask = mask
	out.AnnounceCount = configfile.EngineAnnounceCount(d.Announce.Count)
	out.AnnounceInterval = d.Announce.Interval
	out.NeverUse = neverUse
	out.RotateKeys = d.RotateKeys
	out.GossipMTU = d.NetworkControlPlaneMTU
	out.DisableFastPath = d.DisableFastPath
	out.Plugins = pluginOptions(cfg)
	out.Transient = d.Transient
	out.Sockets = cfg.DNSSockets
	out.FlowCache = d.FlowCache
	out.ConntrackLimit, _ = configfile.ConntrackLimit(d.ConntrackLimit).Parse()
	out.DefaultNetworkOptions, _ = configfile.ParseNetworkOptions(d.DefaultNetworkOptions) // validated too
	out.SetAddress(cfg.Cluster.Address)
	for _, pool := range pools {
		out.Pools = append(out.Pools, engine.Pool{Base: pool.Base, Size: pool.Size})
	}

	// Keep only the sandboxes that are listed as active. For Docker Engine, no list means that none is.
	if active := cfg.ActiveSandboxes; active != nil || inEngine {
		out.Keep = func(id string) bool {
			_, isActive := active[id]
			return isActive
		}
	}
	return out, nil
}

// openStores opens the configured local and global datastores, and puts them in the engine's configuration. If the
// local store is a file, it is left for the engine to open.
func openStores(cfg *config.Config, to *engine.Config) (err error) {
	if local := cfg.Scopes[datastore.LocalScope]; to.Store == nil && local != nil {
		client := local.Client
		if client.Config != nil {
			to.LockTimeout = client.Config.ConnectionTimeout
		}
		if err := to.SetStore(client.Provider, client.Address, storeOptions(client.Config)); err != nil {
			return err
		}
	}
	if global := cfg.Scopes[datastore.GlobalScope]; global != nil && global.Client.Provider != "" {
		if to.Shared, err = engine.OpenStore(global.Client.Provider, global.Client.Address, storeOptions(global.Client.Config)); err != nil {
			return cnm.Wrap("store of the global scope", err)
		}
	}
	return nil
}

func storeOptions(c *datastore.StoreConfig) engine.StoreOptions {
	options := engine.StoreOptions{Log: slog.Default()}
	if c != nil {
		options.TLS, options.Username, options.Password, options.Timeout = c.TLS, c.Username, c.Password, c.ConnectionTimeout
	}
	return options
}

func pluginOptions(cfg *config.Config) plugin.Options {
	p := cfg.Daemon.Plugins
	options := plugin.Options{SocketFolders: p.SocketFolders, SpecFolders: p.SpecFolders, CallTimeout: p.CallTimeout, RetryFor: p.RetryFor}
	if getter := cfg.PluginGetter; getter != nil {
		options.Find = func(name, implements string) (plugin.Client, error) {
			found, err := getter.Get(name, implements, 0)
			if err != nil {
				return nil, err
			}
			return found.Client(), nil
		}
	}
	return options
}

// openDiscovery returns the configured source of cluster nodes, or nil. It does not contact any server yet.
func openDiscovery(cfg *config.Config) (_ *discovery.Membership, err error) {
	options := engine.NodeOptions{Self: cfg.Cluster.Address, Heartbeat: time.Duration(cfg.Cluster.Heartbeat) * time.Second}
	if watcher := cfg.Cluster.Watcher; watcher != nil {
		options.Watcher = watcher2017{watcher}
	} else if cfg.Cluster.Discovery == "" {
		return nil, nil
	}
	if scope := cfg.Scopes[datastore.GlobalScope]; scope != nil && strings.HasPrefix(cfg.Cluster.Discovery, scope.Client.Provider+"://") {
		options.Store = storeOptions(scope.Client.Config)
	}
	return engine.OpenNodes(cfg.Cluster.Discovery, options)
}

// watcher2017 adapts a legacy config.Watcher to discovery.Watcher.
type watcher2017 struct{ config.Watcher }

// Watch implements discovery.Watcher. It turns the node lists of the legacy watcher into a stream of membership
// changes.
func (w watcher2017) Watch(ctx context.Context) iter.Seq2[discovery.Change, error] {
	return func(yield func(discovery.Change, error) bool) {
		stop := make(chan struct{})
		defer close(stop)
		lists, failures := w.Watcher.Watch(stop)
		var before []discovery.Node
		for {
			var change discovery.Change
			var err error
			select {
			case <-ctx.Done():
				return
			case err = <-failures:
				change.Nodes = before
			case entries, ok := <-lists:
				if !ok {
					return
				}
				change, before = changeFrom(before, entries)
			}
			if !yield(change, err) {
				return
			}
		}
	}
}

func changeFrom(before []discovery.Node, entries config.Entries) (discovery.Change, []discovery.Node) {
	var now []discovery.Node
	for _, entry := range entries {
		if node, err := discovery.ParseNode(entry.String()); err == nil && !slices.Contains(now, node) {
			now = append(now, node)
		}
	}
	return discovery.Difference(before, now), now
}

// SetClusterProvider implements NetworkController. It adapts the legacy provider and passes it to the engine.
func (c *controller) SetClusterProvider(provider cluster.Provider) {
	if provider == nil {
		c.Cluster().SetProvider(nil)
		return
	}
	c.Cluster().SetProvider(provider2021{provider})
}

// provider2021 adapts a legacy cluster.Provider to the engine's provider interface.
type provider2021 struct{ cluster.Provider }

// Watch calls the changed callback for each of the provider's cluster events, until ctx is done.
func (p provider2021) Watch(ctx context.Context, changed func()) {
	events := p.ListenClusterEvents()
	for {
		select {
		case <-ctx.Done():
			return
		case _, ok := <-events:
			if !ok {
				return
			}
			changed()
		}
	}
}

// AgentInitWait implements NetworkController. It blocks until this node has joined the cluster.
func (c *controller) AgentInitWait() { c.Cluster().Wait() }

// AgentStopWait implements NetworkController. It blocks until this node has left the cluster.
func (c *controller) AgentStopWait() { c.Cluster().WaitStopped() }

// Subsystems of cluster encryption keys: gossip traffic, and IPsec for the networks' own traffic.
const (
	subsystemGossip = "networking:gossip"
	subsystemIPSec  = "networking:ipsec"
)

// SetKeys implements NetworkController. It splits the keys into gossip keys and IPsec keys, and passes both lists to
// the engine.
func (c *controller) SetKeys(keys []*types.EncryptionKey) error {
	var gossip, channels []hosts.Key
	for _, key := range keys {
		switch {
		case key == nil:
			return operationError("set keys", invalid("keys: one is missing"))
		case key.Subsystem == subsystemGossip:
			gossip = append(gossip, hosts.Key{Time: key.LamportTime, Secret: key.Key})
		case key.Subsystem == subsystemIPSec:
			channels = append(channels, hosts.Key{Time: key.LamportTime, Secret: key.Key})
		default:
			return operationError("set keys", invalid("key of subsystem %q: want %q or %q", key.Subsystem, subsystemGossip, subsystemIPSec))
		}
	}
	if _, err := hosts.SortKeys(gossip); err != nil {
		return operationError("set keys", err)
	}
	if err := c.Cluster().SetChannelKeys(channels); err != nil {
		return operationError("set keys", err)
	}
	return operationError("set keys", c.Cluster().SetKeys(gossip))
}
