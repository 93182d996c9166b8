package kernel

import (
	"context"
	"errors"

	"github.com/docker/libnetwork/internal/kernel/nft"
)

// followRules adapts our routing rules and the firewall to the host's routing rules.
func (h *host) followRules(ctx context.Context) {
	h.keepPrecedence(ctx)
	if err := h.followSourceRouting(ctx); err != nil && ctx.Err() == nil {
		h.log.Warn("cannot adapt the firewall to the routing rules; published ports may reply by another uplink", "error", err)
	}
}

// followSourceRouting tells the guard tables whether the host routes by source address. If that is unknown, it assumes so.
// It does not open the firewall: the engine watches that first.
func (h *host) followSourceRouting(ctx context.Context) error {
	h.firewall.mu.Lock()
	opened := h.firewall.filter
	h.firewall.mu.Unlock()
	guard, _ := opened.(*nft.Filter)
	if g, is := opened.(guarded); is {
		guard = g.guard
	}
	if guard == nil {
		return nil
	}
	s, err := h.space("")
	if err != nil {
		return err
	}
	defer s.release()
	bySource, err := s.conn.RoutesBySource(ctx)
	if ctx.Err() != nil {
		return err
	}
	return errors.Join(err, guard.SetSourceRouting(bySource || err != nil))
}
