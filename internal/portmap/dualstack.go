package portmap

import (
	"context"
	"errors"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// DualStack reports whether another program has bound an IPv6 binding's first host port with a dual-stack socket, which
// occupies the IPv4 port too. It reports false if the port is free, if one of the mapper's proxies has bound it, or if
// it cannot tell. In those cases a later [Mapper.Reserve] either takes the port or returns an error that explains the
// conflict.
func (m *Mapper) DualStack(ctx context.Context, b cnm.PortBinding) bool {
	six := &claim{protocol: netstate.Protocol(b.Protocol), address: b.HostIP, ports: netstate.PortRange{First: b.HostPort, Last: b.HostPort}, proxied: b.Proxy}
	four := &claim{protocol: six.protocol, address: netip.IPv4Unspecified(), ports: six.ports}
	m.mu.Lock()
	own := m.claims.meeting(six)
	m.mu.Unlock()
	if (own != nil && own.proxied) || !m.busy(ctx, six) || !m.busy(ctx, four) {
		return false
	}
	// InUse lists a dual-stack socket twice, once for each IP family. It omits TCP sockets that are not listening.
	used, err := m.sockets.InUse(ctx, six.protocol, six.ports)
	return err == nil && !slices.ContainsFunc(used, func(u netstate.PortUse) bool {
		twin := netstate.PortUse{Address: netip.AddrPortFrom(four.address, b.HostPort), Holder: u.Holder}
		return overlap(b.HostIP, u.Address.Addr()) && (!u.Address.Addr().IsUnspecified() || !slices.Contains(used, twin))
	})
}

// busy reports whether the first port of c is already bound on this host. It finds out by binding the port briefly.
func (m *Mapper) busy(ctx context.Context, c *claim) bool {
	socket, err := m.bindOne(ctx, c, netip.AddrPortFrom(c.address, c.ports.First))
	if err != nil {
		return errors.Is(err, cnm.Exists)
	}
	m.mu.Lock()
	m.noteClosed(c)
	m.mu.Unlock()
	if err := socket.Close(); err != nil {
		m.log.Warn("release port", "socket", socket.Name(), "error", err)
	}
	return false
}
