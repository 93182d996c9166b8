package conntrack

import (
	"encoding/binary"
	"net/netip"

	"github.com/docker/libnetwork/internal/netstate"
)

// filter selects conntrack entries of one address family. Zero fields match anything, and ports need a protocol.
//
// A filter never holds IPv6 addresses, because the kernel inverts their comparison: it skips equal addresses and
// matches unequal ones (ctnetlink_filter_match_tuple in net/netfilter/nf_conntrack_netlink.c, as of Linux 6.18).
type filter struct {
	ipv6            bool
	original, reply tuple
	translated      bool
}

// Flags that tell the kernel which fields of a filter's tuple to compare (net/netfilter/nf_internals.h).
const (
	flagSource          = 1 << 0
	flagDestination     = 1 << 1
	flagProtocol        = 1 << 3
	flagSourcePort      = 1 << 4
	flagDestinationPort = 1 << 5
)

// translation returns a filter for connections that were DNATed from p's host port to its container. For a port range,
// the filter omits the ports.
func translation(p Publication) filter {
	f := filter{ipv6: p.Target.Is6(), translated: true}
	f.original.protocol, f.reply.protocol = p.Protocol, p.Protocol
	if f.ipv6 {
		p.HostAddr, p.Target = netip.Addr{}, netip.Addr{}
	}
	if p.ports() > 1 {
		p.HostPort, p.TargetPort = 0, 0
	}
	f.original.destination = netip.AddrPortFrom(p.HostAddr, p.HostPort)
	f.reply.source = netip.AddrPortFrom(p.Target, p.TargetPort)
	return f
}

// arrival returns a filter for connections to the published port, whatever their target.
func arrival(p Publication) filter {
	f := translation(p)
	return filter{ipv6: f.ipv6, original: f.original}
}

// common returns the narrowest single filter that covers all the published ports, which must be of one IP family. The
// "like" callback returns the filter for one port.
func common(publications []Publication, like func(Publication) filter) filter {
	out := like(publications[0])
	for _, p := range publications[1:] {
		f := like(p)
		out.original, out.reply = out.original.common(f.original), out.reply.common(f.reply)
	}
	return out
}

func (t tuple) common(u tuple) tuple {
	if t.protocol != u.protocol {
		t.protocol, u = 0, tuple{
			source:      netip.AddrPortFrom(u.source.Addr(), 0),
			destination: netip.AddrPortFrom(u.destination.Addr(), 0),
		}
	}
	return tuple{commonEnd(t.source, u.source), commonEnd(t.destination, u.destination), t.protocol}
}

func commonEnd(a, b netip.AddrPort) netip.AddrPort {
	address, port := a.Addr(), a.Port()
	if b.Addr() != address {
		address = netip.Addr{}
	}
	if b.Port() != port {
		port = 0
	}
	return netip.AddrPortFrom(address, port)
}

// exact returns one filter for each published port. Together the filters match the ports' DNATed connections and no
// others. exact returns nil if the number of filters would exceed limit. It also returns nil for IPv6 and SCTP, because
// the kernel cannot filter by IPv6 address or by SCTP port.
func exact(publications []Publication, limit int) []filter {
	var out []filter
	for _, p := range publications {
		if p.Target.Is6() || netstate.Protocol(p.Protocol) == netstate.SCTP || p.ports() > limit-len(out) {
			return nil
		}
		for n := range uint16(p.ports()) {
			one := p
			one.HostPort, one.HostPortEnd, one.TargetPort = p.HostPort+n, p.HostPort+n, p.TargetPort+n
			out = append(out, translation(one))
		}
	}
	return out
}

// ends returns filters that match exactly the connections from and to the addresses, which must be of one IP family. It
// returns nil for IPv6, or if the number of filters would exceed the given limit.
func ends(addresses []netip.Addr, limit int) []filter {
	if addresses[0].Is6() || 2*len(addresses) > limit {
		return nil
	}
	var out []filter
	for _, a := range addresses {
		end := tuple{source: netip.AddrPortFrom(a, 0)}
		out = append(out, filter{original: end}, filter{reply: end})
	}
	return out
}

// message returns a netlink request of the given kind (dump or delete) for the entries that the filter matches.
//
// A filtered deletion is safe on kernels before 6.11, which do not support it: they expect a complete tuple, and refuse
// the request because none of our tuples has both addresses. A deletion without any tuple, however, would flush the
// whole table.
func (f filter) message(kind uint16) []byte {
	m := newMessage(kind, f.ipv6)
	var which []byte
	for _, t := range []struct {
		attribute, which uint16
		tuple            tuple
	}{{attributeOriginal, filterOriginal, f.original}, {attributeReply, filterReply, f.reply}} {
		if flags := t.tuple.flags(); flags != 0 {
			which = appendAttribute(which, t.which, binary.NativeEndian.AppendUint32(nil, flags))
			m = appendNested(m, t.attribute, t.tuple.encode())
		}
	}
	if which != nil {
		m = appendNested(m, attributeFilter, which)
	}
	if f.translated {
		status := binary.BigEndian.AppendUint32(nil, statusTranslated)
		m = appendAttribute(appendAttribute(m, attributeStatus, status), attributeStatusMask, status)
	}
	return m
}

// flags returns the filter flags that tell the kernel to compare the tuple's nonzero fields.
func (t tuple) flags() (flags uint32) {
	for _, part := range []struct {
		set  bool
		flag uint32
	}{
		{t.source.Addr().IsValid(), flagSource},
		{t.destination.Addr().IsValid(), flagDestination},
		{t.protocol != 0, flagProtocol},
		{t.source.Port() != 0, flagSourcePort},
		{t.destination.Port() != 0, flagDestinationPort},
	} {
		if part.set {
			flags |= part.flag
		}
	}
	return flags
}

// encode returns the tuple's nonzero fields as netlink attributes.
func (t tuple) encode() []byte {
	var ip, protocol, out []byte
	for _, end := range []struct {
		at             netip.AddrPort
		ip4, ip6, port uint16
	}{{t.source, ip4Source, ip6Source, protocolSourcePort}, {t.destination, ip4Destination, ip6Destination, protocolDestinationPort}} {
		if address := end.at.Addr(); address.Is4() {
			ip = appendAttribute(ip, end.ip4, address.AsSlice())
		} else if address.Is6() {
			ip = appendAttribute(ip, end.ip6, address.AsSlice())
		}
		if end.at.Port() != 0 {
			protocol = appendAttribute(protocol, end.port, binary.BigEndian.AppendUint16(nil, end.at.Port()))
		}
	}
	if ip != nil {
		out = appendNested(out, tupleIP, ip)
	}
	if t.protocol != 0 {
		out = appendNested(out, tupleProtocol, appendAttribute(protocol, protocolNumber, []byte{t.protocol}))
	}
	return out
}
