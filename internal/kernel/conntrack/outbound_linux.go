package conntrack

import (
	"context"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// Outbound returns the set of connections that one of the addresses has opened.
func (c *Conn) Outbound(ctx context.Context, addresses []netip.Addr) (map[Connection]bool, error) {
	isOutbound := make(map[Connection]bool)

	for _, ipv6 := range []bool{false, true} {
		if !slices.ContainsFunc(addresses, func(a netip.Addr) bool { return a.Is6() == ipv6 }) {
			continue
		}

		err := c.read(ctx, filter{ipv6: ipv6}, func() {}, func(e *entry) {
			if slices.Contains(addresses, e.original.source.Addr()) {
				isOutbound[e.original.connection()] = true
			}
		})
		if err != nil {
			return nil, cnm.Wrap("conntrack: list a container's connections", explain(err))
		}
	}
	return isOutbound, nil
}

// Opened deletes the entries of those connections that one of the addresses has opened, and that the function selects. The
// count and errors are as for [Conn.Removed].
func (c *Conn) Opened(ctx context.Context, addresses []netip.Addr, isSelected func(Connection) bool) (deleted int, err error) {
	match := func(e *entry) bool {
		return slices.Contains(addresses, e.original.source.Addr()) && isSelected(e.original.connection())
	}

	all, err := byFamily(addresses, normalAddress)
	if err == nil {
		deleted, err = forget(ctx, c, all, func(addresses []netip.Addr, _ int) job {
			return job{rough: filter{ipv6: addresses[0].Is6()}, match: match}
		})
	}
	return deleted, cnm.Wrap("conntrack: forget a container's connections", err)
}
