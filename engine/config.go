package engine

import (
	"crypto/tls"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	impl "github.com/docker/libnetwork/internal/engine"
)

// Default values of Config.DataDir and Config.ExecRoot. On Linux they are /var/lib/libnetwork and /run/libnetwork.
const (
	DefaultDataDir  = impl.DefaultDataDir
	DefaultExecRoot = impl.DefaultExecRoot
)

// Config configures an engine. The zero value is a standalone host with the default directories.
type Config struct {
	DataDir       string        // absolute path of the directory for persistent state
	ExecRoot      string        // absolute path of the directory for namespaces, sockets and containers' files
	StorePath     string        // the file that holds the records; empty means one in DataDir
	LockTimeout   time.Duration // how long to wait for another engine to close that file; zero means one second
	Store         Store         // if not nil, holds the records instead of that file
	HostNamespace string        // path of the network namespace to treat as the host; empty means the process's own
	Log           *slog.Logger  // nil means slog.Default

	Shared          Store           // the store that the hosts of a cluster share; Open succeeds while it is unreachable
	Address         netip.Addr      // where other hosts send overlay traffic; zero means the source address of the route to them
	RotateKeys      time.Duration   // the age at which this host replaces its WireGuard key; zero means never
	RoutedAddresses []RoutedAddress // the floating addresses that a command moves to this host

	DefaultDriver         string                       // the driver of new networks; empty means "bridge"
	DefaultNetworkOptions map[string]map[string]string // options of new networks, by driver name and then by option
	Bridge                map[string]string            // global options of the bridge driver, such as EnableUserlandProxy
	Plugins               PluginOptions                // where to find network and IPAM plugins
	Pools                 []Pool                       // the ranges for automatic subnets; nil means the built-in ranges
	NeverUse              []netip.Prefix               // prefixes that an automatic subnet must not overlap
	AnnounceCount         int                          // gratuitous ARPs for a new container; zero means 3, negative means none
	AnnounceInterval      time.Duration                // the time between them; zero means one second

	DNS     netip.Addr  // a host address at which to serve the containers' names; zero means none
	Sockets SocketStore // keeps the containers' DNS sockets open across a restart; if nil, queries are refused meanwhile

	Firewall               string // nftables, iptables, iptables-nft, iptables-legacy or none; empty prefers nftables
	AcceptMark, AcceptMask uint32 // admit a packet into any network if its firewall mark AND AcceptMask equals AcceptMark
	ServiceMask            uint32 // contiguous connection mark bits for published services; zero means 0xff000000
	ConntrackLimit         int    // open connections per container; zero means half of the table, negative means no limit
	DisableFastPath        bool   // turns off the eBPF fast path between containers
	FlowCache              bool   // lets busy connections skip the firewall; needs Linux 6.6, and sets two conntrack sysctls
}

// Pool is an address range that is divided into subnets of equal size.
type Pool struct {
	Base netip.Prefix
	Size int // the prefix length of the subnets
}

// PluginOptions configures plugin discovery and timeouts.
type PluginOptions struct {
	SocketFolders []string      // searched for NAME.sock; the default is /run/docker/plugins
	SpecFolders   []string      // searched for NAME.spec and NAME.json; the defaults are Docker's
	CallTimeout   time.Duration // limits each call; zero means 30 seconds
	RetryFor      time.Duration // how long to retry a failed connection; zero means 30 seconds, negative means never
}

// SocketStore keeps containers' DNS sockets open while no engine runs, as systemd's file descriptor store does.
type SocketStore interface {
	// Keep stores duplicates of a sandbox's sockets until Remove is called.
	Keep(sandboxID string, packets net.PacketConn, streams net.Listener) error
	// Take returns the sockets that an earlier process stored, or nil. The caller owns them.
	Take(sandboxID string) (net.PacketConn, net.Listener)
	// Remove drops a sandbox's sockets, if there are any.
	Remove(sandboxID string) error
}

func (c Config) convert() impl.Config {
	out := impl.Config{
		DataDir: c.DataDir, ExecRoot: c.ExecRoot, StorePath: c.StorePath, LockTimeout: c.LockTimeout, Store: unwrapStore(c.Store),
		HostNamespace: c.HostNamespace, Log: c.Log,

		Shared: unwrapStore(c.Shared), Address: c.Address, RotateKeys: c.RotateKeys,
		RoutedAddresses: convertAll(c.RoutedAddresses, func(r RoutedAddress) cnm.RoutedAddress { return cnm.RoutedAddress(r) }),

		DefaultDriver: c.DefaultDriver, DefaultNetworkOptions: c.DefaultNetworkOptions, Bridge: maps.Clone(c.Bridge),
		Pools:    convertAll(c.Pools, func(p Pool) impl.Pool { return impl.Pool(p) }),
		NeverUse: slices.Clone(c.NeverUse), AnnounceCount: c.AnnounceCount, AnnounceInterval: c.AnnounceInterval,

		DNS: c.DNS, Sockets: c.Sockets,

		Firewall: c.Firewall, AcceptMark: c.AcceptMark, AcceptMask: c.AcceptMask, ServiceMask: c.ServiceMask,
		ConntrackLimit: c.ConntrackLimit, DisableFastPath: c.DisableFastPath, FlowCache: c.FlowCache,
	}

	p := c.Plugins
	out.Plugins = impl.PluginOptions{SocketFolders: p.SocketFolders, SpecFolders: p.SpecFolders, CallTimeout: p.CallTimeout, RetryFor: p.RetryFor}
	return out
}

// Store is a key-value store on a server, from [OpenStore]. An engine closes the stores of its Config.
type Store interface {
	Close() error
	unwrap() cnm.Store
}

type remoteStore struct{ cnm.Store }

func (s remoteStore) unwrap() cnm.Store { return s.Store }

func unwrapStore(s Store) cnm.Store {
	if s == nil {
		return nil
	}
	return s.unwrap()
}

// StoreOptions configures the connection to a store. The zero value uses neither TLS nor authentication.
type StoreOptions struct {
	TLS                *tls.Config
	Username, Password string
	Timeout            time.Duration // how long an operation waits for unresponsive servers; zero means the default
	Log                *slog.Logger  // nil disables logging
}

// OpenStore opens a store without contacting a server yet. The provider is "etcd", "consul" or "zk", and the program must
// import its package, such as stores/etcd. The address is "HOST:PORT,HOST:PORT/PREFIX"; the prefix defaults to "libnetwork".
func OpenStore(provider, address string, options StoreOptions) (Store, error) {
	store, err := impl.OpenStore(provider, address, impl.StoreOptions{
		TLS: options.TLS, Username: options.Username, Password: options.Password, Timeout: options.Timeout, Log: options.Log,
	})
	if err != nil {
		return nil, err
	}
	return remoteStore{store}, nil
}
