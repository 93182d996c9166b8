package engine

import (
	"context"
	"net/netip"

	"github.com/docker/libnetwork/internal/netstate"
)

// ConnectionLimit returns the limit on each container's tracked connections, and what it has dropped. It is Unsupported if the
// kernel cannot enforce it.
func (e Inside) ConnectionLimit(ctx context.Context) (netstate.ConnectionLimit, error) {
	return e.host.Firewall().ConnectionLimit(ctx)
}

// Tracked counts the host's conntrack entries by source address. It returns nil if the table has fewer than least.
func (e Inside) Tracked(ctx context.Context, least int) (map[netip.Addr]int, error) {
	return e.host.Firewall().Tracked(ctx, least)
}
