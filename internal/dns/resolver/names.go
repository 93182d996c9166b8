package resolver

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
)

// Record maps a name to addresses.
type Record struct {
	// Name is the DNS name, such as "web" or "web.frontend", with or without a final dot. It has no escapes, and is
	// case-insensitive (RFC 4343). A name is ignored if it has an empty label, a label over 63 bytes, or more than 255
	// bytes in all (RFC 1035, section 2.3.4).
	Name string
	// Addrs are the name's addresses, of both families. Several records for one name are merged in order, without
	// duplicates. If there are none, the name exists without addresses. Zones are dropped, since DNS cannot carry them.
	Addrs []netip.Addr
	// Reverse, if true, makes PTR queries for the addresses in Addrs return Name. If several records with Reverse set
	// share an address, the first record wins.
	Reverse bool
	// Ordered, if true, turns round robin off for the name, so that answers list its addresses in the order given. It is
	// meant for NewNames: a later Update of the name turns round robin on again.
	Ordered bool
}

// Service is a service's port, published as SRV records (RFC 2782) under _Port._Proto.Name. All targets have priority 0
// and weight 1.
type Service struct {
	// Name is the service's name, such as "web".
	Name string
	// Port and Proto name the port and the protocol, such as "http" and "tcp", without an underscore.
	Port, Proto string
	// Number is the port number.
	Number uint16
	// Targets are the DNS names of the service's containers. An SRV answer also includes each target's IP addresses, if
	// the client's View can resolve the target.
	Targets []string
}

// Names holds the DNS names, services and prefixes of one network, or the private ones of one container. It is safe for
// concurrent use. A nil Names is empty.
type Names struct {
	table *table
	// final and delegated are set by [Names.Final].
	final, delegated bool
	// domain is nil unless set by [WithDomain].
	domain *domain
	// network is the network's name in wire format and lower case. It is empty unless set by [OfNetwork].
	network string
}

// table holds the records of a Names and its variants. A change replaces nodes, so readers hold mu only for the lookup.
type table struct {
	prefixes []netip.Prefix

	mu      sync.RWMutex            // guards the maps
	nodes   map[string]*node        // by lower-case name in wire format
	reverse map[netip.Addr][]string // PTR names in wire format, of which the first is served
}

func (t *table) node(key []byte) *node {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.nodes[string(key)]
}

func (t *table) name(addr netip.Addr) []byte {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if names := t.reverse[addr]; len(names) > 0 {
		return []byte(names[0])
	}
	return nil
}

// Final returns a variant of n whose names a [View] never combines with those of other networks: the first network that
// has such a name answers for all record types. If delegated is true, the view treats n's names as unknown, so that
// queries for them are forwarded.
func (n *Names) Final(delegated bool) *Names {
	return &Names{table: n.table, final: true, delegated: delegated, domain: n.domain, network: n.network}
}

// node holds the records of one name.
type node struct {
	v4, v6   addresses
	services []target
	// records counts the records that have the name.
	records int
}

// addresses holds a name's addresses of one family.
type addresses struct {
	packed []byte // the addresses' bytes, concatenated
	count  int
	// repeated has an element for each further record that has one of the addresses.
	repeated []netip.Addr
	// next is the round-robin counter. IPv4 and IPv6 have separate counters: clients query A and AAAA alternately, so
	// with a shared counter and two addresses they would always get the same address first.
	next atomic.Uint32
	// ordered is Record.Ordered.
	ordered bool
}

// target is an SRV record.
type target struct {
	port uint16
	name []byte // in wire format
	key  string // the target's key in Names.nodes
}

// turn returns the round-robin index of the address to list first.
func (a *addresses) turn() int {
	if a.count < 2 || a.ordered {
		return 0
	}
	return int(a.next.Add(1) % uint32(a.count))
}

// appendTo appends all the addresses to out. Each call starts with a different address, in round-robin order.
func (a *addresses) appendTo(out []netip.Addr) []netip.Addr {
	if a.count == 0 {
		return out
	}
	size := len(a.packed) / a.count
	first := a.turn()
	for i := range a.count {
		at := (first + i) % a.count * size
		addr, _ := netip.AddrFromSlice(a.packed[at : at+size])
		out = append(out, addr)
	}
	return out
}

// View holds the names that one container can resolve: its private ones, and those of its networks. A nil View is
// empty.
type View struct {
	layers []*Names
	// isVisible is nil unless [View.Only] has made the view.
	isVisible func(netip.Addr) bool
}

// NewView returns a View that searches a container's private names first, and then each network's names in order. It
// shares the given Names instead of copying them. A nil Names is skipped.
//
// For each name and record type, the first Names that has records wins. For example, if a name has only IPv4 addresses
// in the first network and both families in the second, its IPv4 addresses come from the first and its IPv6 addresses
// from the second.
func NewView(private *Names, networks ...*Names) *View {
	v := &View{layers: make([]*Names, 0, 1+len(networks))}
	for _, n := range append([]*Names{private}, networks...) {
		if n != nil && n.table != nil {
			v.layers = append(v.layers, n)
		}
	}
	return v
}

// each looks up a name, given as key, in every Names of the view in order. It calls fn with the records that it finds,
// until fn returns false. It reports whether the name was found at all.
func (v *View) each(key []byte, fn func(*node) bool) bool {
	known := false
	if v == nil {
		return false
	}
	for _, layer := range v.layers {
		at := v.visiblePart(layer.node(key))
		if at == nil {
			continue
		}
		if layer.delegated || (layer.final && known) {
			break
		}
		known = true
		if !fn(at) || layer.final {
			break
		}
	}
	return known
}

// knows reports whether a name exists, with or without records.
func (v *View) knows(key []byte) bool {
	return v.each(key, func(*node) bool { return false })
}

// addresses returns a name's addresses of one family, or nil, and whether the name exists.
func (v *View) addresses(key []byte, six bool) (found *addresses, known bool) {
	known = v.each(key, func(at *node) bool {
		of := &at.v4
		if six {
			of = &at.v6
		}
		if of.count > 0 {
			found = of
		}
		return found == nil
	})
	return found, known
}

// services returns the SRV records of a name.
func (v *View) services(key []byte) (found []target) {
	v.each(key, func(at *node) bool {
		found = at.services
		return len(found) == 0
	})
	return found
}

// name returns an address's PTR name in wire format, or nil if it has none. The second result reports whether the
// address has a name or lies in one of the view's networks.
func (v *View) name(addr netip.Addr) (name []byte, inside bool) {
	if v == nil {
		return nil, false
	}
	for _, layer := range v.layers {
		if name := layer.table.name(addr); name != nil && (v.isVisible == nil || v.isVisible(addr)) {
			return layer.domain.show(name), true
		}
	}
	for _, layer := range v.layers {
		for _, p := range layer.table.prefixes {
			if p.Contains(addr) {
				return nil, true
			}
		}
	}
	return nil, false
}

// Lookup returns a name's addresses, and whether the name exists. The name may end with a dot. IPv4 addresses come
// first. Within each IP family, the order rotates round-robin between calls. Looking up an unknown name allocates no
// memory.
func (v *View) Lookup(name string) (addrs []netip.Addr, known bool) {
	var buffer [maxName]byte
	key, ok := appendName(buffer[:0], name)
	if !ok {
		return nil, false
	}
	key = lower(key)
	for _, six := range []bool{false, true} {
		found, has := v.addresses(key, six)
		known = known || has
		if found != nil {
			addrs = found.appendTo(addrs)
		}
	}
	return addrs, known
}

// Delegates reports whether the view leaves queries for a name to the upstream server; see [Names.Final].
func Delegates(v *View, name string) bool {
	var buffer [maxName]byte
	key, ok := appendName(buffer[:0], name)
	return ok && v != nil && slices.ContainsFunc(v.layers, func(n *Names) bool { return n.delegated && n.table.node(lower(key)) != nil })
}

// LookupAddr returns an address's name without a final dot, or "" if it has none. The second result is true if the
// address has a name or lies in one of the view's networks. A reverse query for such an address must not be forwarded.
func (v *View) LookupAddr(addr netip.Addr) (name string, inside bool) {
	wire, inside := v.name(addr.Unmap().WithZone(""))
	return nameText(wire), inside
}

// Target is the container and port that an SRV record points to.
type Target struct {
	// Name is the container's DNS name, without a final dot.
	Name string
	Port uint16
}

// LookupService returns the targets of a name such as _http._tcp.web.
func (v *View) LookupService(name string) []Target {
	var buffer [maxName]byte
	key, ok := appendName(buffer[:0], name)
	if !ok {
		return nil
	}
	var out []Target
	for _, t := range v.services(lower(key)) {
		out = append(out, Target{Name: nameText(t.name), Port: t.port})
	}
	return out
}

// reverseAddr parses a lower-case name below in-addr.arpa (RFC 1035, section 3.5) or ip6.arpa (RFC 3596, section 2.5).
// It reports false for partial addresses and non-canonical spellings.
func reverseAddr(name []byte) (netip.Addr, bool) {
	const tail4, tail6 = "\x07in-addr\x04arpa\x00", "\x03ip6\x04arpa\x00"
	switch {
	case len(name) == 64+len(tail6) && string(name[64:]) == tail6:
		var raw [16]byte
		for i := range raw {
			low, high := nibble(name[2*2*i:]), nibble(name[2*(2*i+1):])
			if low > 15 || high > 15 {
				return netip.Addr{}, false
			}
			raw[15-i] = high<<4 | low
		}
		return netip.AddrFrom16(raw), true
	case len(name) > len(tail4) && string(name[len(name)-len(tail4):]) == tail4:
		rest := name[:len(name)-len(tail4)]
		var raw [4]byte
		for i := range raw {
			value, size := decimal(rest)
			if size == 0 {
				return netip.Addr{}, false
			}
			raw[3-i] = value
			rest = rest[size:]
		}
		return netip.AddrFrom4(raw), len(rest) == 0
	}
	return netip.Addr{}, false
}

// nibble parses a label of one hexadecimal digit. It returns 16 for any other label.
func nibble(label []byte) byte {
	switch digit := label[1]; {
	case label[0] != 1:
	case digit >= '0' && digit <= '9':
		return digit - '0'
	case digit >= 'a' && digit <= 'f':
		return digit - 'a' + 10
	}
	return 16
}

// decimal parses the first DNS label as a decimal number from 0 to 255. It returns the number and how many bytes it
// read. The byte count is 0 if the label is not such a number.
func decimal(labels []byte) (value byte, size int) {
	if len(labels) == 0 {
		return 0, 0
	}
	size = int(labels[0])
	validLength := size >= 1 && size <= 3 && size < len(labels)
	if !validLength || (size > 1 && labels[1] == '0') {
		return 0, 0
	}
	sum := 0
	for _, digit := range labels[1 : 1+size] {
		if digit < '0' || digit > '9' {
			return 0, 0
		}
		sum = 10*sum + int(digit-'0')
	}
	if sum > 255 {
		return 0, 0
	}
	return byte(sum), 1 + size
}

// appendTo appends the data of the SRV record.
func (t target) appendTo(out []byte) []byte {
	const priority, weight = 0, 1
	out = binary.BigEndian.AppendUint16(out, priority)
	out = binary.BigEndian.AppendUint16(out, weight)
	out = binary.BigEndian.AppendUint16(out, t.port)
	return append(out, t.name...)
}
