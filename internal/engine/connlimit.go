package engine

import (
	"context"
	"net/netip"

	"github.com/docker/libnetwork/internal/netstate"
)

// ConnectionLimit returns the per-container limit on conntrack entries and its drop counters. It returns Unsupported if
// the kernel cannot enforce the limit.
func (e *Engine) ConnectionLimit(ctx context.Context) (netstate.ConnectionLimit, error) {
	return e.host.Firewall().ConnectionLimit(ctx)
}

// Tracked counts the host's conntrack entries by source address. It returns nil if the total number of entries in the
// table is below the given minimum.
func (e *Engine) Tracked(ctx context.Context, least int) (map[netip.Addr]int, error) {
	return e.host.Firewall().Tracked(ctx, least)
}
