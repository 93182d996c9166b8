package resolver

import (
	"bytes"
	"math/rand/v2"
	"net/netip"
	"slices"
)

// NewNames builds a Names from the records, in order, and the services. A reverse query for an unnamed address in one
// of the prefixes gets NXDOMAIN instead of being forwarded. NewNames does not retain its arguments.
func NewNames(records []Record, services []Service, prefixes []netip.Prefix) *Names {
	t := &table{nodes: make(map[string]*node), reverse: make(map[netip.Addr][]string)}
	for _, p := range prefixes {
		if !p.IsValid() {
			continue
		}
		if p.Addr().Is4In6() && p.Bits() >= 96 {
			p = netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-96)
		}
		t.prefixes = append(t.prefixes, p.Masked())
	}
	n := &Names{table: t}
	Update(n, Zone{}, Zone{records, services})
	return n
}

// Zone is a list of records and services.
type Zone struct {
	Records  []Record
	Services []Service
}

// Update changes a Names in place, at a cost that does not depend on its other names. It removes records that were added
// earlier, and adds others, in one step. For reverse lookups, the added ones take precedence over those that stay. Calls for one
// Names must not be concurrent.
func Update(n *Names, remove, add Zone) {
	e := edit{table: n.table, nodes: make(map[string]*node), kept: make(map[netip.Addr][]string), added: make(map[netip.Addr][]string)}
	for _, r := range remove.Records {
		e.record(r, -1)
	}
	for _, s := range remove.Services {
		e.service(s, -1)
	}
	for _, r := range add.Records {
		e.record(r, 1)
	}
	for _, s := range add.Services {
		e.service(s, 1)
	}
	t := n.table
	t.mu.Lock()
	defer t.mu.Unlock()
	for key, at := range e.nodes {
		t.nodes[key] = at
		if at.records <= 0 {
			delete(t.nodes, key)
		}
	}
	for addr, kept := range e.kept {
		if t.reverse[addr] = append(e.added[addr], kept...); len(t.reverse[addr]) == 0 {
			delete(t.reverse, addr)
		}
	}
}

// edit holds copies of the entries that an update changes. It reads the table without its lock, because it is the only writer.
type edit struct {
	table *table
	nodes map[string]*node
	// kept has the PTR names that stay for each affected address, and added the new ones.
	kept, added map[netip.Addr][]string
	buffer      [maxName]byte
}

// record adds a record if delta is 1, and removes it if delta is -1.
func (e *edit) record(r Record, delta int) {
	wire, ok := appendName(e.buffer[:0], r.Name)
	if !ok {
		return
	}
	at := e.node(wire)
	at.records += delta
	if r.Ordered {
		at.v4.ordered, at.v6.ordered = true, true
	}
	for _, addr := range r.Addrs {
		addr = addr.Unmap().WithZone("")
		of := &at.v4
		if addr.Is6() {
			of = &at.v6
		}
		switch {
		case !addr.IsValid():
			continue
		case delta > 0:
			of.add(addr)
		default:
			of.remove(addr)
		}
		if r.Reverse {
			e.pointer(addr, string(wire), delta)
		}
	}
}

func (e *edit) pointer(addr netip.Addr, name string, delta int) {
	if _, copied := e.kept[addr]; !copied {
		e.kept[addr] = slices.Clone(e.table.reverse[addr])
	}
	if delta > 0 {
		e.added[addr] = append(e.added[addr], name)
	} else {
		e.kept[addr] = deleteFirst(e.kept[addr], func(other string) bool { return other == name })
	}
}

func (e *edit) service(s Service, delta int) {
	owner, ok := appendName(e.buffer[:0], "_"+s.Port+"._"+s.Proto+"."+s.Name)
	if !ok {
		return
	}
	at := e.node(owner)
	at.records += delta
	for _, name := range s.Targets {
		switch wire, ok := appendName(nil, name); {
		case !ok:
		case delta > 0:
			at.services = append(at.services, target{port: s.Number, name: wire, key: string(lower(slices.Clone(wire)))})
		default:
			at.services = deleteFirst(at.services, func(t target) bool { return t.port == s.Number && bytes.Equal(t.name, wire) })
		}
	}
}

func deleteFirst[T any](list []T, match func(T) bool) []T {
	if i := slices.IndexFunc(list, match); i >= 0 {
		return slices.Delete(list, i, i+1)
	}
	return list
}

// node returns the copy of a name's node, and creates it if needed.
func (e *edit) node(wire []byte) *node {
	var buffer [maxName]byte
	key := lower(append(buffer[:0], wire...))
	at := e.nodes[string(key)]
	if at != nil {
		return at
	}
	at = &node{}
	if was := e.table.nodes[string(key)]; was != nil {
		at.records, at.services = was.records, slices.Clone(was.services)
		at.v4.copyFrom(&was.v4)
		at.v6.copyFrom(&was.v6)
	}
	// Start the round-robin at a random address. Otherwise each change would favour the first.
	at.v4.next.Store(rand.Uint32())
	at.v6.next.Store(rand.Uint32())
	e.nodes[string(key)] = at
	return at
}

func (a *addresses) copyFrom(o *addresses) {
	a.packed, a.count, a.repeated = slices.Clone(o.packed), o.count, slices.Clone(o.repeated)
}

// offset returns where an address starts in a.packed, or -1.
func (a *addresses) offset(raw []byte) int {
	for at := 0; at < len(a.packed); at += len(raw) {
		if bytes.Equal(a.packed[at:at+len(raw)], raw) {
			return at
		}
	}
	return -1
}

func (a *addresses) add(addr netip.Addr) {
	if raw := addr.AsSlice(); a.offset(raw) >= 0 {
		a.repeated = append(a.repeated, addr)
	} else {
		a.packed, a.count = append(a.packed, raw...), a.count+1
	}
}

func (a *addresses) remove(addr netip.Addr) {
	raw := addr.AsSlice()
	if i := slices.Index(a.repeated, addr); i >= 0 {
		a.repeated = slices.Delete(a.repeated, i, i+1)
	} else if at := a.offset(raw); at >= 0 {
		a.packed, a.count = slices.Delete(a.packed, at, at+len(raw)), a.count-1
	}
}
