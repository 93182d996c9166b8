package survey

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/conntrack"
	"github.com/docker/libnetwork/internal/kernel/netns"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/netstate"
)

func inNamespace(path string, do func() error) error {
	namespace, err := netns.Open(path)
	if err != nil {
		return err
	}
	defer namespace.Close() //nolint:errcheck // read only
	return namespace.Do(do)
}

// RouteOf asks the kernel which link and gateway a packet would use, taking routing rules into account. The argument "in"
// names the link on which the packet arrives. If it is empty, the namespace itself sends the packet, and source may be zero.
// If the kernel would discard the packet, the returned route has no link.
func RouteOf(namespace, in string, source, destination netip.Addr) (out Route, _ error) {
	err := inNamespace(namespace, func() error {
		routes, err := netlink.RouteGetWithOptions(destination.AsSlice(), &netlink.RouteGetOptions{Iif: in, SrcAddr: source.AsSlice()})
		if err != nil || len(routes) == 0 {
			return err
		}
		link, err := netlink.LinkByIndex(routes[0].LinkIndex)
		if err == nil {
			out.Link = link.Attrs().Name
			out.Gateway, _ = addrFromIP(routes[0].Gw) // zero for a destination on the link
			out.Source, _ = addrFromIP(routes[0].Src)
		}
		return err
	})
	if rtnl.IsNoRoute(err) {
		return Route{Discard: nameDiscard(err)}, nil
	}
	return out, err
}

// nameDiscard returns the type of route for which a lookup fails with err, as in ip-route(8), or "" if there is merely no route.
func nameDiscard(err error) string {
	switch {
	case errors.Is(err, unix.EINVAL):
		return "blackhole"
	case errors.Is(err, unix.EACCES):
		return "prohibit"
	case errors.Is(err, unix.EHOSTUNREACH):
		return "unreachable"
	}
	return ""
}

// ReplyTo looks up a UDP flow in a namespace's conntrack table. It returns the address to which replies are sent, or zero if
// the flow is not tracked, and whether conntrack has seen a reply.
func ReplyTo(ctx context.Context, namespace string, from, to netip.AddrPort) (address netip.Addr, replied bool, _ error) {
	err := inNamespace(namespace, func() error {
		conn, err := conntrack.Dial()
		if err != nil {
			return err
		}
		address, replied, err = conn.ReplyTo(ctx, conntrack.Connection{Protocol: unix.IPPROTO_UDP, From: from, To: to})
		return errors.Join(err, conn.Close())
	})
	return address, replied, err
}

// Claimant finds the machine that uses an IPv4 address. It sends ARP requests until a machine answers whose MAC address is
// not in the ignored list, and returns that MAC address. It returns zero if none has answered after wait. With the sender
// 0.0.0.0, the requests change no ARP cache (RFC 5227 section 2.1.1). On a link without ARP, the error is
// errors.ErrUnsupported.
func Claimant(namespace, link string, sender, address netip.Addr, ignored []string, wait time.Duration) (netstate.MAC, error) {
	const requests, length, operation, reply, senderMAC, senderIP = 4, 28, 7, 2, 8, 14 // RFC 826
	var own net.HardwareAddr
	var fd int
	all := &unix.SockaddrLinklayer{Protocol: binary.NativeEndian.Uint16([]byte{0x08, 0x06}), Halen: 6, Addr: [8]byte{255, 255, 255, 255, 255, 255}}
	err := inNamespace(namespace, func() error {
		l, err := netlink.LinkByName(link)
		if err != nil {
			return err
		}
		if own, all.Ifindex = l.Attrs().HardwareAddr, l.Attrs().Index; len(own) != int(all.Halen) || l.Attrs().RawFlags&unix.IFF_NOARP != 0 || !sender.Is4() || !address.Is4() {
			return errors.ErrUnsupported
		}
		fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		return err
	})
	if err != nil {
		return netstate.MAC{}, err
	}
	socket := os.NewFile(uintptr(fd), "ARP socket")
	defer socket.Close() //nolint:errcheck // nothing is buffered
	if err := unix.Bind(fd, all); err != nil {
		return netstate.MAC{}, err
	}
	request, got := slices.Concat([]byte{0, 1, 0x08, 0x00, 6, 4, 0, 1}, own, sender.AsSlice(), make([]byte, 6), address.AsSlice()), make([]byte, length)
	for range requests {
		err := errors.Join(unix.Sendto(fd, request, 0, all), socket.SetReadDeadline(time.Now().Add(wait/requests)))
		for n := 0; err == nil; {
			n, err = socket.Read(got)
			mac := netstate.MAC(got[senderMAC:])
			if n == length && got[operation] == reply && [4]byte(got[senderIP:]) == address.As4() && !slices.Contains(ignored, mac.String()) {
				return mac, nil
			}
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) && !errors.Is(err, unix.ENOBUFS) { // the latter is a request that the link has lost
			return netstate.MAC{}, err
		}
	}
	return netstate.MAC{}, nil
}

// IdleTimeout returns the time after which a namespace's conntrack forgets an idle TCP connection, or zero if it is not known.
func IdleTimeout(namespace string) (timeout time.Duration) {
	_ = inNamespace(namespace, func() error { // a kernel without conntrack forgets nothing
		text, err := os.ReadFile("/proc/sys/net/netfilter/nf_conntrack_tcp_timeout_established")
		if err == nil {
			timeout, err = time.ParseDuration(strings.TrimSpace(string(text)) + "s")
		}
		return err
	})
	return timeout
}
