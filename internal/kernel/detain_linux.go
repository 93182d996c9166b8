package kernel

import (
	"context"
	"errors"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/kernel/sys"
)

// Detains implements Container. It reports whether the namespace blocks or diverts UDP packets to the destination. That
// is the case if a route or the firewall rejects the packets, or if they are routed to another program's link.
func (c container) Detains(ctx context.Context, namespace string, to netip.AddrPort) (bool, error) {
	s, err := c.h.space(namespace)
	if err != nil {
		return false, err
	}
	defer s.release()
	addresses, otherNetworks := []netip.Addr{to.Addr().Unmap()}, []string(nil)
	if !to.Addr().IsValid() {
		addresses = sys.InternetProbes()
		otherNetworks = []string{"veth", "macvlan", "ipvlan", "netkit"}
	}
	for _, address := range addresses {
		to := netip.AddrPortFrom(address, to.Port())
		var index int
		switch err := s.conn.Execute(ctx, rtnl.GetOutputLink(to, &index)); {
		case errors.Is(err, unix.ENETUNREACH), errors.Is(err, unix.EOPNOTSUPP): // no route, or no IPv6
			continue
		case errors.Is(err, unix.EHOSTUNREACH), errors.Is(err, unix.EACCES), errors.Is(err, unix.EINVAL): // unreachable, prohibit, blackhole
			return true, nil
		case err != nil:
			return false, err
		}
		var link rtnl.Link
		if err := s.conn.Execute(ctx, rtnl.GetLinkByIndex(index, &link)); err != nil {
			return false, err
		}
		if _, ours := c.h.owner(link); !ours && !slices.Contains(otherNetworks, link.Kind) {
			return true, nil
		}
		return s.rejects(to)
	}
	return false, nil
}

// rejects reports whether the namespace's firewall refuses a UDP packet to the address. The only way to find out is to
// try, so rejects sends an empty packet with a TTL of 1.
func (s *openNamespace) rejects(to netip.AddrPort) (rejected bool, err error) {
	family, level, option := unix.AF_INET6, unix.IPPROTO_IPV6, unix.IPV6_UNICAST_HOPS
	address := unix.Sockaddr(&unix.SockaddrInet6{Port: int(to.Port()), Addr: to.Addr().As16()})
	if to.Addr().Is4() {
		family, level, option = unix.AF_INET, unix.IPPROTO_IP, unix.IP_TTL
		address = &unix.SockaddrInet4{Port: int(to.Port()), Addr: to.Addr().As4()}
	}
	err = s.namespace.Do(func() error {
		fd, err := unix.Socket(family, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return err
		}
		if err = unix.SetsockoptInt(fd, level, option, 1); err == nil {
			rejected = errors.Is(unix.Sendto(fd, nil, 0, address), unix.EPERM)
		}
		return errors.Join(err, unix.Close(fd))
	})
	return rejected, err
}
