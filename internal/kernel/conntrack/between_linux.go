package conntrack

import (
	"context"
	"maps"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// Between deletes the conntrack entries of TCP connections, without NAT, between two addresses of the same group. The
// groups argument maps each address to a non-zero group number. The kernel tracks such a connection again from its next
// segment, and treats it as new unless [Conn.Establish] is called first.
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
