package kernel

import (
	"context"
	"errors"

	"github.com/docker/libnetwork/internal/kernel/nft"
)

// followRules updates our own routing rules and our firewall after the host's policy routing rules may have changed. It
// logs failures.
func (h *host) followRules(ctx context.Context) {
	h.keepPrecedence(ctx)
	if err := h.followSourceRouting(ctx); err != nil && ctx.Err() == nil {
		h.log.Warn("cannot adapt the firewall to the routing rules; published ports may reply by another uplink", "error", err)
	}
}

// followSourceRouting tells the nftables filter whether the host has routing rules that select by source address. If
// the rules cannot be read, it assumes that there are some. It does nothing if the firewall backend is not open yet;
// the engine has normally opened it by calling Firewall.Watch.
func (h *host) followSourceRouting(ctx context.Context) error {
	guard := h.firewall.openGuard()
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

// openGuard returns the filter that has the guard tables, or nil if none is open.
func (f *firewall) openGuard() *nft.Filter {
	f.mu.Lock()
	defer f.mu.Unlock()
	if g, is := f.filter.(guarded); is {
		return g.guard
	}
	guard, _ := f.filter.(*nft.Filter)
	return guard
}
