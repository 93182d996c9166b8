package portmapper

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"syscall"

	"github.com/docker/libnetwork/internal/portmap/proxy"
)

// hold binds a host port so that no other process can take it. If the relay parameter is true, it also starts a
// userland proxy from that port to the container. It does not bind SCTP ports, and cannot proxy them.
func hold(host, container endpoint, relay bool) (io.Closer, error) {
	if host.proto == "sctp" {
		if relay {
			return nil, errors.New("SCTP cannot be relayed: publish the port without a proxy")
		}
		return nil, nil
	}
	if !relay {
		return bind(host)
	}
	version := "6"
	if host.ip.To4() != nil {
		version = "4"
	}
	var l proxy.Listener
	var err error
	if host.proto == "udp" {
		l.UDP, err = net.ListenUDP("udp"+version, &net.UDPAddr{IP: host.ip, Port: host.port})
	} else {
		l.TCP, err = net.ListenTCP("tcp"+version, &net.TCPAddr{IP: host.ip, Port: host.port})
	}
	if err != nil {
		return nil, err
	}
	address, _ := netip.AddrFromSlice(container.ip)
	return proxy.Start(l, netip.AddrPortFrom(address.Unmap(), uint16(container.port)), proxy.Options{Log: slog.Default()}), nil
}

// bound is a socket that is bound but not listening, so the kernel refuses connections to it.
type bound int

// Close implements io.Closer.
func (b bound) Close() error { return syscall.Close(int(b)) }

func bind(host endpoint) (_ io.Closer, err error) {
	family, address := syscall.AF_INET6, syscall.Sockaddr(&syscall.SockaddrInet6{Port: host.port, Addr: [16]byte(host.ip.To16())})
	if four := host.ip.To4(); four != nil {
		family, address = syscall.AF_INET, &syscall.SockaddrInet4{Port: host.port, Addr: [4]byte(four)}
	}
	kind := syscall.SOCK_STREAM
	if host.proto == "udp" {
		kind = syscall.SOCK_DGRAM
	}
	socket, err := syscall.Socket(family, kind|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open socket: %w", err)
	}
	if family == syscall.AF_INET6 {
		err = syscall.SetsockoptInt(socket, syscall.IPPROTO_IPV6, syscall.IPV6_V6ONLY, 1)
	}
	if err == nil {
		err = syscall.Bind(socket, address)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("take the port: %w", err), syscall.Close(socket))
	}
	return bound(socket), nil
}
