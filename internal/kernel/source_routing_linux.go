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

// followSourceRouting tells the nftables filter whether the host has routing rules that select by source address. If
// that cannot be read, it assumes so. It does nothing if the firewall is not open yet; the engine opens it first, by
// watching it.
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
