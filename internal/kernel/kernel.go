// Package kernel applies the network state that package netstate describes to Linux. Only this package and its
// subpackages make system calls that change a host's network.
//
// [Open] returns the real [Host]. Tests use the fake in package kerneltest, which follows the same contract and passes
// the same test suite.
package kernel

import (
	"context"
	"log/slog"
	"net/netip"

	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
)

// Host gives access to a machine's network namespaces. The host's own is named "", and a container's is named by the
// path of its file. A Host is safe for concurrent use, and changes to different namespaces run in parallel.
type Host interface {
	sys.Host
	// Apply applies the changes in order. It stops at the first failure and returns an error that names the change;
	// some later changes in the same namespace may have been applied too. Every verb is idempotent as netstate.Verb
	// documents, so the caller may apply the list again, or apply its reverse. When Apply returns, deleted links are no
	// longer listed, though the kernel may still be freeing them.
	Apply(context.Context, netstate.Changes) error
	// Compare finds the wanted [netstate.Table] objects that the kernel lacks, and returns an Add change for each.
	// Examples of such tables are load-balancing rules and WireGuard peers. If deep is true, Compare also returns an
	// Add change for each table that exists but has different entries.
	Compare(ctx context.Context, wanted []netstate.Part, deep bool) (netstate.Changes, error)
	// Steer updates the peers of a WireGuard link on the host, for NAT traversal. For each peer it calls decide with
	// the peer's key and session state, and applies the update that decide returns.
	Steer(ctx context.Context, link string, decide func(netstate.PublicKey, netstate.Session) netstate.Course) error
	// Watch reports the loss of our links, addresses and routes in the host's namespace, until ctx is done. It returns
	// once the watch is set up, and then calls notify from one goroutine. Removals by Apply are reported too, and a
	// burst may be reported once.
	//
	// The argument of notify lists the [netstate.Part.Owner] of each link that was deleted, or was changed while up. An
	// empty string in the list stands for a lost address or route, and "link/NAME" for another program's link that has
	// come up, and may be a parent that was missing.
	Watch(ctx context.Context, notify func(owners []string)) error
	// StartFlowCache runs the eBPF flow cache until Close. It may be called once, before Watch, whose events it needs.
	StartFlowCache(context.Context, FlowCacheOptions)
	// FlowCache returns where the flow cache is in use. It follows changes to the host's links with a short delay.
	FlowCache() FlowCache
	// Firewall returns the host's firewall.
	Firewall() Firewall
	// PacketLog returns a reader for the firewall's logged packets and counters.
	PacketLog() sys.PacketLog
	// Hostname returns the current host name, by which the cluster and --publish-on know the host.
	Hostname() (string, error)
	// Close waits for pending deletions and releases all descriptors. It leaves the network configuration in place.
	Close() error
}

// Firewall manages our rules in the host's firewall. The rules are described as [netstate.Intent] values, which
// Host.Apply adds and removes and Host.Observe reads back.
type Firewall interface {
	// Backend returns the backend in use: [NFTables], [IPTablesNFT], [IPTablesLegacy], or [NoFirewall].
	Backend(ctx context.Context) (string, error)
	// Watch calls notify, from one goroutine, whenever another program changes our rules, until ctx is done. A burst
	// may be reported once.
	Watch(ctx context.Context, notify func()) error
	// Restore puts back our firewall rules, including the table for published service ports, if another program has
	// removed or changed them. It returns the number of changes made. The rules to restore are those that the first
	// Host.Observe call found, with all later changes applied.
	//
	// Restore waits only for other firewall operations. A slow Apply or Observe of a container's namespace does not
	// block it.
	Restore(ctx context.Context) (int, error)
	// Grant adds, renews or revokes grants, in order. A grant lets a container with an egress policy reach an address
	// from a DNS answer. All grants are lost when the last egress policy is removed, and Restore does not restore them.
	Grant(ctx context.Context, grants []netstate.Grant) error
	// Granted returns the addresses that DNS answers have allowed containers to reach, as the firewall currently has
	// them.
	Granted(ctx context.Context) ([]netstate.Grant, error)
	// GrantsInUse returns the grants (see Grant) whose address a container has sent a packet to within the last
	// netstate.GrantIdleTime. In each result, Life is the time that remains of that idle period.
	GrantsInUse(ctx context.Context) ([]netstate.Grant, error)
	// CanCheckNames returns Unsupported if the kernel cannot apply a [netstate.CheckNames] rule.
	CanCheckNames(ctx context.Context) error
	// CheckNames starts a goroutine that passes each packet that such a rule queues to the check callback, until the Host is
	// closed. If the goroutine ends on an error, it calls the "failed" callback. There can be only one at a time.
	CheckNames(ctx context.Context, check func(netstate.QueuedPacket) netstate.QueueVerdict, failed func(error)) error
	// Hold drops traffic from new ports of another program's bridge until their containers are identified. The host has
	// at most one such hold. A call with a non-nil argument starts or updates the hold, and a call with nil ends it.
	Hold(ctx context.Context, want *netstate.Hold) error
	// Track creates conntrack entries on the host for a container's open TCP connections. It is called when the
	// container leaves the eBPF fast path, so that the firewall sees those connections as established. A connection is
	// included if its local address is in the given list and isNeighbour returns true for its remote address. Track
	// does nothing without br_netfilter.
	Track(ctx context.Context, namespace string, addresses []netip.Addr, isNeighbour func(netip.Addr) bool) error
	// EndOutbound ends those connections that a container has opened from its addresses, and whose destination the filter
	// selects. It resets TCP sockets, and deletes the host's conntrack entries and the flows recorded for the links, which are
	// the container's bridge ports.
	EndOutbound(ctx context.Context, namespace string, links []string, addresses []netip.Addr, isDenied netstate.DestinationFilter) error
	// ConnectionLimit returns the limit on each container's connections (see [netstate.Count]), and how many packets
	// were dropped for exceeding it. It returns Unsupported if the kernel cannot enforce the limit.
	ConnectionLimit(ctx context.Context) (netstate.ConnectionLimit, error)
	// Tracked counts the connections in the conntrack table by source address. It returns nil if the table has fewer
	// entries than the "least" parameter.
	Tracked(ctx context.Context, least int) (map[netip.Addr]int, error)
	// Clean removes our rules from the backends that are not in use.
	Clean(ctx context.Context) error
}

// Firewall backends.
const (
	NFTables = "nftables"
	// IPTables selects IPTablesNFT or IPTablesLegacy, whichever the host's iptables-restore uses.
	IPTables = "iptables"
	// IPTablesNFT is iptables over nf_tables.
	IPTablesNFT = "iptables-nft"
	// IPTablesLegacy is iptables over x_tables.
	IPTablesLegacy = "iptables-legacy"
	// NoFirewall turns the firewall off. Adding a rule then fails with Unsupported.
	NoFirewall = "none"
)

// Aliases of the types in package sys.
type (
	// Ports binds host ports.
	Ports = sys.Ports
	// ProbeSocket sends liveness probes.
	ProbeSocket = sys.ProbeSocket
	// Namespaces creates and removes network namespaces.
	Namespaces = sys.Namespaces
	// Container performs operations inside a container's namespace.
	Container = sys.Container
	// Departed lists addresses that are gone or unreachable, so that connections to them should be ended.
	Departed = sys.Departed
	// Statistics are a link's counters.
	Statistics = sys.Statistics
	// Feature is an optional kernel feature.
	Feature = sys.Feature
	// FeatureStatus says whether the kernel has a Feature.
	FeatureStatus = sys.FeatureStatus
	// Prober detects kernel features.
	Prober = sys.Prober
)

// OpenWireGuard returns an implementation of the [WireGuard] interface for one network namespace. The "inside" callback
// must run the function that it is given on a thread in that namespace.
type OpenWireGuard func(inside func(func() error) error) WireGuard

// WireGuard configures the WireGuard links of a namespace.
type WireGuard interface {
	sys.WireGuard
	// Set updates a link to the given configuration. Unchanged peers are not disturbed.
	Set(context.Context, netstate.Encryption) error
	// Compare describes how a link's key, port, peers and their addresses differ from the given configuration. It
	// returns "" if they match.
	Compare(context.Context, netstate.Encryption) (string, error)
	// Steer calls decide with the session state of each peer of the link, and applies the returned update to that peer.
	Steer(ctx context.Context, link string, decide func(netstate.PublicKey, netstate.Session) netstate.Course) error
}

// Options configures Open.
type Options struct {
	// HostNamespace is the path of the network namespace to treat as the host. Empty means the process's own.
	HostNamespace string
	// PrivateHost says that HostNamespace belongs to a rootless program. Published ports are then bound in the process's
	// own network namespace, and a name server on the loopback is asked there.
	PrivateHost bool
	// Instance distinguishes several users of this library on one host: 1 to 64 letters, digits, '-' or '_'. It is
	// written into the alias of each link, so that an instance never mistakes another's links for its own.
	Instance string
	// Ready is the number of namespaces to create in advance for Namespaces.Create. Short-lived processes use zero.
	Ready int
	// Firewall configures the firewall.
	Firewall FirewallOptions
	// WireGuard opens the WireGuard implementation. It is nil in a binary that does not link one.
	WireGuard OpenWireGuard
	// NoKernelWireGuard and NoKernelESP let tests see, on any kernel, what happens on one without that feature.
	NoKernelWireGuard, NoKernelESP bool
	// Log receives warnings and errors from background work. If it is nil, they are discarded.
	Log *slog.Logger
}

// FirewallOptions configures the firewall.
type FirewallOptions struct {
	// Backend is one of the backend constants, such as NFTables. Empty means nftables if the kernel has it, and
	// iptables otherwise.
	Backend string
	// AcceptMark and AcceptMask make the firewall accept marked packets into all networks. A packet matches if its
	// fwmark, masked with AcceptMask, equals AcceptMark. A zero mask matches no packet.
	AcceptMark, AcceptMask uint32
	// ConnectionLimit is the maximum number of open connections per container (see [netstate.Count]). Zero means half
	// of nf_conntrack_max, and a negative value means no limit.
	ConnectionLimit int
	// Bus is the address of the D-Bus bus on which to reach firewalld. If Bus is empty, the system bus is used, but
	// only when Options.HostNamespace is the process's own network namespace. Otherwise firewalld is not contacted.
	Bus string
	// LoopbackProxied turns off DNAT for ports published on the host's loopback, because a userland proxy serves them.
	LoopbackProxied bool
	// Transient indicates a process that exits after one operation, such as the CNI plugin. The firewall then assumes that
	// earlier processes' rules are still installed. It also does not warn when other programs' rules drop our packets.
	// If our tables turn out to be missing, Apply returns NotFound until Observe is called or a network is added.
	Transient bool
}
