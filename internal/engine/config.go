package engine

import (
	"log/slog"
	"net/netip"
	"path/filepath"
	"time"

	"github.com/docker/libnetwork/internal/cluster/nat/paths"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/datastore/discovery"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/plugin"
	"github.com/docker/libnetwork/internal/portmap"
	"github.com/docker/libnetwork/internal/util/defaultpath"
)

// Default values of Config.DataDir and Config.ExecRoot. On Linux they are /var/lib/libnetwork and /run/libnetwork.
const (
	DefaultDataDir  = defaultpath.DataDir
	DefaultExecRoot = defaultpath.ExecRoot
)

// storeFile is the path of the store file, relative to the data directory. Callers of the legacy API rely on this exact
// path.
const storeFile = "network/files/local-kv.db"

// Config configures an engine. The zero value is a standalone host that stores its records in DefaultDataDir.
type Config struct {
	// DataDir is the absolute path of the directory for persistent state. Empty means DefaultDataDir.
	DataDir string
	// LockTimeout is how long to wait for the store file while another process has it open. Zero means one second.
	LockTimeout time.Duration
	// ExecRoot is the absolute path of the directory for run-time files: namespaces, sockets, and containers' hosts and
	// resolv.conf files. Empty means DefaultExecRoot.
	ExecRoot string
	// HostNamespace is the path of the network namespace to treat as the host. Empty means the process's own.
	HostNamespace string
	// rootlessProgram is set in a program whose privileges come from Rootless. Its commands are confined.
	rootlessProgram bool
	// privateHost makes the engine create HostNamespace, and connect it to the machine's network with pasta.
	privateHost bool
	// StorePath is the path of the store file. Empty means a file in DataDir.
	StorePath string
	// Store, if not nil, holds the records instead of the file at StorePath.
	Store Store
	// Shared is the store shared by all hosts of a cluster; nil for a standalone host. Open succeeds even if this store
	// is unreachable.
	Shared Store
	// Address is the IP address to which other hosts send overlay traffic for this host. If it is zero, the engine uses
	// the source address of its route to the other hosts, and notifies them whenever that address changes.
	Address netip.Addr
	// Toward helps the engine to detect this host's address when Address is zero. It returns the IP address of another
	// cluster host, and the engine uses the source address of the route to that host. If Toward returns the zero Addr,
	// the default route is used. If Toward is nil, the engine picks a host from the shared store.
	Toward func() netip.Addr
	// Site performs NAT traversal: it finds direct or relayed paths from this host to the other hosts. Only the daemon
	// sets it; other programs leave it nil.
	Site *paths.Finder
	// GossipMTU is the maximum size of gossip packets in bytes, including headers. Zero assumes a path MTU of 1500.
	GossipMTU int
	// RotateKeys is the age at which this host replaces its key for encrypted networks. No traffic is lost during a
	// rotation. Zero keeps the key until Cluster.RotateKeys is called on any host.
	RotateKeys time.Duration

	// DNS is a host address on which to serve the container names of all networks, for host processes and other
	// runtimes' containers. The zero Addr disables this server.
	DNS netip.Addr

	// DefaultDriver is the driver for networks that do not specify one. Empty means no default.
	DefaultDriver string
	// DefaultNetworkOptions holds default driver options for new networks, by driver name and then by option, like
	// Docker's default-network-opts. A network's own options take precedence, and existing networks do not change.
	DefaultNetworkOptions map[string]map[string]string
	// Bridge holds the global options of the "bridge" driver, such as EnableUserlandProxy.
	Bridge map[string]string
	// Firewall selects the firewall backend: nftables, iptables, iptables-nft, iptables-legacy or none. Empty means
	// nftables if the kernel supports it, and iptables otherwise.
	Firewall string
	// AcceptMark and AcceptMask admit a packet into any network if its firewall mark ANDed with AcceptMask equals
	// AcceptMark. A zero mask disables this.
	AcceptMark, AcceptMask uint32
	// DisableFastPath turns off the eBPF fast path, which lets established connections between containers bypass the
	// bridge and the firewall.
	DisableFastPath bool
	// FlowCache lets busy TCP connections between containers and the host's uplinks, and all tunnels, skip the firewall
	// for a second at a time. It needs Linux 6.6, puts eBPF programs on the uplinks, and sets two conntrack sysctls.
	FlowCache bool
	// ConntrackLimit is how many connections one container can have open in the host's conntrack table; the host drops
	// the container's new connections beyond that. Zero means half of the table, and a negative value means no limit.
	ConntrackLimit int
	// ServiceMask selects the connection mark bits that published service ports may use: two or more contiguous bits.
	// Other bits are left unchanged. Zero means 0xff000000, which is enough for a cluster of 128 hosts.
	ServiceMask uint32
	// RoutedAddresses are the floating addresses that this host moves to itself with a command, as at a hosting provider.
	// Services use them with PublishFloating.
	RoutedAddresses []RoutedAddress
	// Pools are the address ranges from which subnets are allocated automatically; nil means the built-in ranges.
	Pools []Pool
	// LegacySubnets gives an overlay network without a subnet a /24 of 10.0.0.0/8, as Docker does, instead of a /20 of
	// 10.64.0.0/12.
	LegacySubnets bool
	// NeverUse lists prefixes that an automatically allocated subnet must not overlap.
	NeverUse []netip.Prefix
	// AnnounceCount is how many gratuitous ARPs or neighbour advertisements are sent for a container's address. The first
	// is sent before the container's attachment returns. Zero means 3. A negative value sends none, which leaves a
	// container that reuses an address unreachable until its neighbours' caches expire.
	AnnounceCount int
	// AnnounceInterval is the time between those announcements. Zero or less means one second.
	AnnounceInterval time.Duration
	// Plugins configures plugin discovery and timeouts.
	Plugins PluginOptions

	// Nodes, if not nil, is the source of the node join and leave notifications sent to plugins. See OpenNodes.
	Nodes *Membership

	// Transient is for processes that exit after a single operation. The engine loads the records, but does not repair,
	// watch or serve anything.
	Transient bool
	// Keep is called at start-up for each stored sandbox, and reports whether to keep it. Nil keeps all.
	Keep func(sandboxID string) bool
	// Sockets keeps the sockets of containers' DNS servers open across a restart of the engine. If it is nil, DNS
	// queries are refused while no engine runs.
	Sockets SocketStore
	// Proxies keeps the userland proxies of published ports running while this process closes and reopens its engine.
	// Only the daemon sets it; other programs leave it nil.
	Proxies *portmap.Standby
	// Earlier is what is known of this host from outside its store, in case that is lost. Only the daemon sets it.
	Earlier core.Earlier
	// Observer, if not nil, is sent a value after each change of the view, unless the channel is full. Setting it also makes
	// the engine watch the hosts of all networks for failures. Only the daemon sets it.
	Observer chan<- struct{}
	// Log is the engine's logger. Nil means slog.Default.
	Log *slog.Logger

	// Machine, if not nil, replaces the real kernel. It is for tests.
	Machine kernel.Host
	// ID, if not empty, is used as the engine's ID instead of the one in the store.
	ID string
}

// Pool is an address range that is divided into subnets of equal size.
type Pool struct {
	Base netip.Prefix
	// Size is the prefix length of the subnets allocated from Base.
	Size int
}

// Store is a transactional key-value store for an engine's records. Get one from [OpenStore].
type Store = cnm.Store

// SocketStore keeps containers' DNS sockets open while no engine is running.
type SocketStore = cnm.SocketStore

// PluginOptions configures plugin discovery and timeouts.
type PluginOptions = plugin.Options

// Membership tracks the nodes of a cluster. See OpenNodes.
type Membership = discovery.Membership

// complete fills in the defaults of the settings that are unset.
func (c *Config) complete() {
	if c.DataDir == "" {
		c.DataDir = DefaultDataDir
	}
	if c.StorePath == "" {
		c.StorePath = filepath.Join(c.DataDir, storeFile)
	}

	if c.ExecRoot == "" {
		c.ExecRoot = DefaultExecRoot
	}
	if c.LockTimeout == 0 {
		c.LockTimeout = time.Second
	}

	if c.AnnounceCount == 0 {
		c.AnnounceCount = cnm.DefaultAnnounceCount
	}
	if c.AnnounceInterval <= 0 {
		c.AnnounceInterval = cnm.DefaultAnnounceInterval
	}

	if c.Log == nil {
		c.Log = slog.Default()
	}
}
