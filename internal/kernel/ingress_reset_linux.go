package kernel

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/kernel/conntrack"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/netstate"
)

// resetDeparted resets TCP connections to published services if their backend has been removed. If a backend's host is down, connections
// that it has not answered yet are load-balanced again. It compares the old service table (before, nil if unknown) with the new one
// (after). The caller holds f.ingress.mu, so that connections to the backends of an even newer table are not reset by mistake.
func (f *firewall) resetDeparted(before *netstate.Ingress, after netstate.Ingress) {
	defer f.connections.noteBackends(after)
	mask := cmp.Or(before, &after).Mask
	if mask == 0 || (before != nil && len(after.Disconnected) == 0 && !losesTCPBackend(*before, after)) {
		return
	}
	err := f.h.resetConnections(f.h.ctx, "", []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()}, func(t *conntrack.Tracked) bool {
		host := nft.HandedTo(t.Mark, mask)
		if t.Mark&mask == 0 || (host == 0 && !t.Backend.IsValid()) {
			return false
		}
		if stranded := t.Unanswered && isDown(tcpPort(after, t.To), host); !stranded && !departed(after, t.To, host, t.Backend) {
			return false
		}
		if host != 0 { // remote backend: clear the mark; only local backends need it, to route the RST back through a tunnel
			t.Mark &^= mask
		}
		return true
	})
	if err != nil {
		f.h.log.Warn("cannot reset connections to backends that are gone; their clients wait for a timeout", "error", err)
		return
	}
	if err := f.forgetDeparted(before, after); err != nil {
		f.h.log.Warn("cannot delete the conntrack entries of backends that are gone", "error", err)
	}
}

// forgetDeparted deletes the conntrack entries that still lead to the local TCP backends that have been removed. After the
// reset, these are the entries of closed connections. Docker would delete them next, in a way that also hits new connections
// from the same client ports; see docs/internals/decisions/0176-conntrack-races.md. The old table may be nil.
func (f *firewall) forgetDeparted(before *netstate.Ingress, after netstate.Ingress) error {
	var gone []conntrack.Publication
	for _, p := range cmp.Or(before, &netstate.Ingress{}).Ports {
		at := netip.AddrPortFrom(p.Floating, p.Port)
		for _, b := range p.Backends {
			servedPort := p.Protocol == netstate.TCP && b.Target.IsValid() && (!p.Floating.IsValid() || p.Floating.Is6() == b.IPv6)
			if servedPort && departed(after, at, 0, b.Target.Addr()) {
				gone = append(gone, flowsTo(p, before.Mask, b.Target))
			}
		}
	}
	if len(gone) == 0 {
		return nil
	}

	return f.inside(func() error {
		connections, err := conntrack.Dial()
		if err != nil {
			return err
		}

		_, err = connections.Removed(f.h.ctx, gone)
		return errors.Join(err, connections.Close())
	})
}

// tcpPort returns the published TCP port or port range in the table that serves the given address and port, or nil. If
// the address is a floating address, a port published on that address takes precedence over one published on all
// addresses.
func tcpPort(table netstate.Ingress, at netip.AddrPort) (out *netstate.IngressPort) {
	for i := range table.Ports {
		switch p := &table.Ports[i]; {
		case p.Protocol != netstate.TCP || at.Port() < p.Port || at.Port() > p.Last():
		case p.Floating == at.Addr():
			return p
		case !p.Floating.IsValid():
			out = p
		}
	}
	return out
}

// departed reports whether a backend has stopped serving the TCP port that is published at the address "at". If the
// port is no longer published at all, it reports whether the backend is listed in table.Disconnected.
//
// For a remote backend, "host" is the number of the backend's host in the cluster. For a local backend, "host" is zero
// and "backend" is the container's address.
func departed(table netstate.Ingress, at netip.AddrPort, host int, backend netip.Addr) bool {
	p := tcpPort(table, at)
	if p == nil {
		return slices.Contains(table.Disconnected, backend)
	}
	return !slices.ContainsFunc(p.Backends, func(b netstate.IngressBackend) bool {
		return b.Host == host && (host != 0 || b.Target.Addr() == backend)
	})
}

// isDown reports whether the port has backends on the given host, and that host is down. The port may be nil.
func isDown(p *netstate.IngressPort, host int) bool {
	return p != nil && slices.Contains(p.Backends, netstate.IngressBackend{Host: host, Down: true})
}

func losesTCPBackend(before, after netstate.Ingress) bool {
	return slices.ContainsFunc(before.Ports, func(p netstate.IngressPort) bool {
		at := netip.AddrPortFrom(p.Floating, p.Port)
		now := tcpPort(after, at)
		if p.Protocol != netstate.TCP || (now != nil && slices.Equal(p.Backends, now.Backends)) {
			return false
		}
		return slices.ContainsFunc(p.Backends, func(b netstate.IngressBackend) bool {
			return departed(after, at, b.Host, b.Target.Addr()) || (!b.Down && isDown(now, b.Host))
		})
	})
}

// noteBackends records the addresses of this host's backends for published TCP ports. When such an address is released,
// resetReleased resets the connections to it.
func (c *connections) noteBackends(table netstate.Ingress) {
	backends := make(map[netip.Addr]bool)
	for _, p := range table.Ports {
		for _, b := range p.Backends {
			if p.Protocol == netstate.TCP && b.Target.IsValid() {
				backends[b.Target.Addr()] = true
			}
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.backends, c.serviceMask = backends, table.Mask
}

// resetReleased resets connections to published services whose backend had one of the released addresses. This cannot
// wait until the service table is updated and resetDeparted runs: by then, the connections' conntrack entries may have
// been deleted.
func (c *connections) resetReleased(ctx context.Context, released []netip.Addr) error {
	c.mu.Lock()
	backends, mask := c.backends, c.serviceMask
	c.mu.Unlock()
	released = slices.DeleteFunc(slices.Clone(released), func(a netip.Addr) bool { return !backends[a] })
	if len(released) == 0 {
		return nil
	}
	return c.h.resetConnections(ctx, "", released, func(t *conntrack.Tracked) bool { return t.Mark&mask != 0 && slices.Contains(released, t.Backend) })
}
