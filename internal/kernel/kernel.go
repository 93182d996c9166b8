// Package kernel carries out what package netstate describes. Only this folder
// makes system calls that change a host's network.
//
// [Open] returns the real [Host] of this machine. Tests use the fake of package
// kerneltest, which fulfils the same contract and passes the same suite.
package kernel

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"os"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// Host is a machine: its own network namespace, written "", and the container
// namespaces that it is asked about, named by the path of their file. It is safe
// for concurrent use; changes to different namespaces run in parallel.
type Host interface {
	// Apply carries out the changes in order and stops at the first that fails,
	// with an error that names it; of those behind it that share its namespace some
	// may have been carried out too. Every verb is idempotent in the way that
	// netstate.Verb documents, so the caller may apply the same list again, or a
	// list that takes it back. When Apply returns, deleted links are no longer listed,
	// though the kernel may still be freeing them.
	Apply(context.Context, netstate.Changes) error
	// Observe returns what the namespaces hold, one part for each namespace and
	// owner. What is not ours is in a part without owner. A namespace that does
	// not exist contributes nothing.
	Observe(ctx context.Context, namespaces ...string) ([]netstate.Part, error)
	// Watch calls notify, from one goroutine, whenever the host's namespace has lost something of
	// ours, until ctx is done; it returns when it is watching. Lost are links that were deleted or
	// changed while up, by their owners, and addresses and routes, whose owner is not known: it is empty.
	// Removals by Apply are reported too, and a burst may be reported once.
	Watch(ctx context.Context, notify func(owners []string)) error
	// Namespaces returns the part of the host that makes and removes namespaces.
	Namespaces() Namespaces
	// Container returns the part of the host that acts inside a namespace.
	Container() Container
	// Gateways returns the part of the host that makes namespaces forward for a client.
	Gateways() Gateways
	// Firewall returns the host's packet filter.
	Firewall() Firewall
	// Features returns the prober of the kernel's features.
	Features() Prober
	// Ports returns the part of the host that takes its ports.
	Ports() Ports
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
	// namespace takes.
	Restore(ctx context.Context) (int, error)
	// Forget makes the kernel forget, in the background, the connections of containers'
	// addresses that are given up, so that no packet of theirs gets to the next container
	// with the address. An Apply that adds one of them waits for that.
	Forget(addresses ...netip.Addr)
	// Ingress makes the host take part in publishing ports of services on all hosts, as is said; nil ends that. It needs
	// nftables, whatever filters the rest. Restore restores it, too.
	Ingress(ctx context.Context, want *netstate.Ingress) error
	// Grant adds, renews or revokes grants, in order. They are lost with the last intent of an egress policy, and Restore does
	// not restore them. Granted returns those in force.
	Grant(ctx context.Context, grants []netstate.Grant) error
	Granted(ctx context.Context) ([]netstate.Grant, error)
	// Hold begins or continues the one hold that a host can have; nil ends it.
	Hold(ctx context.Context, want *netstate.Hold) error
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

// Ports takes ports of the host, in its namespace.
type Ports interface {
	// Do runs fn, and makes Bind and InUse cheap in it. Others wait meanwhile: fn must not
	// wait for anything.
	Do(fn func() error) error
	// Bind takes a port and returns the socket that holds it: no other program can bind the
	// port, and nothing is answered, before Admit. A port in use is Exists; an address that
	// is not the host's is Invalid. A protocol that this kernel has no sockets for is
	// Unsupported.
	Bind(ctx context.Context, protocol netstate.Protocol, address netip.AddrPort, admit bool) (*os.File, error)
	// Admit makes a socket that was bound to be admitted take connections or datagrams.
	// A second call does nothing.
	Admit(protocol netstate.Protocol, socket *os.File) error
	// InUse returns the sockets that have one of the ports: those that listen, and for a
	// protocol without connections all. If it is a single port, their holders are looked
	// for.
	InUse(ctx context.Context, protocol netstate.Protocol, ports netstate.PortRange) ([]netstate.PortUse, error)
	// Ephemeral returns the range of ports that the host hands out by itself, inclusive
	// (ip_local_port_range), and those that are reserved (ip_local_reserved_ports).
	Ephemeral(ctx context.Context) (first, last uint16, reserved []netstate.PortRange, err error)
	// Dial connects to an IP address and port from the host's namespace; network is "tcp"
	// or "udp".
	Dial(ctx context.Context, network, address string) (net.Conn, error)
	// DialChecked is Dial for a client that policies allow: the firewall does not apply them to the host's address again.
	DialChecked(ctx context.Context, network, address string) (net.Conn, error)
	// Probes opens a socket on a tunnel to other hosts.
	Probes(ctx context.Context, link string) (ProbeSocket, error)
	// ClientSockets are for DHCP. A link that is down is Unavailable.
	cnm.ClientSockets
}

// ProbeSocket sends liveness probes through a tunnel. The kernel of a host whose end has netstate.ProbeAddress answers them,
// without a daemon. It is for one goroutine.
type ProbeSocket interface {
	// Send probes a host. Synced tells its daemon that this one reaches the cluster store. An error says that the link is
	// gone or down.
	Send(to netstate.MAC, synced bool) error
	// Receive returns, without waiting, the hosts that have answered and those that have sent a probe with synced.
	Receive() (answered, synced []netstate.MAC)
	Close() error
}

// Namespaces makes and removes network namespaces, each pinned at a path.
type Namespaces interface {
	// Create makes a namespace and pins it at path, whose folder is made if
	// missing. A path in use is Exists. Whether the loopback is up is not said.
	Create(ctx context.Context, path string) error
	// Bind pins the namespace that the file source stands for, such as
	// /proc/PID/ns/net, at path. A path in use is Exists; a source that is not a
	// network namespace, or the host's own, is Invalid; one that is missing is NotFound.
	Bind(ctx context.Context, path, source string) error
	// Delete unpins path and forgets all about it. A missing path is no error.
	Delete(ctx context.Context, path string) error
	// List returns the paths pinned in folder that start with prefix, sorted, the
	// broken ones (a file that is no longer a namespace) too. A missing folder is
	// empty.
	List(ctx context.Context, folder, prefix string) ([]string, error)
	// Alive reports whether path is a network namespace.
	Alive(ctx context.Context, path string) (bool, error)
	// Identity returns text that identifies the namespace at path, so that another one that
	// is there later can be recognised by comparing. A path that is missing is NotFound, one
	// that is no network namespace Invalid.
	Identity(ctx context.Context, path string) (string, error)
	// HostPath returns a path that stands for the host's own namespace.
	HostPath() string
}

// Container acts inside a namespace.
type Container interface {
	// Announce sends one unsolicited ARP reply or neighbour advertisement for each
	// address on the link, so that neighbours learn it (RFC 5227 section 3,
	// RFC 4861 section 7.2.6).
	Announce(ctx context.Context, namespace, link string, addresses []netip.Addr) error
	// Statistics returns the counters of the named links; missing ones are left out.
	Statistics(ctx context.Context, namespace string, links []string) (map[string]Statistics, error)
	// Prefixes returns what the namespace has a route to, default routes aside (see
	// netstate.Route.IsDefault): the subnets of its addresses, and the destinations of its
	// routes other than those of host access.
	Prefixes(ctx context.Context, namespace string) ([]netip.Prefix, error)
	// Subnets is Prefixes with the links, for which it reads all links too. A route over
	// several links has an empty one.
	Subnets(ctx context.Context, namespace string) ([]netstate.Route, error)
	// Listen takes the datagrams and connections that processes of the namespace send to an
	// IPv4 address of its loopback. They may bind the same port at any other address, and
	// at all of them, if the host's packet filter can lead to another port than that which
	// is asked; without one (NoFirewall) they may not. Listening again takes the place of
	// what was before.
	Listen(ctx context.Context, namespace string, address netip.AddrPort) (net.PacketConn, net.Listener, error)
	// Resume makes sockets of an earlier Listen, which another process may have called, take
	// the same again. Invalid says that they cannot: they are of another namespace, or of
	// another packet filter.
	Resume(ctx context.Context, namespace string, address netip.AddrPort, packets net.PacketConn, streams net.Listener) error
	// Balance leads what begins in the namespace, and is for the address of a service, to one of the addresses behind
	// it.
	Balance(ctx context.Context, namespace string, services Services) error
	// Balanced returns the services of the namespace that lead to one address only, with that. Without services there are none.
	Balanced(ctx context.Context, namespace string) (map[netip.Addr]netip.Addr, error)
	// Redirects reports whether the rules that lead to the sockets of Listen are in the namespace, where the container may delete
	// them, and Balances whether those of Balance are.
	Redirects(ctx context.Context, namespace string, packets, streams net.Addr) (bool, error)
	Balances(ctx context.Context, namespace string) (bool, error)
	// Mesh replaces what the namespace translates for a swarm's load balancers, and forgets its connections to the addresses
	// that are gone.
	Mesh(ctx context.Context, namespace string, want netstate.Mesh, gone []netip.Addr) error
	// Connections counts the open connections that others have begun to the addresses of the namespace: those of TCP and SCTP that
	// neither side has closed, and what goes both ways by UDP for more than a moment.
	Connections(ctx context.Context, namespace string, addresses []netip.Addr) (int, error)
	// Reset ends the connections by TCP that others have begun to the addresses of the namespace. Both sides are told.
	Reset(ctx context.Context, namespace string, addresses []netip.Addr) error
	// Run runs a program of the host in the namespace, without input, and kills it with all that it has started if ctx is done before
	// it ends. An error has the first line that it has written.
	Run(ctx context.Context, namespace string, command []string) error
	// Dial connects to an IP address and port from the namespace; network is "tcp" or
	// "udp".
	Dial(ctx context.Context, namespace, network, address string) (net.Conn, error)
	// HasIPv6 reports whether IPv6 works in the namespace: whether its loopback, once
	// up, has the address ::1.
	HasIPv6(ctx context.Context, namespace string) (bool, error)
}

// Gateways are namespaces that forward the connections of a client into networks.
type Gateways interface {
	// Set replaces a namespace's rules for that. Open connections go on.
	Set(ctx context.Context, namespace string, want netstate.Gateway) error
	// Present reports whether the namespace has these rules, and the link to its client.
	Present(ctx context.Context, namespace, link string) (bool, error)
	// Do runs do on a thread in the namespace, to open sockets.
	Do(namespace string, do func() error) error
	// SplitDNS has systemd-resolved, if it runs, ask a server behind a link of the host for the domains.
	SplitDNS(ctx context.Context, link string, server netip.Addr, domains []string) error
}

// Services are what containers reach by the addresses of services.
type Services struct {
	// Targets are the addresses behind that of each service, one for each slot. There are as many slots as one of
	// netstate.ServiceSlots.
	Targets map[netip.Addr][]netip.Addr
	// Was, if it is not nil, are the targets that the namespace has of the services in it and in Targets: others stay then. Conflict
	// says that it has others. If Was is nil, the namespace is read, and has the services in Targets only.
	Was map[netip.Addr][]netip.Addr
	// Gone are addresses to which connections are forgotten, like those to services that led nowhere before: what is sent by
	// them goes to those that are there.
	Gone []netip.Addr
	// Unreachable are backends whose UDP flows are forgotten. TCP connections stay, and survive a short outage.
	Unreachable []netip.Addr
	// Forwarded also balances what the namespace forwards. It must be the same in all calls for a namespace.
	Forwarded bool
}

// Statistics are a link's counters since it was made.
type Statistics struct {
	RxBytes, RxPackets, RxErrors, RxDropped uint64
	TxBytes, TxPackets, TxErrors, TxDropped uint64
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
