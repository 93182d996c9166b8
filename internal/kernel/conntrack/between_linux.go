package conntrack

import (
	"context"
	"maps"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// Between deletes the conntrack entries of TCP connections whose two addresses are in the same group. Connections that
// use NAT are skipped. The groups argument maps each address to a non-zero group number.
//
// The kernel tracks a deleted connection again from its next segment. It treats the connection as new, unless
// [Conn.Establish] is called before that segment arrives.
func (c *Conn) Between(ctx context.Context, groups map[netip.Addr]int) (deleted int, err error) {
	match := func(e *entry) bool {
		from, to := e.original.source, e.original.destination
		return netstate.Protocol(e.original.protocol) == netstate.TCP && e.reply.source == to && e.reply.destination == from &&
			groups[from.Addr()] != 0 && groups[from.Addr()] == groups[to.Addr()]
	}
	all, err := byFamily(slices.Collect(maps.Keys(groups)), normalAddress)
	if err == nil {
		deleted, err = forget(ctx, c, all, func(addresses []netip.Addr, _ int) job {
			return job{rough: filter{ipv6: addresses[0].Is6()}, match: match}
		})
	}
	return deleted, cnm.Wrap("conntrack: forget connections between neighbours", err)
}
