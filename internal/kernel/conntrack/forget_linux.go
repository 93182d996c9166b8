package conntrack

import (
	"context"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// Count returns the number of entries in the namespace's table, in constant time. It returns Unsupported if the kernel
// has no conntrack.
func (c *Conn) Count(ctx context.Context) (int, error) {
	count, err := c.count(ctx)
	return count, cnm.Wrap("conntrack: count entries", err)
}

// Removed deletes the connections that were DNATed to ports that are no longer published. A connection matches a
// publication if it was sent to the publication's host port, and its replies come from the publication's target. If the
// publication has a host address, the connection must also have been sent to that address.
//
// Removed returns the number of deleted entries, which is exact unless other connections start or end meanwhile. ctx is
// checked between exchanges with the kernel. If a publication is invalid, Removed returns Invalid and deletes nothing.
// After other errors, whatever could be deleted is deleted and counted.
func (c *Conn) Removed(ctx context.Context, publications []Publication) (deleted int, err error) {
	all, err := byFamily(publications, Publication.normal)
	if err == nil {
		deleted, err = forget(ctx, c, all, func(publications []Publication, count int) job {
			return job{
				exact: exact(publications, affordable(count, narrowDump)),
				rough: common(publications, translation),
				match: removedMatcher(publications),
			}
		})
	}
	return deleted, cnm.Wrap("conntrack: forget connections of removed ports", err)
}

// Added deletes the UDP flows that started before a port was published. A flow matches a publication if it was sent to
// the publication's host address and port, but its replies do not come from the publication's target. A publication
// without a host address covers every address that isLocal accepts. A publication with a host address takes precedence
// over one without. Flows that only pass through the host are kept, unless they match the publication's MarkMask. Other
// protocols are kept too, since their clients reconnect when they get no answer.
//
// isLocal is called with addresses of the publications' families, and must not use c. A nil isLocal accepts nothing.
// The count and errors are as for [Conn.Removed].
func (c *Conn) Added(ctx context.Context, publications []Publication, isLocal func(netip.Addr) bool) (deleted int, err error) {
	all, err := byFamily(publications, Publication.normal)
	if err == nil {
		for i := range all {
			all[i] = slices.DeleteFunc(all[i], func(p Publication) bool { return netstate.Protocol(p.Protocol) != netstate.UDP })
		}
		deleted, err = forget(ctx, c, all, func(publications []Publication, _ int) job {
			return job{rough: common(publications, arrival), match: addedMatcher(publications, isLocal)}
		})
	}
	return deleted, cnm.Wrap("conntrack: forget connections from before ports were added", err)
}

// Released deletes the connections of any protocol whose first packet, or whose replies, came from one of the given
// container addresses. The count and errors are as for [Conn.Removed].
func (c *Conn) Released(ctx context.Context, addresses []netip.Addr) (deleted int, err error) {
	all, err := byFamily(addresses, normalAddress)
	if err == nil {
		deleted, err = forget(ctx, c, all, func(addresses []netip.Addr, count int) job {
			return job{
				exact: ends(addresses, affordable(count, wholeDump)),
				rough: filter{ipv6: addresses[0].Is6()},
				match: releasedMatcher(addresses),
			}
		})
	}
	return deleted, cnm.Wrap("conntrack: forget connections of released addresses", err)
}

// Unserved deletes the entries of connections to one of the addresses that are neither DNATed nor marked with a bit of
// markMask. The count and errors are as for [Conn.Removed].
func (c *Conn) Unserved(ctx context.Context, addresses []netip.Addr, markMask uint32) (deleted int, err error) {
	all, err := byFamily(addresses, normalAddress)
	if err == nil {
		deleted, err = forget(ctx, c, all, func(addresses []netip.Addr, _ int) job {
			return job{
				rough: filter{ipv6: addresses[0].Is6()},
				match: func(e *entry) bool {
					return !e.translated && e.mark&markMask == 0 && slices.Contains(addresses, e.original.destination.Addr())
				},
			}
		})
	}
	return deleted, cnm.Wrap("conntrack: forget connections from before addresses were added", err)
}

// Stranded deletes the conntrack entries of UDP flows and unanswered connections that were DNATed to one of the addresses.
// That is safe for an unanswered connection, because no server has seen any of its data. Its retransmitted SYN is then
// load-balanced again. A TCP connection that is answered meanwhile keeps its entry.
func (c *Conn) Stranded(ctx context.Context, addresses []netip.Addr) (deleted int, err error) {
	const udp = 17 // IANA protocol number
	all, err := byFamily(addresses, normalAddress)
	if err == nil {
		deleted, err = forget(ctx, c, all, func(addresses []netip.Addr, _ int) job {
			to := releasedMatcher(addresses)
			return job{
				rough: filter{ipv6: addresses[0].Is6()},
				match: func(e *entry) bool { return e.translated && (e.original.protocol == udp || !e.replied) && to(e) },

				sparesAnswered: true,
			}
		})
	}
	return deleted, cnm.Wrap("conntrack: forget flows to unreachable backends", err)
}

// The cost of a dump per conntrack entry, relative to the cost of a filtered deletion. narrowDump applies if the kernel
// filters the entries. wholeDump applies if the kernel sends all entries to this process.
const (
	narrowDump = 1
	wholeDump  = 5
)

// affordable returns the maximum number of filtered deletions that together take no longer than one dump of the
// conntrack table. The count parameter is the number of entries in the table. The dump parameter is a dump's cost per
// entry, relative to a deletion's.
//
// The constants are fixed costs, in units of one scanned entry: 600 for a deletion, and 12,000 for a dump. The package
// comment has the measurements. Entries of other namespaces slow both methods equally, and are not counted.
func affordable(count, dump int) int { return (12000 + dump*count) / (600 + count) }
