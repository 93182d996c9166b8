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

	// users counts the reservations that share the claim; the table guards it.
	users int
	// sockets hold the ports, in order. There are none for a wide range, and for a
	// protocol that the kernel has no sockets for.
	sockets []*os.File
}

// wide reports whether the claim is too long to be held by sockets. A proxied claim always needs them.
func (c *claim) wide() bool { return !c.proxied && c.count() > widest }

func (c *claim) count() int { return int(c.ports.Last) - int(c.ports.First) + 1 }

func (c *claim) subject() string {
	text := fmt.Sprintf("%s port %s", c.protocol, netip.AddrPortFrom(c.address, c.ports.First))
	if c.count() > 1 {
		text += fmt.Sprintf("-%d", c.ports.Last)
	}
	return text
}

// same reports whether a holder asks for a claim that it has already.
func (c *claim) same(o *claim) bool {
	return c.holder.ID == o.holder.ID && c.protocol == o.protocol && c.address == o.address && c.ports == o.ports && c.proxied == o.proxied
}

// allocated returns the error that names a port's owner. Docker's clients match on its first words.
func (c *claim) allocated(to string) error {
	return cnm.E("reserve "+c.subject(), cnm.Exists, fmt.Errorf("port is already allocated, in use by %s", to))
}

// table indexes claims by port.
type table struct {
	narrow map[slot][]*claim
	wide   []*claim
}

type slot struct {
	protocol netstate.Protocol
	port     uint16
}

func newTable() table { return table{narrow: make(map[slot][]*claim)} }

// take adds a claim, or shares an identical one of the same holder.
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

// meeting returns a claim that conflicts with c, or nil. If one is identical to c, no other can conflict.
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

// drop releases one user of a claim. For the last one, it removes the claim and returns its sockets.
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

// overlap reports whether sockets on the two addresses conflict. IPv6 sockets are IPv6-only.
func overlap(a, b netip.Addr) bool {
	return a.Is4() == b.Is4() && (a == b || a.IsUnspecified() || b.IsUnspecified())
}
