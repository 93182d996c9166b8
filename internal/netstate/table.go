package netstate

import (
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
)

// Table is a rule set or configuration of a namespace that is written and compared as a whole: [Balancers], [Redirect],
// [Listeners], [Holds], [Mesh], [Gateway], [Guest], [Ingress], [Floating], [Isolation] or [Encryption]. A table's String method returns a description
// that is unique within the namespace.
//
// Diff never removes a table. A table disappears together with its namespace or link, or is overwritten with an empty
// table.
type Table interface {
	Object
	table()
}

// Balancers is the firewall table that distributes connections to service VIPs among the backends. It applies to the
// connections that a namespace opens or forwards.
type Balancers struct {
	// Groups holds the services, divided into immutable groups. Changing a service replaces its group. Comparing the
	// group pointers of two tables therefore quickly finds one changed service among thousands.
	Groups []*BalancerGroup
}

// BalancerGroup holds the VIPs and backends of a subset of the services in a [Balancers] table.
type BalancerGroup struct {
	// Backends maps each VIP to the addresses of its backends. A VIP with an empty list refuses TCP connections. See
	// also [HeldBackends].
	Backends map[netip.Addr][]netip.Addr
}

// Except returns the VIPs of b that are missing from o or have different backends in o. It maps each of them to its
// backends in b.
func (b Balancers) Except(o Balancers) map[netip.Addr][]netip.Addr {
	out := backendsOutside(b.Groups, o.Groups)
	for vip, backends := range backendsOutside(o.Groups, b.Groups) {
		if slices.Equal(out[vip], backends) {
			delete(out, vip)
		}
	}
	return out
}

// CountsExcept returns the backend counts of b's VIPs, apart from the given ones.
func (b Balancers) CountsExcept(vips map[netip.Addr][]netip.Addr) map[int]bool {
	out := make(map[int]bool)
	for _, g := range b.Groups {
		for vip, backends := range g.Backends {
			if _, isExcepted := vips[vip]; !isExcepted {
				out[len(backends)] = true
			}
		}
	}
	return out
}

// backendsOutside returns the backends, by VIP, of those groups that are not also in the "others" list. Groups are
// compared by pointer.
func backendsOutside(groups, others []*BalancerGroup) map[netip.Addr][]netip.Addr {
	known := make(map[*BalancerGroup]bool, len(others))
	for _, g := range others {
		known[g] = true
	}
	out := make(map[netip.Addr][]netip.Addr)
	for _, g := range groups {
		if !known[g] {
			maps.Copy(out, g.Backends)
		}
	}
	return out
}

// Redirect is the firewall table that sends a namespace's DNS queries to the ports on which our DNS server listens.
type Redirect struct {
	// Address is the IPv4 loopback address and port that clients send queries to.
	Address  netip.AddrPort
	UDP, TCP uint16
	// Mode says how our DNS server shares Address with a container engine's own DNS server. It is zero if the engine has
	// no server there.
	Mode RedirectMode
	// Stateless allows RedirectAhead to replace the engine's NAT rules for Address by stateless ones, which turns conntrack
	// off in the namespace. The replacement lasts as long as the namespace.
	Stateless bool
}

// RedirectMode says how a Redirect shares its address with a container engine's DNS server.
type RedirectMode int

// Modes of a Redirect.
const (
	// RedirectAhead sends DNS queries to our DNS server whenever that server is listening. At other times, the queries go
	// to the container engine's DNS server.
	RedirectAhead RedirectMode = iota + 1
	// RedirectExclusive sends DNS queries only to our server, and makes the container engine's DNS server unreachable.
	RedirectExclusive
	// RedirectOff leaves all DNS queries to the container engine's DNS server. The mode may not take effect until our
	// server's sockets are closed.
	RedirectOff
)

// RedirectTo returns a Redirect from address to the ports of the given UDP and TCP socket addresses.
func RedirectTo(address netip.AddrPort, udp, tcp fmt.Stringer) Redirect {
	port := func(socket fmt.Stringer) uint16 {
		at, _ := netip.ParseAddrPort(socket.String()) // cannot fail for the address of a socket
		return at.Port()
	}
	return Redirect{Address: address, UDP: port(udp), TCP: port(tcp)}
}

func (Balancers) object()  {}
func (Redirect) object()   {}
func (Mesh) object()       {}
func (Gateway) object()    {}
func (Ingress) object()    {}
func (Encryption) object() {}

func (Balancers) table()  {}
func (Redirect) table()   {}
func (Mesh) table()       {}
func (Gateway) table()    {}
func (Ingress) table()    {}
func (Encryption) table() {}

// String returns a short description of the table, for messages. The text also identifies the table in its namespace.
func (Balancers) String() string { return "the rules for VIPs" }

// String returns a short description of the table, for messages. The text also identifies the table in its namespace.
func (Redirect) String() string { return "the redirect to the DNS server" }

// String returns a short description of the table, for messages. The text also identifies the table in its namespace.
func (Mesh) String() string { return "the rules for the swarm's routing mesh" }

// String returns a short description of the table, for messages. The text also identifies the table in its namespace.
func (Gateway) String() string { return "the gateway for its client" }

// String returns a short description of the table, for messages. The text also identifies the table in its namespace.
func (Ingress) String() string { return "the rules for published services" }

// String returns a short description of the WireGuard configuration, for messages. The text also identifies the
// configuration in its namespace.
func (e Encryption) String() string { return "WireGuard peers of " + e.Link }

type tableKey struct{ namespace, name string }

// changeTables emits an Add change for each Table that differs from the previous state. It must run after the changes
// that create links, because tables refer to links. It always emits a change for a WireGuard configuration (Encryption):
// WireGuard updates its peers by itself, so only package kernel can tell whether they differ.
func (d *differ) changeTables() {
	for _, key := range d.to.tables.keys {
		row, have := d.to.tables.rows[key], d.from.tables.rows[key]
		if _, always := row.object.(Encryption); always || !reflect.DeepEqual(have.object, row.object) {
			change := row.change(Add)
			change.Was = have.object
			d.emit(change)
		}
	}
}
