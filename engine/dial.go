package engine

import (
	"context"
	"net"
)

// DialContext connects from the container, as one of its processes would. The container's hosts file and DNS server
// resolve the name, the connection comes from the container's address, and its policies, VIPs and limits apply. It never
// uses the host's network instead.
//
// The arguments and errors are those of [net.Dialer.DialContext], so an http.Transport can use the method as it is. The
// network is "tcp", "tcp4", "tcp6", "udp", "udp4" or "udp6". If a name has several addresses, the first to connect wins.
//
// After [Container.Delete], the error is NotFound. Open connections then lose their connectivity, and must still be closed.
func (c *Container) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return c.impl.DialContext(ctx, network, address)
}

// Listen opens a listener in the container, as [net.ListenConfig.Listen] does on the host. The network is "tcp", "tcp4" or
// "tcp6". Other containers reach the listener by the container's name, and the ports of [Publish] lead to it.
//
// After [Container.Delete], the error is NotFound. An open listener then gets no connections from outside, and must still
// be closed.
func (c *Container) Listen(ctx context.Context, network, address string) (net.Listener, error) {
	return c.impl.Listen(ctx, network, address)
}

// ListenPacket is like [Container.Listen], for the networks "udp", "udp4" and "udp6".
func (c *Container) ListenPacket(ctx context.Context, network, address string) (net.PacketConn, error) {
	return c.impl.ListenPacket(ctx, network, address)
}
