package sys

import (
	"context"
	"net"
	"net/netip"

	"github.com/docker/libnetwork/internal/netstate"
)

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
	// AnnounceOnBridge is Announce on behalf of other MAC addresses, to all containers on a bridge of the host. It also deletes the
	// host's own neighbour entries for the addresses, unless they are permanent.
	AnnounceOnBridge(ctx context.Context, bridge string, macs map[netip.Addr]netstate.MAC) error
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
	// what was before. It brings the loopback up.
	Listen(ctx context.Context, namespace string, address netip.AddrPort) (net.PacketConn, net.Listener, error)
	// Resume makes sockets of an earlier Listen, which another process may have called, take
	// the same again. Invalid says that they cannot: they are of another namespace, or of
	// another packet filter.
	Resume(ctx context.Context, namespace string, address netip.AddrPort, packets net.PacketConn, streams net.Listener) error
	// ListenAhead opens the sockets for a netstate.Redirect with a Mode, which the caller applies.
	ListenAhead(ctx context.Context, namespace string, address netip.Addr) (net.PacketConn, net.Listener, error)
	// DialBehind is Dial past a redirect of the mode RedirectAhead.
	DialBehind(ctx context.Context, namespace, network, address string) (net.Conn, error)
	// Balanced returns the services of the namespace that lead to one address only, with that. Without services there are none.
	Balanced(ctx context.Context, namespace string) (map[netip.Addr]netip.Addr, error)
	// Forget ends the namespace's connections to addresses that have departed.
	Forget(ctx context.Context, namespace string, departed Departed) error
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
	// Detains reports whether the namespace keeps UDP packets for a destination off our links: by its firewall, by a route that
	// rejects them, or by a route through another link. Having no route is not that. A destination without an address stands for
	// the internet, to which the link of another container network may lead too. It may send an empty datagram with a TTL of 1.
	Detains(ctx context.Context, namespace string, to netip.AddrPort) (bool, error)
	// HasIPv6 reports whether IPv6 works in the namespace: whether its loopback, once
	// up, has the address ::1.
	HasIPv6(ctx context.Context, namespace string) (bool, error)
}

// Statistics are a link's counters since it was made.
type Statistics struct {
	RxBytes, RxPackets, RxErrors, RxDropped uint64
	TxBytes, TxPackets, TxErrors, TxDropped uint64
}

// InternetProbes returns the addresses that stand for the internet in Container.Detains. No host has them (RFC 7600 and RFC 5180),
// and a VPN's routes cover them.
func InternetProbes() []netip.Addr {
	return []netip.Addr{netip.AddrFrom4([4]byte{192, 0, 0, 8}), netip.AddrFrom16([16]byte{0x20, 0x01, 0, 2, 15: 1})}
}

// Departed has addresses whose connections are to end, by how.
type Departed struct {
	// Reset are backends whose translated TCP connections are answered with RST at their next segment.
	Reset []netip.Addr
	// Released lose all other conntrack entries. Unreachable lose only those of UDP, so that TCP survives a short outage.
	Released, Unreachable []netip.Addr
}

// IsZero reports whether there are no addresses.
func (d *Departed) IsZero() bool { return len(d.Reset)+len(d.Released)+len(d.Unreachable) == 0 }

// Add appends the addresses of another.
func (d *Departed) Add(o Departed) {
	d.Reset, d.Released, d.Unreachable = append(d.Reset, o.Reset...), append(d.Released, o.Released...), append(d.Unreachable, o.Unreachable...)
}
