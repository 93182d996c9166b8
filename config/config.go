package config

import (
	"maps"
	"slices"
	"time"

	"github.com/docker/libnetwork/cluster"
	"github.com/docker/libnetwork/datastore"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/configfile"
	"github.com/docker/libnetwork/internal/util/defaultpath"
)

// ParseConfig and ParseConfigOptions use these default values for settings that the caller omits.
const (
	// DefaultDataDir is the default of DaemonCfg.DataDir.
	DefaultDataDir = datastore.DefaultDataDir
	// DefaultExecRoot is the default of DaemonCfg.ExecRoot: /run/libnetwork on Linux.
	DefaultExecRoot = defaultpath.ExecRoot
	// DefaultAnnounceCount is the default of AnnounceCfg.Count.
	DefaultAnnounceCount = cnm.DefaultAnnounceCount
	// DefaultAnnounceInterval is the default of AnnounceCfg.Interval.
	DefaultAnnounceInterval = cnm.DefaultAnnounceInterval
)

// Values of DaemonCfg.FirewallBackend.
const (
	// FirewallNFTables programs nftables directly over netlink.
	FirewallNFTables = "nftables"
	// FirewallIPTables runs the programs iptables-restore and ip6tables-restore.
	FirewallIPTables = "iptables"
	// FirewallIPTablesNFT and FirewallIPTablesLegacy select the nf_tables or x_tables variant of iptables, on a host
	// that has both.
	FirewallIPTablesNFT    = "iptables-nft"
	FirewallIPTablesLegacy = "iptables-legacy"
	// FirewallNone installs no rules and leaves the firewall to the operator. Ports can then be published only through
	// the userland proxy.
	FirewallNone = "none"
)

// Config is the configuration of a controller.
type Config struct {
	Daemon  DaemonCfg
	Cluster ClusterCfg
	// Scopes configures the store of each scope, keyed by datastore.LocalScope or datastore.GlobalScope. See
	// LoadDefaultScopes for the defaults.
	Scopes map[string]*datastore.ScopeCfg
	// ActiveSandboxes holds the sandboxes to keep after a restart, by ID, with their options. Nil keeps all recorded
	// sandboxes.
	ActiveSandboxes map[string]interface{}
	// PluginGetter finds plugins; nil means that the library looks for them itself.
	PluginGetter PluginGetter
	// DNSSockets, if not nil, keeps the sockets of containers' DNS servers open while no controller runs.
	DNSSockets SocketStore
	// Orchestration holds dnet's cluster settings. The library ignores it.
	Orchestration OrchestrationCfg
	// Dnet holds the settings of the dnet daemon itself. The library ignores it.
	Dnet DnetCfg

	// problems collects the errors of options, which Validate returns.
	problems []error
}

// SocketStore keeps containers' DNS sockets open across a restart of the controller.
type SocketStore = cnm.SocketStore

// DaemonCfg configures the controller itself.
type DaemonCfg struct {
	// Debug asks for more log messages.
	Debug bool
	// Experimental allows features that may still change.
	Experimental bool
	// DataDir is where records and files that survive a reboot are kept; an absolute
	// path. Empty means DefaultDataDir.
	DataDir string
	// ExecRoot is where run-time files are kept: namespaces and sockets; an absolute
	// path. Empty means DefaultExecRoot.
	ExecRoot string
	// HostNamespace is the path of the network namespace to treat as the host. Empty means the namespace that the
	// process started in.
	HostNamespace string
	// DefaultNetwork is the network to use when a request names none. Empty means no default.
	DefaultNetwork string
	// DefaultDriver is the driver to use when a network names none. Empty means no default.
	DefaultDriver string
	// Labels have the form key=value and start with netlabel.Prefix.
	Labels []string
	// DriverCfg holds the drivers' options, keyed by network type. Each value is a map[string]interface{} keyed by
	// option label.
	DriverCfg map[string]interface{}
	// DefaultNetworkOptions are default driver options for new networks, each in the form DRIVER=OPTION=VALUE.
	DefaultNetworkOptions []string
	// DefaultAddressPools are the address ranges from which subnets are allocated automatically. Empty means the
	// built-in ranges.
	DefaultAddressPools []AddressPool
	// NeverUse lists prefixes, in CIDR form, that no automatic subnet may overlap.
	NeverUse []string
	// FirewallBackend is one of the Firewall constants, such as FirewallNFTables. Empty means nftables if the kernel
	// supports it, and iptables otherwise.
	FirewallBackend string
	// AcceptMark admits packets with this firewall mark into all networks. It is written as mark or mark/mask in any
	// base, such as "0x1/0xff". Empty disables it.
	AcceptMark string
	// DisableFastPath turns off the eBPF fast path, which lets established connections between containers bypass the
	// bridge and the firewall.
	DisableFastPath bool
	// FlowCache lets busy TCP connections between containers and the host's uplinks, and all tunnels, skip the firewall
	// for a second at a time. It needs Linux 6.6, puts eBPF programs on the uplinks, and sets two conntrack sysctls.
	FlowCache bool
	// ConntrackLimit is how many connections one container can have open in the host's conntrack table: a number of at
	// least 100, or "off" or "0" for no limit. Empty means half of the table.
	ConntrackLimit string
	// Transient is for processes that exit after a single operation. libnetwork.New then only loads the stored records:
	// it does not repair or watch the kernel state, run DNS servers or proxy published ports. A repair can still be
	// requested explicitly.
	Transient bool
	// Plugins configures plugin discovery and timeouts.
	Plugins PluginsCfg
	// Announce configures the gratuitous ARPs and neighbour advertisements for new addresses.
	Announce AnnounceCfg
	// RotateKeys is the age at which this host replaces its key for encrypted overlay networks: at least one minute, or
	// 0 for never.
	RotateKeys time.Duration
	// NetworkControlPlaneMTU is the maximum size of gossip packets in bytes, including headers. Zero assumes a path MTU
	// of 1500.
	NetworkControlPlaneMTU int
	// ClusterProvider is the cluster manager; nil means none.
	ClusterProvider cluster.Provider
	// DisableProvider exists for source compatibility. The controller neither sets nor reads it.
	DisableProvider chan struct{}
}

// PluginsCfg configures plugin discovery and timeouts. The zero value matches Docker's behaviour.
type PluginsCfg struct {
	// SocketFolders are searched for NAME.sock and NAME/NAME.sock. Empty means
	// /run/docker/plugins on Linux.
	SocketFolders []string
	// SpecFolders are searched for NAME.spec and NAME.json. Empty means
	// /etc/docker/plugins and /usr/lib/docker/plugins on Linux.
	SpecFolders []string
	// CallTimeout is how long to wait for a plugin's response; zero means 30 s.
	CallTimeout time.Duration
	// RetryFor is how long to retry a plugin that is not listening. Zero means 30 s, and a negative value disables
	// retries.
	RetryFor time.Duration
}

// AnnounceCfg configures gratuitous ARPs and neighbour advertisements for new addresses. The zero value sends none.
type AnnounceCfg struct {
	// Count is the number of announcements per address, from 0 to 3.
	Count int
	// Interval is the time between announcements, from 100 ms to 2 s. It is ignored if Count is 0.
	Interval time.Duration
}

// ClusterCfg configures how nodes find each other.
type ClusterCfg struct {
	// Watcher reports the nodes of the cluster; nil means none.
	Watcher Watcher
	// Address is the host:port at which other nodes reach this one.
	Address string
	// Discovery is the URL of the discovery service that lists the cluster's nodes, such as
	// consul://192.0.2.1:8500/nodes.
	Discovery string
	// Heartbeat is the interval between heartbeats in seconds; 0 means the discovery service's default.
	Heartbeat uint64
}

func newConfig() *Config {
	return &Config{
		Daemon: DaemonCfg{
			DataDir:    DefaultDataDir,
			ExecRoot:   DefaultExecRoot,
			DriverCfg:  make(map[string]interface{}),
			Announce:   AnnounceCfg{Count: DefaultAnnounceCount, Interval: DefaultAnnounceInterval},
			RotateKeys: configfile.DefaultRotateKeys,
		},
		Scopes: make(map[string]*datastore.ScopeCfg),
	}
}

// ParseConfigOptions returns the default configuration with the options applied. Call Validate on the result.
func ParseConfigOptions(cfgOptions ...Option) *Config {
	cfg := newConfig()
	cfg.ProcessOptions(cfgOptions...)
	cfg.LoadDefaultScopes(cfg.Daemon.DataDir)
	return cfg
}

// LoadDefaultScopes completes c's store settings from datastore.DefaultScopes. It adds the scopes that c lacks, and
// fills in the empty settings of existing ones. A scope that names a non-default provider is left unchanged.
func (c *Config) LoadDefaultScopes(dataDir string) {
	for name, standard := range datastore.DefaultScopes(dataDir) {
		client := &c.scope(name).Client
		if client.Provider == "" {
			client.Provider = standard.Client.Provider
		}
		if client.Provider != standard.Client.Provider {
			continue
		}
		if client.Address == "" {
			client.Address = standard.Client.Address
		}
		if client.Config == nil {
			client.Config = standard.Client.Config
		}
	}
}

// scope returns the mutable configuration of the named scope, creating it if necessary.
func (c *Config) scope(name string) *datastore.ScopeCfg {
	if c.Scopes == nil {
		c.Scopes = make(map[string]*datastore.ScopeCfg)
	}
	if c.Scopes[name] == nil {
		c.Scopes[name] = &datastore.ScopeCfg{}
	}
	return c.Scopes[name]
}

// Clone returns a deep copy of c, or nil if c is nil. Only the values in DriverCfg and ActiveSandboxes are shared.
func (c *Config) Clone() *Config {
	if c == nil {
		return nil
	}
	out := *c
	out.Daemon.Labels = slices.Clone(c.Daemon.Labels)
	out.Daemon.DriverCfg = maps.Clone(c.Daemon.DriverCfg)
	out.Daemon.DefaultAddressPools = slices.Clone(c.Daemon.DefaultAddressPools)
	out.Daemon.DefaultNetworkOptions = slices.Clone(c.Daemon.DefaultNetworkOptions)
	out.Daemon.NeverUse = slices.Clone(c.Daemon.NeverUse)
	out.Daemon.Plugins.SocketFolders = slices.Clone(c.Daemon.Plugins.SocketFolders)
	out.Daemon.Plugins.SpecFolders = slices.Clone(c.Daemon.Plugins.SpecFolders)
	out.ActiveSandboxes = maps.Clone(c.ActiveSandboxes)
	out.Scopes = maps.Clone(c.Scopes)
	for name, scope := range out.Scopes {
		out.Scopes[name] = scope.Clone()
	}
	out.Dnet.Hosts = slices.Clone(c.Dnet.Hosts)
	out.Dnet.AllowedHosts = slices.Clone(c.Dnet.AllowedHosts)
	out.Dnet.Floating = slices.Clone(c.Dnet.Floating)
	for i, address := range out.Dnet.Floating {
		out.Dnet.Floating[i].Command = slices.Clone(address.Command)
	}
	out.problems = slices.Clone(c.problems)
	return &out
}

// IsValidName reports whether name is valid for a network, endpoint or driver. It must not be blank or contain control
// characters, which would break the files that names are written to.
func IsValidName(name string) bool { return configfile.ValidName(name) }
