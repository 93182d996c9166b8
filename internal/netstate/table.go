package netstate

import (
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
)

// Table is a rule set or configuration of a namespace that is written and compared as a whole: [Balancers], [Redirect],
// [Mesh], [Gateway], [Ingress], [Floating] or [Encryption]. Its String method returns a name that identifies it within
// the namespace. Diff never removes a table: it disappears with its namespace or link, or is overwritten with an empty
// one.
type Table interface {
	Object
	table()
}

// Balancers is the table that load-balances a namespace's own and forwarded connections from VIPs to backends.
type Balancers struct {
	// Groups holds the services, divided into groups. A group is never modified, so comparing pointers quickly finds
	// the one changed service among thousands.
	Groups []*BalancerGroup
}

// BalancerGroup holds the VIPs and backends of a subset of the services in a [Balancers] table.
type BalancerGroup struct {
	// Slots maps each VIP to the backend address of each of its slots. The number of slots is one of ServiceSlots.
	Slots map[netip.Addr][]netip.Addr
}

// Except returns the VIPs of b that are missing from o or have different backends in o. It maps each of them to its
// backends in b.
func (b Balancers) Except(o Balancers) map[netip.Addr][]netip.Addr {
	out := slotsOutside(b.Groups, o.Groups)
	for vip, slots := range slotsOutside(o.Groups, b.Groups) {
		if slices.Equal(out[vip], slots) {
			delete(out, vip)
		}
	}
	return out
}

// slotsOutside returns the backends, by VIP, of those groups that are not also in the "others" list. Groups are
// compared by pointer.
func slotsOutside(groups, others []*BalancerGroup) map[netip.Addr][]netip.Addr {
	known := make(map[*BalancerGroup]bool, len(others))
	for _, g := range others {
		known[g] = true
	}
	out := make(map[netip.Addr][]netip.Addr)
	for _, g := range groups {
		if !known[g] {
			maps.Copy(out, g.Slots)
		}
	}
	return out
}

// Redirect is the firewall table that sends a namespace's DNS queries to the ports on which our DNS server listens.
type Redirect struct {
	// Address is the IPv4 loopback address and port that clients send queries to.
	Address  netip.AddrPort
	UDP, TCP uint16
	// Mode is zero unless a container engine has its own DNS server at Address.
	Mode RedirectMode
}

// RedirectMode says how a Redirect shares its address with a container engine's DNS server.
type RedirectMode int

// Modes of a Redirect.
const (
	// RedirectAhead sends DNS queries to our server while its sockets are open. At other times, the queries go to the
	// container engine's DNS server.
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
		at, _ := netip.ParseAddrPort(socket.String()) // a socket's address is valid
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

// String returns the table's name, which identifies it in its namespace.
func (Balancers) String() string { return "the rules for VIPs" }

// String returns the table's name, which identifies it in its namespace.
func (Redirect) String() string { return "the redirect to the DNS server" }

// String returns the table's name, which identifies it in its namespace.
func (Mesh) String() string { return "the rules for the swarm's routing mesh" }

// String returns the table's name, which identifies it in its namespace.
func (Gateway) String() string { return "the gateway for its client" }

// String returns the table's name, which identifies it in its namespace.
func (Ingress) String() string { return "the rules for published services" }

// String returns the table's name, which identifies it in its namespace.
func (e Encryption) String() string { return "WireGuard peers of " + e.Link }

type tableKey struct{ namespace, name string }

// changeTables emits an Add change for each Table that differs from the previous state. It runs after the links that
// the tables refer to exist. A WireGuard configuration (Encryption) is always emitted, because WireGuard updates peers
// by itself and only package kernel can compare them.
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
