package sys

import (
	"context"
	"net"
	"net/netip"

	"github.com/docker/libnetwork/internal/netstate"
)

// Namespaces creates and deletes network namespaces, each pinned (bind-mounted) at a path.
type Namespaces interface {
	// Create creates a namespace and pins it at path, creating the directory if needed. It returns Exists if the path
	// is taken. The loopback may be up or down.
	Create(ctx context.Context, path string) error
	// Bind pins an existing namespace at path. The source parameter is the namespace's current file, such as
	// /proc/PID/ns/net. It returns Exists if the path is taken, NotFound if source is missing, and Invalid if source is
	// not a network namespace or is the host's own.
	Bind(ctx context.Context, path, source string) error
	// Delete unpins the namespace at path and closes the host's descriptors for it. A missing path is not an error.
	Delete(ctx context.Context, path string) error
	// List returns the sorted paths of the namespace files in folder that start with prefix, including files that are
	// no longer mounted. A missing directory counts as empty.
	List(ctx context.Context, folder, prefix string) ([]string, error)
	// Alive reports whether path is a network namespace.
	Alive(ctx context.Context, path string) (bool, error)
	// Identity returns an opaque string that identifies the namespace at path, so that a later replacement can be
	// detected. It returns NotFound if the path is missing, and Invalid if it is not a network namespace.
	Identity(ctx context.Context, path string) (string, error)
	// HostPath returns a path to the host's own namespace.
	HostPath() string
}

// Container performs operations inside a container's network namespace.
type Container interface {
	// Announce sends one gratuitous ARP or neighbour advertisement for each
	// address on the link, so that neighbours learn it (RFC 5227 section 3,
	// RFC 4861 section 7.2.6).
	Announce(ctx context.Context, namespace, link string, addresses []netip.Addr) error
	// AnnounceOnBridge tells all containers on a host bridge about the given IP-to-MAC mappings. It sends a gratuitous
	// ARP or a neighbour advertisement for each mapping. It also deletes the host's own neighbour entries for those IP
	// addresses, except permanent entries.
	AnnounceOnBridge(ctx context.Context, bridge string, macs map[netip.Addr]netstate.MAC) error
	// Statistics returns the counters of the named links; missing ones are left out.
	Statistics(ctx context.Context, namespace string, links []string) (map[string]Statistics, error)
	// Prefixes returns the prefixes that the namespace can route to: the subnets of its addresses, and the destinations
	// of its routes. Default routes and host access routes are left out (see [netstate.Route.IsDefault] and
	// [netstate.Route.IsHostAccess]).
	Prefixes(ctx context.Context, namespace string) ([]netip.Prefix, error)
	// Subnets returns the same prefixes as Prefixes, each with the name of its link. It is slower, because it reads all
	// links. A multipath route has an empty link name.
	Subnets(ctx context.Context, namespace string) ([]netstate.Route, error)
	// Listen opens UDP and TCP sockets that receive the traffic sent inside the namespace to an IPv4 loopback address
	// and port. The sockets are bound to other ports, and a firewall rule redirects the traffic to them. The container
	// can therefore still bind the given port on other addresses and on the wildcard address. With the NoFirewall
	// backend there is no redirect, and the sockets occupy the given port. A second call replaces the earlier redirect.
	// Listen also brings the loopback up.
	Listen(ctx context.Context, namespace string, address netip.AddrPort) (net.PacketConn, net.Listener, error)
	// Resume restores the firewall rule that redirects traffic to the sockets of an earlier Listen call, possibly made
	// by another process. It returns Invalid if the sockets belong to another namespace, or cannot be used with the
	// current firewall backend.
	Resume(ctx context.Context, namespace string, address netip.AddrPort, packets net.PacketConn, streams net.Listener) error
	// ListenAhead opens UDP and TCP sockets for our DNS server in a namespace where the container engine already runs
	// its own DNS server. It installs no firewall rule. To divert queries from the engine's server to these sockets,
	// the caller must apply a [netstate.Redirect] with a non-zero Mode.
	ListenAhead(ctx context.Context, namespace string, address netip.Addr) (net.PacketConn, net.Listener, error)
	// DialBehind connects from the namespace as Dial does, but bypasses a DNS redirect in mode RedirectAhead, and so
	// reaches the container engine's own DNS server.
	DialBehind(ctx context.Context, namespace, network, address string) (net.Conn, error)
	// Balanced returns the namespace's service VIPs that have exactly one backend, each mapped to that backend's
	// address.
	Balanced(ctx context.Context, namespace string) (map[netip.Addr]netip.Addr, error)
	// Forget ends the namespace's connections to addresses that are gone or unreachable, by resetting them or deleting
	// their conntrack entries.
	Forget(ctx context.Context, namespace string, departed Departed) error
	// Connections counts the open inbound connections to the given addresses of the namespace: TCP and SCTP connections
	// that neither side has closed, and UDP flows with sustained traffic both ways.
	Connections(ctx context.Context, namespace string, addresses []netip.Addr) (int, error)
	// Reset aborts the inbound TCP connections to the given addresses of the namespace. Both sides are notified.
	Reset(ctx context.Context, namespace string, addresses []netip.Addr) error
	// Run runs a host executable in the namespace, without input. If ctx is done first, it kills the process and its
	// children. An error includes the first line of output.
	Run(ctx context.Context, namespace string, command []string) error
	// Dial connects to an IP address and port from the namespace; network is "tcp" or
	// "udp".
	Dial(ctx context.Context, namespace, network, address string) (net.Conn, error)
	// BindTCP opens a TCP listener in the namespace. A zero IP address means all addresses of both IP versions.
	BindTCP(ctx context.Context, namespace string, at netip.AddrPort) (net.Listener, error)
	// BindUDP is like BindTCP, for a UDP socket.
	BindUDP(ctx context.Context, namespace string, at netip.AddrPort) (net.PacketConn, error)
	// Detains reports whether the namespace stops UDP packets to a destination from leaving through our links, as a VPN
	// inside the container would. The packets count as stopped if the namespace's firewall drops them, a route rejects
	// them, or they are routed over a link that is not ours. They do not count as stopped if there is no route. To find
	// out, Detains may send an empty datagram with a TTL of 1.
	//
	// A destination with a zero address means the internet. For that destination, the links of other container networks
	// count as ours.
	Detains(ctx context.Context, namespace string, to netip.AddrPort) (bool, error)
	// HasIPv6 reports whether IPv6 works in the namespace: whether its loopback, once
	// up, has the address ::1.
	HasIPv6(ctx context.Context, namespace string) (bool, error)
}

// Statistics holds a link's counters since its creation.
type Statistics struct {
	RxBytes, RxPackets, RxErrors, RxDropped uint64
	TxBytes, TxPackets, TxErrors, TxDropped uint64
}

// InternetProbes returns the addresses that Container.Detains uses as stand-ins for the internet. The addresses are
// reserved (RFC 7600 and RFC 5180), so no machine has them, but a VPN's routes still cover them.
func InternetProbes() []netip.Addr {
	return []netip.Addr{netip.AddrFrom4([4]byte{192, 0, 0, 8}), netip.AddrFrom16([16]byte{0x20, 0x01, 0, 2, 15: 1})}
}

// Departed lists addresses that are gone or unreachable, grouped by how connections to them are ended.
type Departed struct {
	// Reset lists service backends whose DNATed TCP connections are reset.
	Reset []netip.Addr
	// Ended lists addresses that no container has any more. The TCP sockets that are connected to them are aborted. Suspect
	// lists addresses whose container may have been replaced. Their sockets send an ACK, which a new container answers with an RST.
	Ended, Suspect []netip.Addr
	// Released lists addresses for which all conntrack entries are deleted. Unreachable lists addresses for which only
	// the entries of UDP flows and unanswered connections are deleted, so that established ones survive a short outage.
	Released, Unreachable []netip.Addr
	// HasGuest is true if the namespace routes for a VM, whose connections to Reset and Ended are reset too.
	HasGuest bool
}

// IsZero reports whether there are no addresses.
func (d *Departed) IsZero() bool {
	return len(d.Reset)+len(d.Ended)+len(d.Suspect)+len(d.Released)+len(d.Unreachable) == 0
}

// Add appends each of o's address lists to the same list in d.
func (d *Departed) Add(o Departed) {
	d.Reset, d.Released, d.Unreachable = append(d.Reset, o.Reset...), append(d.Released, o.Released...), append(d.Unreachable, o.Unreachable...)
	d.Ended = append(d.Ended, o.Ended...)
	d.Suspect = append(d.Suspect, o.Suspect...)
}
