package kernel

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/netstate"
)

// ListenAhead implements Container. It opens UDP and TCP sockets with IP_TRANSPARENT, to which tproxy rules can divert
// DNS queries.
func (c container) ListenAhead(ctx context.Context, namespace string, address netip.Addr) (packets net.PacketConn, streams net.Listener, err error) {
	op := "listen on " + address.String()
	s, err := c.h.space(namespace)
	if err != nil {
		return nil, nil, cnm.Wrap(op, err)
	}
	defer s.release()
	if err := s.namespace.Do(func() (err error) { packets, streams, err = s.listenBehind(ctx, address); return err }); err != nil {
		return nil, nil, cnm.Wrap(op, errno.Wrap("", err))
	}
	if err := errors.Join(setTransparent(packets.(*net.UDPConn)), setTransparent(streams.(*net.TCPListener))); err != nil {
		return nil, nil, cnm.Wrap(op, errors.Join(errno.Wrap("", err), packets.Close(), streams.Close()))
	}
	return packets, streams, nil
}

// setTransparent sets IP_TRANSPARENT, so that tproxy rules can deliver packets to the socket.
func setTransparent(socket syscall.Conn) error {
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	controlErr := raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.SOL_IP, unix.IP_TRANSPARENT, 1) })
	return errors.Join(controlErr, os.NewSyscallError("set IP_TRANSPARENT", err))
}

// DialBehind implements Container. It dials with a socket priority that exempts the connection from our DNS redirect.
//
// A UDP socket sends from the server's own address, whereas the container's clients send from 127.0.0.1. Otherwise a
// client that reuses our source port would match our conntrack entry, and bypass a redirect that uses DNAT. TCP gets a new
// entry for each connection.
func (c container) DialBehind(ctx context.Context, namespace, network, address string) (conn net.Conn, err error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil || network != "udp" {
		return c.dial(ctx, namespace, network, address, nft.CheckedPriority)
	}
	dialer := socketPriority(nft.CheckedPriority).dialer()
	dialer.LocalAddr = &net.UDPAddr{IP: to.Addr().AsSlice()}
	err = c.within("dial", namespace, func() (err error) { conn, err = dialer.DialContext(ctx, network, address); return err })
	return conn, err
}

// dropConntrack replaces Docker's NAT rules for its DNS server by stateless ones, where that is possible. It must run on a
// thread in the container's namespace.
func (c container) dropConntrack(ctx context.Context, want netstate.Redirect) error {
	replaced, closeSocket, err := intercept(want).ReplaceNAT()
	c.closeLater(closeSocket)
	if !replaced {
		return err
	}

	// The entries expect replies from Docker's port, which the next rules rewrite before conntrack.
	if err := forgetFlows(ctx, []netip.Addr{want.Address.Addr()}); err != nil {
		c.h.log.Warn("cannot flush a container's conntrack entries; a DNS query may go unanswered", "error", err)
	}

	_, closeSocket, err = intercept(want).Apply()
	c.closeLater(closeSocket)
	return err
}

// intercept converts a DNS redirect to its nftables form. These rules always use nftables, even if the firewall backend
// is iptables. The same is true of the rules for service VIPs.
func intercept(r netstate.Redirect) nft.Intercept {
	return nft.Intercept{Mode: r.Mode, Redirect: nft.Redirect{Table: redirectTable, Address: r.Address.Addr(), Port: r.Address.Port(), UDP: r.UDP, TCP: r.TCP}}
}
