package engine

import (
	"log/slog"
	"net/netip"
	"path/filepath"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/discovery"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/plugin"
	"github.com/docker/libnetwork/internal/portmap"
	"github.com/docker/libnetwork/internal/util/defaultpath"
)

// Defaults of Config: /var/lib/libnetwork and /run/libnetwork on Linux.
const (
	DefaultDataDir  = defaultpath.DataDir
	DefaultExecRoot = defaultpath.ExecRoot
)

// storeFile is the place of the records below the data dir, as callers of 2017 know it.
const storeFile = "network/files/local-kv.db"

// Config says where an engine works and how. The zero Config is a host of its own, with its records
// in DefaultDataDir.
type Config struct {
	// DataDir is where records are kept, an absolute path. Empty means DefaultDataDir.
	DataDir string
	// LockTimeout bounds the wait for records that another process has open; zero is a second.
	LockTimeout time.Duration
	// ExecRoot is where run-time files are: namespaces, sockets and the files of containers; an
	// absolute path. Empty means DefaultExecRoot.
	ExecRoot string
	// HostNamespace is the path of the network namespace that plays the host. Empty means the one
	// of the process.
	HostNamespace string
	// StorePath is the file that keeps the records; empty means one in DataDir.
	StorePath string
	// Store keeps the records in place of the file, if it is not nil.
	Store Store
	// Shared is a store that all hosts of a cluster have in common; nil is none. It need not answer.
	Shared Store
	// Address is this host's for the others of the cluster, which send to containers there. The zero Addr
	// means the one that packets to the others have: if that changes, the other hosts follow.
	Address netip.Addr
	// Toward returns another host of the cluster, by which that address is found. Nil stands for a host in the
	// shared store, and the zero Addr for any address outside.
	Toward func() netip.Addr
	// Site finds paths through NAT. It is the daemon's, and nil in other programs.
	Site cluster.Site
	// GossipMTU is how large packets of gossip between hosts may be, in bytes with their headers. Zero is what a path of 1500
	// takes.
	GossipMTU int
	// RotateKeys is how old this host's key for encrypted networks gets, before a new one takes its place. Nothing is lost
	// meanwhile. Zero keeps it until Cluster.RotateKeys is called on a host.
	RotateKeys time.Duration

	// DNS is an address of the host at which names of containers are answered for, in all networks: for programs
	// of the host, and containers of other engines. The zero Addr is none.
	DNS netip.Addr

	// DefaultDriver is the driver of networks that name none; empty means that there is none.
	DefaultDriver string
	// Bridge are options of the driver "bridge" as a whole, such as EnableUserlandProxy.
	Bridge map[string]string
	// Firewall is the back end of the packet filter: nftables, iptables, iptables-nft, iptables-legacy
	// or none. Empty means nftables if the kernel has it, and iptables otherwise.
	Firewall string
	// AcceptMark and AcceptMask let packets into all networks whose mark, masked, is the mark. A mask
	// of zero lets none in.
	AcceptMark, AcceptMask uint32
	// DisableFastPath sends every packet between containers through the bridge and the firewall, not only the start of each
	// connection.
	DisableFastPath bool
	// ConntrackLimit is how many connections one container can have open in the host's conntrack table; the host drops its
	// further ones. Zero means half of the table, and a negative value means no limit.
	ConntrackLimit int
	// ServiceMask has the bits of connections' marks that published ports of services may use, two or more side by side. Others
	// are left as they are. Zero means 0xff000000, which is enough for a cluster of 128 hosts.
	ServiceMask uint32
	// Pools replace those that subnets are cut from; nil means the built-in ones. No automatic subnet
	// overlaps one of NeverUse.
	Pools    []Pool
	NeverUse []netip.Prefix
	// AnnounceCount and AnnounceInterval are how often new addresses are announced on the link, and
	// how far apart. Zero announces none.
	AnnounceCount    int
	AnnounceInterval time.Duration
	// Plugins say where plugins are, and how long to wait for them.
	Plugins PluginOptions

	// Nodes tells plugins of the nodes of a cluster; nil tells of none.
	Nodes *Membership

	// Transient says that the process ends with one operation: the records are loaded, and nothing is
	// repaired, watched or served.
	Transient bool
	// Keep says at the start which sandboxes, by id, are still wanted; nil keeps all.
	Keep func(sandboxID string) bool
	// Sockets keeps those of containers' DNS servers for the next engine on the same records; nil does
	// not, and containers are refused an answer until there is one.
	Sockets SocketStore
	// Proxies keeps userland proxies running for the next engine of this process. It is the daemon's, and nil in other programs.
	Proxies *portmap.Standby
	// Log nil means slog.Default.
	Log *slog.Logger

	// Machine plays the host, for tests; ID is then the engine's identity.
	Machine kernel.Host
	ID      string
}

// Pool is a supply of subnets of one size.
type Pool struct {
	Base netip.Prefix
	// Size is the length in bits of the subnets cut from it.
	Size int
}

// Store keeps records.
type Store = cnm.Store

// SocketStore keeps sockets while no engine serves them.
type SocketStore = cnm.SocketStore

// PluginOptions say where plugins are.
type PluginOptions = plugin.Options

// Membership is where the nodes of a cluster are known.
type Membership = discovery.Membership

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
	if c.Log == nil {
		c.Log = slog.Default()
	}
}
