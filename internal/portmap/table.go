package portmap

import (
	"fmt"
	"net/netip"
	"os"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// claim is a reservation of one port, or a range, on one host address.
type claim struct {
	holder   Holder
	protocol netstate.Protocol
	address  netip.Addr
	ports    netstate.PortRange
	proxied  bool

	// users is the number of Reservations that share the claim. Mapper.mu guards it.
	users int
	// sockets holds one bound socket for each port, in order. It is empty if the range is too long to bind every port
	// (see widest), or if the kernel has no sockets for the protocol.
	sockets []*os.File
}

// wide reports whether the port range is too long to bind a socket to each port. It is false for a proxied range, which
// always needs sockets.
func (c *claim) wide() bool { return !c.proxied && c.count() > widest }

func (c *claim) count() int { return int(c.ports.Last) - int(c.ports.First) + 1 }

func (c *claim) subject() string {
	text := fmt.Sprintf("%s port %s", c.protocol, netip.AddrPortFrom(c.address, c.ports.First))
	if c.count() > 1 {
		text += fmt.Sprintf("-%d", c.ports.Last)
	}
	return text
}

// same reports whether two port reservations have the same holder, protocol, address, ports and proxy setting.
func (c *claim) same(o *claim) bool {
	return c.holder.ID == o.holder.ID && c.protocol == o.protocol && c.address == o.address && c.ports == o.ports && c.proxied == o.proxied
}

// allocated returns the error for a port that is already in use by the named container. Docker's clients match on the
// words "port is already allocated".
func (c *claim) allocated(to string) error {
	return cnm.E("reserve "+c.subject(), cnm.Exists, fmt.Errorf("port is already allocated, in use by %s", to))
}

// table indexes the host port reservations by protocol and port.
type table struct {
	narrow map[slot][]*claim
	wide   []*claim
}

type slot struct {
	protocol netstate.Protocol
	port     uint16
}

func newTable() table { return table{narrow: make(map[slot][]*claim)} }

// take adds a port reservation to the table. If the same container already has an identical one, take returns the
// existing reservation, and the "shared" result is true. Any other overlap is an error.
func (t *table) take(wanted claim) (taken *claim, shared bool, err error) {
	if other := t.meeting(&wanted); other != nil {
		if other.same(&wanted) {
			other.users++
			return other, true, nil
		}
		return nil, false, wanted.allocated(other.holder.Name)
	}
	wanted.users = 1
	taken = &wanted
	if taken.wide() {
		t.wide = append(t.wide, taken)
		return taken, false, nil
	}
	t.each(taken, func(s slot) { t.narrow[s] = append(t.narrow[s], taken) })
	return taken, false, nil
}

// meeting returns a reservation in the table that overlaps c in both ports and address, or nil if there is none. If the
// table has a reservation identical to c, meeting always returns that one, because reservations never overlap each
// other.
func (t *table) meeting(c *claim) *claim {
	meets := func(other *claim) bool {
		return other.protocol == c.protocol && other.ports.First <= c.ports.Last && c.ports.First <= other.ports.Last &&
			overlap(c.address, other.address)
	}
	if i := slices.IndexFunc(t.wide, meets); i >= 0 {
		return t.wide[i]
	}
	for port := int(c.ports.First); port <= int(c.ports.Last); port++ {
		others := t.narrow[slot{c.protocol, uint16(port)}]
		if i := slices.IndexFunc(others, meets); i >= 0 {
			return others[i]
		}
	}
	return nil
}

// drop decrements a port reservation's reference count. At zero, it removes the reservation from the table and returns
// its sockets for the caller to close.
func (t *table) drop(c *claim) []*os.File {
	if c.users--; c.users > 0 {
		return nil
	}
	isC := func(other *claim) bool { return other == c }
	t.wide = slices.DeleteFunc(t.wide, isC)
	t.each(c, func(s slot) {
		if rest := slices.DeleteFunc(t.narrow[s], isC); len(rest) > 0 {
			t.narrow[s] = rest
		} else {
			delete(t.narrow, s)
		}
	})
	return c.sockets
}

func (t *table) each(c *claim, visit func(slot)) {
	for port := int(c.ports.First); port <= int(c.ports.Last); port++ {
		visit(slot{c.protocol, uint16(port)})
	}
}

// overlap reports whether two sockets on the same port would conflict if they were bound to the addresses a and b.
// Different IP families never conflict, because our IPv6 sockets are IPv6-only.
func overlap(a, b netip.Addr) bool {
	return a.Is4() == b.Is4() && (a == b || a.IsUnspecified() || b.IsUnspecified())
}
