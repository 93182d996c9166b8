// Package conntrack deletes stale conntrack entries when ports are published or unpublished, and before a container's
// address is reused.
//
// The kernel applies the NAT of a connection's first packet to all its packets, whatever the rules say later. So
// packets for a port that is no longer published still reach the old container, and a client that started before a port
// was published never reaches the new one. Once the entry is deleted, the next packet is evaluated as a first packet.
//
// # Cost
//
// The kernel can look up a connection only by all its addresses and ports, and we do not know the client's address and
// port. So the kernel must scan the conntrack table, which all network namespaces share. There are two kinds of scan. A
// filtered deletion visits the non-empty buckets one by one. A dump locks each bucket, and the CPU handles no packets
// while it fills a reply of 32 KiB. These are the times for 262,144 buckets, the number on a machine with more than 4
// GiB (BenchmarkForget; Linux 6.18, 2026):
//
//	entries                          10      1,000     50,000
//	Count                         10 µs      10 µs      10 µs
//	one deletion with a filter   0.1 ms     0.2 ms       9 ms
//	one dump with a filter       2.4 ms     2.5 ms      13 ms
//	one dump without             2.4 ms     3.2 ms      55 ms
//
// No scan is needed if the table is empty, or for added ports that are not UDP. Otherwise there is one dump per IP
// family, however many ports and addresses there are. After [Conn.Released], an address has no entries left for
// [Conn.Removed] to delete. Dumps carry a filter that excludes most irrelevant entries (Linux 5.8).
//
// [Conn.Removed] and [Conn.Released] use filtered deletions instead of a dump if these are cheaper, the kernel supports
// them (Linux 6.11), and filters can match exactly. Filters match exactly only for IPv4 addresses and TCP or UDP ports.
// [Conn.Added] cannot use filtered deletions, because filters have no negation.
//
// On systems other than Linux the package has only [Publication].
package conntrack

import (
	"fmt"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// Publication is a published port, or a range of ports mapped one to one. The zero value is invalid.
type Publication struct {
	// Protocol is the IANA number: 6 for TCP, 17 for UDP, 132 for SCTP.
	Protocol uint8
	// HostAddr is the address that is published, of the same family as Target. Zero
	// and unspecified (0.0.0.0 or ::) mean any address of the host.
	HostAddr netip.Addr
	// HostPort and HostPortEnd are the first and last host port. A zero HostPortEnd means a single port.
	HostPort, HostPortEnd uint16
	// Target is the container's address. It determines the publication's IP family.
	Target netip.Addr
	// TargetPort is the container port that HostPort maps to. The rest of a range maps to consecutive ports.
	TargetPort uint16
	// MarkMask is nonzero if other hosts forward the port's flows to this host. A forwarded flow keeps the forwarding
	// host's address as its destination, and has one of the MarkMask bits set in its connection mark. Only [Conn.Added]
	// uses MarkMask.
	MarkMask uint32
	// ForwardMark, unless zero, is the value of the MarkMask bits in flows that this host forwards to another host with a
	// backend. [Conn.Added] keeps these flows too.
	ForwardMark uint32
}

// normal validates p and returns its canonical form. In that form, addresses are unmapped and have no zone, an
// unspecified HostAddr is the zero Addr, and HostPortEnd is always set. The second result is p.Target, from which the
// caller takes the IP family.
func (p Publication) normal() (Publication, netip.Addr, error) {
	invalid := func(format string, args ...any) (Publication, netip.Addr, error) {
		return p, p.Target, cnm.E(fmt.Sprintf("publication of port %d", p.HostPort), cnm.Invalid, fmt.Errorf(format, args...))
	}
	p.HostAddr, p.Target = plain(p.HostAddr), plain(p.Target)
	if p.HostAddr.IsUnspecified() {
		p.HostAddr = netip.Addr{}
	}
	if p.HostPortEnd == 0 {
		p.HostPortEnd = p.HostPort
	}
	switch netstate.Protocol(p.Protocol) {
	case netstate.TCP, netstate.UDP, netstate.SCTP:
	default:
		return invalid("protocol %d: want 6 (TCP), 17 (UDP) or 132 (SCTP)", p.Protocol)
	}
	switch {
	case !p.Target.IsValid() || p.Target.IsUnspecified():
		return invalid("target %q: want the container's address", p.Target)
	case p.HostAddr.IsValid() && p.HostAddr.Is4() != p.Target.Is4():
		return invalid("host address %q and target %q: want both of one family", p.HostAddr, p.Target)
	case p.HostPort == 0 || p.HostPortEnd < p.HostPort:
		return invalid("ports %d to %d: want a range that begins above 0", p.HostPort, p.HostPortEnd)
	case p.TargetPort == 0 || int(p.TargetPort)+p.ports()-1 > 65535:
		return invalid("ports %d to %d for the container's from %d on: want those in 1 to 65535",
			p.HostPort, p.HostPortEnd, p.TargetPort)
	}
	return p, p.Target, nil
}

// normalAddress validates a container address and returns its canonical form. The address is returned twice to fit the
// callback type of byFamily, which expects an item and the address that gives the item's IP family.
func normalAddress(a netip.Addr) (netip.Addr, netip.Addr, error) {
	a = plain(a)
	if !a.IsValid() || a.IsUnspecified() {
		return a, a, cnm.E("", cnm.Invalid, fmt.Errorf("address %q: want that of a container", a))
	}
	return a, a, nil
}

// plain returns the address as conntrack stores it: unmapped and without a zone.
func plain(a netip.Addr) netip.Addr { return a.Unmap().WithZone("") }

// ports returns how many ports p has.
func (p *Publication) ports() int { return int(p.HostPortEnd) - int(p.HostPort) + 1 }

// leads reports whether p maps the host port to the given container address and port. port must be in p's range.
func (p *Publication) leads(port uint16, to netip.AddrPort) bool {
	return to == netip.AddrPortFrom(p.Target, p.TargetPort+(port-p.HostPort))
}
