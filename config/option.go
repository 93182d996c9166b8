package config

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/datastore"
	"github.com/docker/libnetwork/ipamutils"
	"github.com/docker/libnetwork/netlabel"
	"github.com/docker/libnetwork/types"
)

// Option changes a configuration.
type Option func(c *Config)

// ProcessOptions applies the options in order, skipping nil ones. Call Validate afterwards to detect invalid input.
func (c *Config) ProcessOptions(options ...Option) {
	for _, option := range options {
		if option != nil {
			option(c)
		}
	}
}

// record saves an option's error for Validate to return.
func (c *Config) record(format string, params ...any) {
	c.problems = append(c.problems, types.BadRequestErrorf(format, params...))
}

// OptionDefaultNetwork sets the network to use when a request names none. Surrounding spaces are trimmed.
func OptionDefaultNetwork(dn string) Option {
	return func(c *Config) { c.Daemon.DefaultNetwork = strings.TrimSpace(dn) }
}

// OptionDefaultDriver sets the driver to use when a network names none. Surrounding spaces are trimmed.
func OptionDefaultDriver(dd string) Option {
	return func(c *Config) { c.Daemon.DefaultDriver = strings.TrimSpace(dd) }
}

// OptionDriverConfig sets the options of a network type's driver, keyed by label. It replaces any options set earlier
// for the same type.
func OptionDriverConfig(networkType string, config map[string]interface{}) Option {
	return func(c *Config) {
		networkType := strings.TrimSpace(networkType)
		if !IsValidName(networkType) {
			c.record("driver options: network type %q is not a name; name a driver such as \"bridge\"", networkType)
			return
		}
		if c.Daemon.DriverCfg == nil {
			c.Daemon.DriverCfg = make(map[string]interface{})
		}
		c.Daemon.DriverCfg[networkType] = maps.Clone(config)
	}
}

// OptionLabels adds labels of the form key=value. Labels that do not start with netlabel.Prefix are meant for other
// programs, and are ignored.
func OptionLabels(labels []string) Option {
	labels = slices.DeleteFunc(slices.Clone(labels), func(label string) bool {
		return !strings.HasPrefix(label, netlabel.Prefix)
	})
	return func(c *Config) { c.Daemon.Labels = append(c.Daemon.Labels, labels...) }
}

// OptionDataDir sets the directory for persistent state; empty means DefaultDataDir.
func OptionDataDir(dataDir string) Option {
	if dataDir == "" {
		dataDir = DefaultDataDir
	}
	return func(c *Config) { c.Daemon.DataDir = dataDir }
}

// OptionExecRoot sets the directory for run-time files; empty means DefaultExecRoot.
func OptionExecRoot(execRoot string) Option {
	if execRoot == "" {
		execRoot = DefaultExecRoot
	}
	return func(c *Config) { c.Daemon.ExecRoot = execRoot }
}

// OptionHostNamespace sets the path of the network namespace to treat as the host; empty means the namespace that the
// process started in.
func OptionHostNamespace(path string) Option {
	return func(c *Config) { c.Daemon.HostNamespace = path }
}

// OptionTransient is for processes that exit after a single operation, such as a plugin that a runtime runs for each
// container. See DaemonCfg.Transient.
func OptionTransient() Option {
	return func(c *Config) { c.Daemon.Transient = true }
}

// OptionDefaultAddressPools sets the address ranges from which subnets are allocated; an empty list means the built-in
// ranges.
func OptionDefaultAddressPools(pools []AddressPool) Option {
	pools = slices.Clone(pools)
	return func(c *Config) { c.Daemon.DefaultAddressPools = pools }
}

// OptionDefaultAddressPoolConfig is like OptionDefaultAddressPools, with the legacy argument type. Nil entries are
// skipped.
func OptionDefaultAddressPoolConfig(addressPool []*ipamutils.NetworkToSplit) Option {
	var pools []AddressPool
	for _, pool := range addressPool {
		if pool != nil {
			pools = append(pools, AddressPool{Base: pool.Base, Size: pool.Size})
		}
	}
	return OptionDefaultAddressPools(pools)
}

// OptionNetworkControlPlaneMTU sets the maximum size of gossip packets in bytes, including headers. Smaller values are
// raised to 576, the size that every IPv4 host must accept. Zero assumes a path MTU of 1500.
func OptionNetworkControlPlaneMTU(mtu int) Option {
	return func(c *Config) {
		if mtu < 0 || mtu > 65000 {
			c.record("MTU of the cluster's gossip %d: want 576 to 65000, or 0 for the default", mtu)
			return
		}
		c.Daemon.NetworkControlPlaneMTU = mtu
	}
}

// OptionNeverUse adds prefixes, in CIDR form, that no automatic subnet may overlap.
func OptionNeverUse(prefixes ...string) Option {
	prefixes = slices.Clone(prefixes)
	return func(c *Config) { c.Daemon.NeverUse = append(c.Daemon.NeverUse, prefixes...) }
}

// OptionFirewallBackend selects the firewall backend by one of the Firewall constants. Empty means nftables if it
// works, and iptables otherwise.
func OptionFirewallBackend(name string) Option {
	return func(c *Config) { c.Daemon.FirewallBackend = name }
}

// OptionAcceptMark admits packets with the given firewall mark, such as "0x1/0xff", into all networks. Empty disables
// it.
func OptionAcceptMark(mark string) Option {
	return func(c *Config) { c.Daemon.AcceptMark = mark }
}

// OptionConntrackLimit sets how many conntrack entries one container may use. See DaemonCfg.ConntrackLimit for the
// accepted values.
func OptionConntrackLimit(limit string) Option {
	return func(c *Config) { c.Daemon.ConntrackLimit = limit }
}

// OptionDisableFastPath sets whether to turn off the eBPF fast path, which lets established connections between
// containers bypass the bridge and the firewall.
func OptionDisableFastPath(disable bool) Option {
	return func(c *Config) { c.Daemon.DisableFastPath = disable }
}

// OptionAnnounce configures the gratuitous ARPs and neighbour advertisements that announce a new address. The count is
// the number of announcements, from 0 to 3. The interval between them must be from 100 ms to 2 s, and is ignored if
// count is 0.
func OptionAnnounce(count int, interval time.Duration) Option {
	return func(c *Config) { c.Daemon.Announce = AnnounceCfg{Count: count, Interval: interval} }
}

// OptionExperimental allows features that may still change.
func OptionExperimental(exp bool) Option {
	return func(c *Config) { c.Daemon.Experimental = exp }
}

// OptionDiscoveryWatcher sets the source of the cluster's other nodes; nil means none.
func OptionDiscoveryWatcher(watcher Watcher) Option {
	return func(c *Config) { c.Cluster.Watcher = watcher }
}

// OptionDiscoveryAddress sets the address at which other nodes reach this one. Surrounding spaces are trimmed.
func OptionDiscoveryAddress(address string) Option {
	return func(c *Config) { c.Cluster.Address = strings.TrimSpace(address) }
}

// OptionPluginGetter sets the PluginGetter; nil means that the library discovers plugins itself.
func OptionPluginGetter(pg PluginGetter) Option {
	return func(c *Config) { c.PluginGetter = pg }
}

// OptionPlugins configures plugin discovery and timeouts.
func OptionPlugins(plugins PluginsCfg) Option {
	plugins.SocketFolders, plugins.SpecFolders = slices.Clone(plugins.SocketFolders), slices.Clone(plugins.SpecFolders)
	return func(c *Config) { c.Daemon.Plugins = plugins }
}

// OptionActiveSandboxes sets the sandboxes to keep at a restart, by id, with their
// options.
func OptionActiveSandboxes(sandboxes map[string]interface{}) Option {
	return func(c *Config) { c.ActiveSandboxes = sandboxes }
}

// OptionKVProvider sets the provider of the global scope's store, such as "etcd". Surrounding spaces are trimmed, and
// an empty value changes nothing.
func OptionKVProvider(provider string) Option {
	return withProvider(datastore.GlobalScope, provider)
}

// OptionKVProviderURL sets the address of the global scope's store. Surrounding spaces are trimmed, and an empty value
// changes nothing.
func OptionKVProviderURL(url string) Option { return withAddress(datastore.GlobalScope, url) }

// OptionLocalKVProvider sets the provider of the local scope's store: datastore.ProviderBolt or
// datastore.ProviderMemory. An empty value changes nothing.
func OptionLocalKVProvider(provider string) Option {
	return withProvider(datastore.LocalScope, provider)
}

// OptionLocalKVProviderURL sets the file path of the local scope's store. An empty value changes nothing.
func OptionLocalKVProviderURL(url string) Option { return withAddress(datastore.LocalScope, url) }

// OptionLocalKVProviderConfig sets further settings of the local scope's store; nil
// means the defaults.
func OptionLocalKVProviderConfig(config *datastore.StoreConfig) Option {
	config = config.Clone()
	return func(c *Config) { c.scope(datastore.LocalScope).Client.Config = config.Clone() }
}

// OptionInMemoryStore keeps the local records in memory, so they are lost when the process exits.
func OptionInMemoryStore() Option {
	return func(c *Config) {
		*c.scope(datastore.LocalScope) = datastore.ScopeCfg{
			Client: datastore.ScopeClientCfg{Provider: datastore.ProviderMemory},
		}
	}
}

func withProvider(scope, provider string) Option {
	provider = strings.TrimSpace(provider)
	return func(c *Config) {
		if provider != "" {
			c.scope(scope).Client.Provider = provider
		}
	}
}

func withAddress(scope, address string) Option {
	address = strings.TrimSpace(address)
	return func(c *Config) {
		if address != "" {
			c.scope(scope).Client.Address = address
		}
	}
}
