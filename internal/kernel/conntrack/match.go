package conntrack

import (
	"cmp"
	"net/netip"
	"slices"
	"sort"
)

// tuple is one direction of a connection. The ports are 0 if the protocol has none.
type tuple struct {
	source, destination netip.AddrPort
	protocol            uint8
}

// entry holds the fields of a conntrack entry that this package uses.
type entry struct {
	// original is the tuple of the connection's first packet.
	// reply is the tuple of the replies. Its source is the connection's destination after DNAT.
	original, reply tuple
	// translated is set if the connection was DNATed.
	translated bool
	// lasting is set if the entry is ASSURED, that is, it has seen more than one request and reply.
	lasting bool
	// state is conntrack's TCP or SCTP state.
	state uint8
	// replied says that a packet was seen in the reply direction.
	replied bool
	mark    uint32
	// timeout is the time until the entry expires, in seconds.
	timeout uint32
	name    name
}

// fromOtherHost reports whether another cluster host may have forwarded this flow to the local host. Such a flow
// normally has one of markMask's bits set in its conntrack mark. A flow that arrived while our rules were missing is
// unmarked. An unmarked flow counts as forwarded if it has a remote source, no NAT and no reply.
func (e *entry) fromOtherHost(markMask uint32, isLocal func(netip.Addr) bool) bool {
	untranslated := e.reply.source == e.original.destination && e.reply.destination == e.original.source
	missedRules := markMask != 0 && untranslated && !e.replied
	return e.mark&markMask != 0 || (missedRules && !isLocal(e.original.source.Addr()))
}

// name holds the raw attributes that identify an entry in a deletion request. They point into the kernel's message.
// zone is nil if the entry is in zone 0, or if its tuples carry the zone.
type name struct{ original, zone, id []byte }

// key is the lookup key of a published port in an index: its protocol, and its host or container address.
type key struct {
	protocol uint8
	address  netip.Addr
}

// index looks up published ports by protocol, address and host port. The cost of a lookup depends only on the number of
// matching publications.
type index map[key][]span

// span is a published port range in a list that is sorted by HostPort.
type span struct {
	Publication
	// reach is the highest host port in this port range or in any earlier range of the sorted list.
	reach uint16
}

// newIndex indexes the published ports by protocol and address. The "by" callback returns the address under which to
// index each port.
func newIndex(publications []Publication, by func(Publication) netip.Addr) index {
	x := make(index)
	for _, p := range publications {
		k := key{p.Protocol, by(p)}
		x[k] = append(x[k], span{p, p.HostPortEnd})
	}
	for _, spans := range x {
		slices.SortFunc(spans, func(a, b span) int { return cmp.Compare(a.HostPort, b.HostPort) })
		for i := 1; i < len(spans); i++ {
			spans[i].reach = max(spans[i].reach, spans[i-1].reach)
		}
	}
	return x
}

// visit calls the callback for every publication that has the key k and includes the host port. It stops when the
// callback returns false.
func (x index) visit(k key, port uint16, each func(*Publication) bool) {
	spans := x[k]
	behind := sort.Search(len(spans), func(i int) bool { return spans[i].HostPort > port })
	for i := behind - 1; i >= 0 && spans[i].reach >= port; i-- {
		if spans[i].HostPortEnd >= port && !each(&spans[i].Publication) {
			return
		}
	}
}

// removedMatcher returns a function that reports whether a connection was DNATed through one of the published ports.
func removedMatcher(publications []Publication) func(*entry) bool {
	x := newIndex(publications, func(p Publication) netip.Addr { return p.Target })
	return func(e *entry) (found bool) {
		if !e.translated {
			return false // no DNAT, so the client addressed the container directly
		}
		destination := e.original.destination
		x.visit(key{e.original.protocol, e.reply.source.Addr()}, destination.Port(), func(p *Publication) bool {
			found = (!p.HostAddr.IsValid() || p.HostAddr == destination.Addr()) && p.leads(destination.Port(), e.reply.source)
			return !found
		})
		return found
	}
}

// addedMatcher returns a function that matches stale conntrack entries for newly published ports. An entry is stale if
// it is addressed to a published port but is not DNATed to that port's container. As in the firewall, a port published
// on a specific host address takes precedence over one published on all addresses.
func addedMatcher(publications []Publication, isLocal func(netip.Addr) bool) func(*entry) bool {
	byHostAddress := newIndex(publications, func(p Publication) netip.Addr { return p.HostAddr })

	return func(e *entry) bool {
		destination := e.original.destination
		var markMask uint32 // the mark masks of the publications that checkPortsAt has visited

		// checkPortsAt reports whether the entry's destination port is published on a host address, and whether the
		// entry leads where one of these publications does: to its container, or to the host that it forwards to.
		checkPortsAt := func(address netip.Addr) (published, leadsToTarget bool) {
			byHostAddress.visit(key{e.original.protocol, address}, destination.Port(), func(p *Publication) bool {
				isForwarded := p.ForwardMark != 0 && e.mark&p.MarkMask == p.ForwardMark
				published = true
				leadsToTarget = isForwarded || p.leads(destination.Port(), e.reply.source)
				markMask |= p.MarkMask
				return !leadsToTarget // keep looking
			})
			return published, leadsToTarget
		}

		if published, leadsToTarget := checkPortsAt(destination.Addr()); published {
			return !leadsToTarget
		}

		// A port that is published on all addresses applies only to entries that are addressed to this host, or that
		// another host has forwarded.
		allAddresses := netip.Addr{}
		published, leadsToTarget := checkPortsAt(allAddresses)
		misdirected := published && !leadsToTarget
		return misdirected && isLocal != nil && (isLocal(destination.Addr()) || e.fromOtherHost(markMask, isLocal))
	}
}

// releasedMatcher returns a function that reports whether a connection is from or to one
// of the addresses.
func releasedMatcher(addresses []netip.Addr) func(*entry) bool {
	released := make(map[netip.Addr]bool, len(addresses))
	for _, a := range addresses {
		released[a] = true
	}
	return func(e *entry) bool {
		return released[e.original.source.Addr()] || released[e.reply.source.Addr()]
	}
}

// families holds one list for IPv4 and one for IPv6, in that order.
type families[T any] [2][]T

// byFamily validates items and groups them by address family. The "normal" callback returns an item's canonical form,
// and an address that gives its family.
func byFamily[T any](things []T, normal func(T) (T, netip.Addr, error)) (out families[T], err error) {
	for _, thing := range things {
		thing, address, err := normal(thing)
		if err != nil {
			return out, err
		}
		kind := 0
		if address.Is6() {
			kind = 1
		}
		out[kind] = append(out[kind], thing)
	}
	return out, nil
}
