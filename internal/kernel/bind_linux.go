package kernel

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// BindTCP implements Container. It opens a TCP listener in the namespace.
func (c container) BindTCP(ctx context.Context, namespace string, at netip.AddrPort) (net.Listener, error) {
	return bindInside(ctx, c, namespace, "tcp", at, (*net.ListenConfig).Listen)
}

// BindUDP implements Container. It opens a UDP socket in the namespace.
func (c container) BindUDP(ctx context.Context, namespace string, at netip.AddrPort) (net.PacketConn, error) {
	return bindInside(ctx, c, namespace, "udp", at, (*net.ListenConfig).ListenPacket)
}

// bindInside calls a method of net.ListenConfig in the namespace. It always names the IP version. Otherwise package net would
// probe for IPv6 in the first namespace that asks, and apply the result to all sockets of the process.
func bindInside[Socket any](ctx context.Context, c container, namespace, protocol string, at netip.AddrPort,
	listen func(*net.ListenConfig, context.Context, string, string) (Socket, error),
) (socket Socket, err error) {
	s, err := c.h.space(namespace)
	if err != nil {
		return socket, err
	}
	defer s.release()

	err = openSocket(ctx, s.namespace, func() (err error) {
		if at.Addr().IsValid() {
			version := "6"
			if at.Addr().Is4() {
				version = "4"
			}
			socket, err = listen(new(net.ListenConfig), ctx, protocol+version, at.String())
			return err
		}

		wildcard := ":" + strconv.Itoa(int(at.Port()))
		socket, err = listen(&net.ListenConfig{Control: acceptIPv4}, ctx, protocol+"6", wildcard)
		if errors.Is(err, unix.EAFNOSUPPORT) { // the kernel has no IPv6
			socket, err = listen(new(net.ListenConfig), ctx, protocol+"4", wildcard)
		}
		return err
	})
	return socket, err
}

// acceptIPv4 makes an IPv6 socket dual-stack.
func acceptIPv4(_, _ string, raw syscall.RawConn) (err error) {
	controlErr := raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_IPV6, unix.IPV6_V6ONLY, 0) })
	return errors.Join(controlErr, err)
}
