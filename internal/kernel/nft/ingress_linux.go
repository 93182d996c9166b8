package nft

import (
	"encoding/binary"
	"errors"
	"fmt"
	mathbits "math/bits"
	"reflect"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// Ingress manages the nftables tables for published service ports, as described by a netstate.Ingress. It is not safe
// for concurrent use.
type Ingress struct {
	// Table is the table's name, in families ip and ip6.
	Table string
	// Filter is the table name (Options.Table) of the host's [Filter]. The name determines the nflog group to which the
	// ingress tables log the packets that they drop.
	Filter string
	// made caches the tables that this process has written, by IP family.
	made [2]madeIngress
	// layouts caches the last layout of each IP family.
	layouts [2]ingressLayout
	// noZones is set for a kernel without CONFIG_NF_CONNTRACK_ZONES.
	noZones bool
}

// madeIngress records what was written to one table: its layout hash (see [layout.mark]), and its elements by set name.
type madeIngress struct {
	mark     string
	elements setElements
}

// Sets and maps of an ingress table.
const (
	setFrom      = "from"      // maps a host's MAC address to the chain that marks connections from it
	setFromAs    = "fromas"    // maps a host's MAC address to its packets' temporary source address
	setFromKeys  = "fromkeys"  // the keys of setFromAs, because Linux 6.1 cannot test whether a map has a key
	setTo        = "to"        // maps connection mark and direction to the temporary destination
	setServices  = "services"  // ports published on all addresses
	setAddresses = "addresses" // ports published on one address, with that address
	setHostOnly  = "hostonly"  // ports published on the loopback
	setPorts     = "ports"     // all published ports, including those that only other hosts publish
	setFront     = "front"     // maps a port and load-balancing slot to the chain that marks the backend's host
	setBack      = "back"      // maps a port and load-balancing slot to a backend on this host
)

// Apply updates the tables in the calling thread's namespace, or removes them if want is nil. If check is true, it also
// looks for rules that other programs have removed. The boolean result reports whether a table was new to this
// process, or had other rules.
//
// The returned closeSocket function may take 10 ms, so callers run it in the background. It is nil if there is an
// error.
func (i *Ingress) Apply(want *netstate.Ingress, check bool) (made bool, closeSocket func() error, err error) {
	made, closeSocket, err = i.applyFamilies(want, check)
	if errors.Is(err, cnm.Unsupported) && !i.noZones {
		i.noZones = true
		made, closeSocket, err = i.applyFamilies(want, check)
		i.noZones = err == nil
	}
	return made, closeSocket, err
}

// HasIngress reports whether the named nftables table for published service ports exists in the calling thread's
// network namespace.
func HasIngress(table string) (bool, error) {
	there, err := query("look for ports of services", func(s socket) (bool, error) { return s.hasChain(families()[0].tableNamed(table), chainBack) })
	return there, ignoreAbsent(err)
}

// tableNamed returns a table of family ip or ip6.
func (f family) tableNamed(name string) *nftables.Table {
	return &nftables.Table{Name: name, Family: nftables.TableFamily(f.protocol)}
}

// Holds reports whether the kernel has ingress tables with rules, of any layout. If deep is true, their rules and elements
// must be the wanted ones.
func (i *Ingress) Holds(want *netstate.Ingress, deep bool) (bool, error) {
	return query("read the ports of services", func(s socket) (bool, error) {
		for _, f := range families() {
			if deep {
				l := i.layout(f, want)
				if same, err := l.holds(s, l.elements(want), true); !same {
					return false, err
				}
			} else if rules, err := s.listRules(f.tableNamed(i.Table), chainBack); len(rules) == 0 {
				return false, err
			}
		}
		return true, nil
	})
}

// Forget drops the cached state, so that the next Apply reads the rules and elements from the kernel.
func (i *Ingress) Forget() { i.made = [2]madeIngress{} }

// layout returns one family's layout for a table. Building and hashing it costs more than changing a backend, so it is
// reused while its variant stays the same.
func (i *Ingress) layout(f family, want *netstate.Ingress) ingressLayout {
	is6 := f.suffix == ipv6
	v := ingressVariant{
		table: i.Table, filter: i.Filter, links: want.Links, mask: want.Mask, mtu: want.MTU, backendMTU: want.BackendMTU, lastHost: lastHost(want.Hosts),
		slottings: slottings(want.Ports), zones: !i.noZones, unused: want.IPv4Only && is6, alone: len(want.Hosts) == 0,
		floating: slices.ContainsFunc(want.Ports, func(p netstate.IngressPort) bool { return p.Floating.IsValid() && p.Floating.Is6() == is6 }),
		filtered: slices.ContainsFunc(want.Filters, func(filter netstate.Intent) bool { return filter.Is6() == is6 }),
	}
	for _, h := range want.Hairpins {
		if h.Subnet.Addr().Is6() == is6 {
			v.hairpins = append(v.hairpins, h)
		}
	}
	l := &i.layouts[0]
	if is6 {
		l = &i.layouts[1]
	}
	if !reflect.DeepEqual(l.variant, v) {
		*l = newIngressLayout(f, v)
	}
	return *l
}

func (i *Ingress) applyFamilies(want *netstate.Ingress, check bool) (made bool, closeSocket func() error, err error) {
	closeSocket, err = update("ports of services", func(s socket) (err error) {
		for n, f := range families() {
			fresh, familyErr := i.apply(s, f, &i.made[n], want, check)
			made, err = made || fresh, errors.Join(err, familyErr)
		}
		return err
	})
	if err != nil {
		i.Forget()
	}
	return made && err == nil, closeSocket, err
}

func (i *Ingress) apply(s socket, f family, state *madeIngress, want *netstate.Ingress, check bool) (made bool, err error) {
	if want == nil {
		*state = madeIngress{}
		return false, layout{table: f.tableNamed(i.Table)}.remove(s)
	}
	l, before := i.layout(f, want), *state
	*state = madeIngress{mark: l.layout.mark(), elements: l.elements(want)}
	there, err := s.hasChain(l.table, state.mark)
	if there && check {
		there, err = l.holds(s, nil, false)
	}
	if err != nil {
		return false, err
	}
	if there && before.mark == state.mark {
		return false, l.change(s, before.elements, state.elements)
	}
	return true, l.sync(s, nil, state.elements)
}

// markFields encodes where a service connection is forwarded from or to, as a number in the masked bits of its
// conntrack mark. 0 means that the connection is not for a published port, and 1 that its backend is local. 2n means
// that it came from the cluster host with number n, and 2n+1 that it goes to that host.
type markFields struct{ mask uint32 }

const hereUnits = 1

func fromUnits(host int) uint32 { return 2 * uint32(host) }
func toUnits(host int) uint32   { return 2*uint32(host) + 1 }

func (m markFields) value(units uint32) uint32 { return units << mathbits.TrailingZeros32(m.mask) }

// ForwardMark returns the masked conntrack mark of a connection that is forwarded to the cluster host with a number.
func ForwardMark(host int, mask uint32) uint32 { return markFields{mask}.value(toUnits(host)) }

// HandedTo decodes a connection's conntrack mark. It returns the number of the cluster host to which the connection is
// forwarded, or zero if the connection is not forwarded to another host.
func HandedTo(mark, mask uint32) int {
	if units := mark & mask >> mathbits.TrailingZeros32(mask); units%2 == 1 {
		return int(units / 2)
	}
	return 0
}

func native(value uint32) []byte { return binary.NativeEndian.AppendUint32(nil, value) }

// chainFrom and chainTo name the chains that mark a connection as coming from or going to a host.
func chainFrom(host int) string { return fmt.Sprint("from-", host) }
func chainTo(host int) string   { return fmt.Sprint("to-", host) }

// Directions of a connection (include/uapi/linux/netfilter/nf_conntrack_tuple_common.h).
const original, reply = 0, 1

func (l ingressLayout) elements(want *netstate.Ingress) setElements {
	out := make(setElements)
	for _, shape := range l.shapes {
		out[shape.name] = make(elements)
	}
	for _, h := range want.Hosts {
		address := h.IPv4.AsSlice()
		if l.suffix == ipv6 {
			address = h.IPv6.AsSlice()
		}
		out[setFrom].lead(expr.VerdictJump, chainFrom(h.Number), h.MAC[:])
		out[setFromAs].put(address, h.MAC[:])
		out[setFromKeys].put(nil, h.MAC[:])
		out[setTo].put(address, native(l.mark.value(toUnits(h.Number))), []byte{original})
		out[setTo].put(address, native(l.mark.value(fromUnits(h.Number))), []byte{reply})
	}
	for _, i := range want.Filters {
		for _, e := range clientElements(i) {
			if out[e.set] != nil { // skip elements of the other IP family, whose sets are not in this table
				out[e.set][string(join(e.item.Key, e.item.KeyEnd))] = e.item
			}
		}
	}
	for _, p := range want.MayStay {
		if p.IPv6 == (l.suffix == ipv6) {
			out[setMayStay].put(nil, port(p.Port))
		}
	}
	tags := make(map[uint16]bool)
	for _, p := range want.Ports {
		protocol, slots := []byte{byte(p.Protocol)}, p.IPv4
		if l.suffix == ipv6 {
			slots = p.IPv6
		}
		if p.Floating.IsValid() {
			l.addFloatingPort(out, p, slots, tags)
			continue
		}
		if p.PortEnd != 0 {
			l.addRange(out, p, slots)
			continue
		}
		out[setPorts].put(nil, protocol, port(p.Port))
		if !p.Closed {
			l.open(out, p)
		}
		for number, slot := range slots {
			key := [][]byte{protocol, port(p.Port), slotKey(p, slots, number)}
			if slot.Host != 0 {
				out[setFront].lead(expr.VerdictGoto, chainTo(slot.Host), key...)
			}
			if slot.Target.IsValid() {
				out[setBack].put(join(slot.Target.Addr().AsSlice(), port(slot.Target.Port())), key...)
			}
		}
	}
	return out
}

// open adds the elements that make a port accept new connections.
func (l ingressLayout) open(sets setElements, p netstate.IngressPort) {
	if len(p.Addresses) == 0 {
		sets[setServices].put(nil, number(p.Protocol), port(p.Port))
	}
	for _, address := range p.Addresses {
		switch {
		case address.Is6() != (l.suffix == ipv6):
		case address.IsUnspecified():
			sets[setServices].put(nil, number(p.Protocol), port(p.Port))
		case address.IsLoopback():
			sets[setHostOnly].put(nil, number(p.Protocol), port(p.Port))
		default:
			sets[setAddresses].put(nil, number(p.Protocol), address.AsSlice(), port(p.Port))
		}
	}
}
