// Package kernel carries out what package netstate describes. Only this folder
// makes system calls that change a host's network.
//
// [Open] returns the real [Host] of this machine. Tests use the fake of package
// kerneltest, which fulfils the same contract and passes the same suite.
package kernel

import (
	"context"
	"log/slog"
	"net/netip"

	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
)

// Host is a machine: its own network namespace, written "", and the container
// namespaces that it is asked about, named by the path of their file. It is safe
// for concurrent use; changes to different namespaces run in parallel.
type Host interface {
	sys.Host
	// Apply carries out the changes in order and stops at the first that fails,
	// with an error that names it; of those behind it that share its namespace some
	// may have been carried out too. Every verb is idempotent in the way that
	// netstate.Verb documents, so the caller may apply the same list again, or a
	// list that takes it back. When Apply returns, deleted links are no longer listed,
	// though the kernel may still be freeing them.
	Apply(context.Context, netstate.Changes) error
	// Compare returns an Add for each table of the parts that the kernel lacks. With deep it reads their entries too, and finds those
	// that differ.
	Compare(ctx context.Context, wanted []netstate.Part, deep bool) (netstate.Changes, error)
	// Steer calls decide for each peer of a WireGuard link of the host, and changes those for which it says so.
	Steer(ctx context.Context, link string, decide func(netstate.PublicKey, netstate.Session) netstate.Course) error
	// Watch calls notify, from one goroutine, whenever the host's namespace has lost something of
	// ours, until ctx is done; it returns when it is watching. Lost are links that were deleted or
	// changed while up, by their owners, and addresses and routes, whose owner is not known: it is empty.
	// Removals by Apply are reported too, and a burst may be reported once.
	Watch(ctx context.Context, notify func(owners []string)) error
	// Firewall returns the host's packet filter.
	Firewall() Firewall
	// PacketLog returns what the firewall logs and counts.
	PacketLog() sys.PacketLog
	// Close waits for deletions under way and releases all descriptors. It removes
	// nothing.
	Close() error
}

// Firewall is the host's packet filter, as far as it is ours. What it holds are the
// intents of the host's parts: Apply changes them and Observe returns them.
type Firewall interface {
	// Backend returns which one is in use: [NFTables], [IPTablesNFT], [IPTablesLegacy], or
	// [NoFirewall].
	Backend(ctx context.Context) (string, error)
	// Watch calls notify, from one goroutine, when another program changed what is ours,
	// until ctx is done. Bursts may be reported once.
	Watch(ctx context.Context, notify func()) error
	// Restore restores the filter to the state that was read first, with all changes of
	// Apply since, and returns how many changes that took. It waits for no operation but
	// those of the filter itself, however long an Apply or Observe of a container's
	// namespace takes. It restores a netstate.Ingress too.
	Restore(ctx context.Context) (int, error)
	// Grant adds, renews or revokes grants, in order. They are lost with the last intent of an egress policy, and Restore does
	// not restore them. Granted returns those in force.
	Grant(ctx context.Context, grants []netstate.Grant) error
	Granted(ctx context.Context) ([]netstate.Grant, error)
	// GrantsInUse returns the addresses that packets went to within netstate.GrantIdleTime. Life is what is left of that time.
	GrantsInUse(ctx context.Context) ([]netstate.Grant, error)
	// Hold begins or continues the one hold that a host can have; nil ends it.
	Hold(ctx context.Context, want *netstate.Hold) error
	// Track creates the host's conntrack entries for a container that has left the fast path: one for each open TCP connection from
	// one of its addresses to a neighbour. It does nothing without br_netfilter.
	Track(ctx context.Context, namespace string, addresses []netip.Addr, isNeighbour func(netip.Addr) bool) error
	// ConnectionLimit returns the limit on each netstate.Count, and its drops. It is Unsupported if the kernel cannot enforce it.
	ConnectionLimit(ctx context.Context) (netstate.ConnectionLimit, error)
	// Tracked counts the connections in the conntrack table by source address. It returns nil if the table has fewer than least.
	Tracked(ctx context.Context, least int) (map[netip.Addr]int, error)
	// Clean removes what is ours from back ends that are not in use.
	Clean(ctx context.Context) error
}

// Back ends of the packet filter.
const (
	NFTables = "nftables"
	// IPTables is the one of the following two that the host's iptables-restore is.
	IPTables = "iptables"
	// IPTablesNFT is iptables over nf_tables, and IPTablesLegacy over x_tables.
	IPTablesNFT    = "iptables-nft"
	IPTablesLegacy = "iptables-legacy"
	// NoFirewall takes no intents: adding one is Unsupported.
	NoFirewall = "none"
)

// Contracts and values of package sys.
type (
	// Ports takes ports of the host.
	Ports = sys.Ports
	// ProbeSocket sends liveness probes.
	ProbeSocket = sys.ProbeSocket
	// Namespaces creates and removes network namespaces.
	Namespaces = sys.Namespaces
	// Container acts inside a namespace.
	Container = sys.Container
	// Departed has addresses whose connections are to end.
	Departed = sys.Departed
	// Statistics are a link's counters.
	Statistics = sys.Statistics
	// Feature is something that a kernel may be built without.
	Feature = sys.Feature
	// FeatureStatus says whether it has one.
	FeatureStatus = sys.FeatureStatus
	// Prober finds that out.
	Prober = sys.Prober
)

// OpenWireGuard returns the WireGuard links of a namespace. Inside runs a function on a thread there.
type OpenWireGuard func(inside func(func() error) error) WireGuard

// WireGuard configures links of that kind.
type WireGuard interface {
	sys.WireGuard
	// Set changes what a link has otherwise. Peers that are the same go on undisturbed.
	Set(context.Context, netstate.Encryption) error
	// Compare returns what differs in a link's key, port, peers and their addresses; empty if nothing does.
	Compare(context.Context, netstate.Encryption) (string, error)
	// Steer is that of Host.
	Steer(ctx context.Context, link string, decide func(netstate.PublicKey, netstate.Session) netstate.Course) error
}

// Options says which machine to open.
type Options struct {
	// HostNamespace is the path of the namespace that plays the host; empty means
	// the one of the process.
	HostNamespace string
	// Instance distinguishes several users of one host: 1 to 64 letters, digits, '-' or '_'.
	// It is part of the mark on links, so that one instance never takes another's links for
	// its own.
	Instance string
	// Ready is how many namespaces are made before Create asks for them. Zero is for a process that ends
	// with one operation.
	Ready int
	// Firewall says how packets are filtered.
	Firewall FirewallOptions
	// WireGuard is nil in a program that has not linked it.
	WireGuard OpenWireGuard
	// Log takes warnings, and errors of what goes on in the background; nil drops them.
	Log *slog.Logger
}

// FirewallOptions configure the packet filter.
type FirewallOptions struct {
	// Backend is one of those above. Empty takes nftables if the kernel has it, and
	// iptables otherwise.
	Backend string
	// AcceptMark and AcceptMask let packets into all networks whose mark, masked, is the
	// mark. A mask of zero lets none in.
	AcceptMark, AcceptMask uint32
	// ConnectionLimit is how many connections the account of a netstate.Count may have. Zero means half of nf_conntrack_max, and a
	// negative value means no limit.
	ConnectionLimit int
	// Bus is the address of the D-Bus where the host's firewalld is to be found. Empty
	// means the system's, if the host is the namespace of the process, and otherwise none.
	Bus string
	// LoopbackProxied leaves published ports on the host's loopback to a userland proxy.
	LoopbackProxied bool
	// Brief is for a process that ends with one operation: it assumes that the filter holds
	// what earlier processes put there, and does not warn of rules that drop our packets. If
	// our tables are missing, Apply is NotFound until Observe was called or a network is
	// added.
	Brief bool
}
