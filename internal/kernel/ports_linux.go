package kernel

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/netstate"
)

// ports implements Ports.
type ports struct{ h *host }

// Do implements Ports. It runs fn on a thread in the host's namespace.
func (p ports) Do(fn func() error) error { return p.h.resident.do(fn) }

// Bind implements Ports. It reserves a host port by binding a socket that accepts no traffic yet.
func (p ports) Bind(ctx context.Context, protocol netstate.Protocol, address netip.AddrPort, admit bool) (*os.File, error) {
	op := fmt.Sprintf("bind %s port %s", protocol, address)
	if err := ctx.Err(); err != nil {
		return nil, cnm.E(op, cnm.Timeout, err)
	}
	var socket *os.File
	err := p.h.resident.do(func() (err error) {
		if p.h.machineSocket != nil {
			socket, err = p.h.bindRootless(ctx, protocol, address, admit)
		} else {
			socket, err = bind(unix.Socket, protocol, address, admit)
		}
		return err
	})
	switch {
	case errors.Is(err, unix.EADDRINUSE):
		return nil, cnm.E(op, cnm.Exists, errors.New("in use by another process"))
	case errors.Is(err, unix.EACCES) && p.h.machineSocket != nil:
		return nil, cnm.E(op, cnm.Forbidden, fmt.Errorf("the port is privileged; choose a higher one, or run as root: sysctl net.ipv4.ip_unprivileged_port_start=%d", address.Port()))
	case errors.Is(err, unix.EADDRNOTAVAIL):
		return nil, cnm.E(op, cnm.Invalid, fmt.Errorf("%s is not an address of the host", address.Addr()))
	case errors.Is(err, unix.EPROTONOSUPPORT), errors.Is(err, unix.EAFNOSUPPORT), errors.Is(err, unix.ESOCKTNOSUPPORT):
		return nil, cnm.E(op, cnm.Unsupported, fmt.Errorf("this kernel has no sockets of that kind: %w", err))
	}
	return socket, errno.Wrap(op, err)
}

func bind(open socketCall, protocol netstate.Protocol, address netip.AddrPort, admit bool) (*os.File, error) {
	kind := unix.SOCK_STREAM
	if protocol == netstate.UDP {
		kind = unix.SOCK_DGRAM
	}
	family, to := unix.AF_INET, unix.Sockaddr(&unix.SockaddrInet4{Port: int(address.Port()), Addr: [4]byte{}})
	if address.Addr().Is4() {
		to.(*unix.SockaddrInet4).Addr = address.Addr().As4()
	} else {
		family, to = unix.AF_INET6, &unix.SockaddrInet6{Port: int(address.Port()), Addr: address.Addr().As16()}
	}
	// Leave the socket blocking: it is not read here, so the runtime's poller need not watch it.
	fd, err := open(family, kind|unix.SOCK_CLOEXEC, int(protocol))
	if err != nil {
		return nil, err
	}
	if err = prepare(fd, family, protocol, admit); err == nil {
		err = unix.Bind(fd, to)
	}
	if errors.Is(err, unix.EADDRINUSE) && protocol == netstate.TCP && !admit {
		err = bindOverTimeWait(fd, to)
	}
	if err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), fmt.Sprintf("%s port %s", protocol, address)), nil
}

// bindOverTimeWait reserves a port that is in use only by leftover connections of an earlier listener, such as docker-proxy.
// That needs SO_REUSEADDR, which would let other programs bind the port too. Clearing the option is not enough, because the
// kernel remembers it for the port until a socket listens there. So the socket listens for a moment, and is then shut down,
// which leaves it bound.
func bindOverTimeWait(fd int, to unix.Sockaddr) error {
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1); err != nil {
		return err
	}
	if err := unix.Bind(fd, to); err != nil {
		return err
	}
	if err := unix.Listen(fd, 0); err != nil {
		return err
	}
	return errors.Join(unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 0), unix.Shutdown(fd, unix.SHUT_RD))
}

// prepare sets the socket options that are needed before bind. A UDP socket gets a filter that drops all datagrams,
// because the kernel would otherwise queue them. A TCP socket needs no filter, because it refuses connections until it
// listens.
func prepare(fd, family int, protocol netstate.Protocol, admit bool) error {
	if family == unix.AF_INET6 {
		if err := unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_V6ONLY, 1); err != nil {
			return err
		}
	}
	switch {
	case protocol == netstate.UDP:
		dropAll := []unix.SockFilter{{Code: unix.BPF_RET | unix.BPF_K}}
		return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: 1, Filter: &dropAll[0]})
	case admit && protocol == netstate.TCP:
		// Connections of an earlier listener may still be in TIME_WAIT.
		return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1)
	}
	return nil
}

// Admit implements Ports. It makes a TCP socket listen, or removes the drop-all filter from a UDP socket.
func (p ports) Admit(protocol netstate.Protocol, socket *os.File) error {
	raw, err := socket.SyscallConn()
	if err != nil {
		return errno.Wrap("admit "+socket.Name(), err)
	}
	controlErr := raw.Control(func(fd uintptr) {
		switch protocol {
		case netstate.TCP:
			err = unix.Listen(int(fd), unix.SOMAXCONN)
		case netstate.UDP:
			err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0)
			if errors.Is(err, unix.ENOENT) {
				err = nil // an earlier call removed the filter
			}
		default:
			err = unix.EPROTONOSUPPORT
		}
	})
	return errno.Wrap("admit "+socket.Name(), errors.Join(controlErr, err))
}

// InUse implements Ports. It lists the host's sockets that are bound to the ports, using sock_diag.
func (p ports) InUse(ctx context.Context, protocol netstate.Protocol, ports netstate.PortRange) ([]netstate.PortUse, error) {
	if err := ctx.Err(); err != nil {
		return nil, cnm.E("list ports in use", cnm.Timeout, err)
	}
	var sockets []boundSocket
	err := p.h.resident.do(func() (err error) {
		sockets, err = socketsAt(protocol, ports)
		return err
	})
	used := make([]netstate.PortUse, len(sockets))
	for i, s := range sockets {
		used[i].Address = s.local
		if protocol == netstate.TCP {
			used[i].Waiting, used[i].Full = int(s.waiting), s.waiting > s.backlog // as in sk_acceptq_is_full
		}
		if ports.First == ports.Last {
			used[i].Holder = holder(s.inode)
		}
	}
	return used, errno.Wrap("list ports in use", err)
}

// Ephemeral implements Ports. It reads the sysctls ip_local_port_range and ip_local_reserved_ports.
func (p ports) Ephemeral(context.Context) (first, last uint16, reserved []netstate.PortRange, err error) {
	s, err := p.h.space("")
	if err != nil {
		return 0, 0, nil, err
	}
	defer s.release()
	text, err := s.sysctls.Read("net/ipv4/ip_local_port_range")
	if err != nil {
		return 0, 0, nil, err
	}
	if n, err := fmt.Sscan(text, &first, &last); n != 2 || err != nil || first > last {
		return 0, 0, nil, cnm.E("", cnm.Internal, fmt.Errorf("sysctl ip_local_port_range: %q is not a range", text))
	}
	if text, err = s.sysctls.Read("net/ipv4/ip_local_reserved_ports"); err != nil {
		return 0, 0, nil, err
	}
	for part := range strings.SplitSeq(text, ",") {
		low, high, isRange := strings.Cut(strings.TrimSpace(part), "-")
		if !isRange {
			high = low
		}
		from, err1 := strconv.ParseUint(low, 10, 16)
		to, err2 := strconv.ParseUint(high, 10, 16)
		if err1 == nil && err2 == nil {
			reserved = append(reserved, netstate.PortRange{First: uint16(from), Last: uint16(to)})
		}
	}
	return first, last, reserved, nil
}

func (p ports) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return p.dial(ctx, network, address, 0)
}

// DialChecked implements Ports. It dials with a socket priority that exempts the connection from network policies.
func (p ports) DialChecked(ctx context.Context, network, address string) (net.Conn, error) {
	return p.dial(ctx, network, address, nft.CheckedPriority)
}

func (p ports) dial(ctx context.Context, network, address string, priority socketPriority) (net.Conn, error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, cnm.E("dial", cnm.Invalid, err)
	}
	if p.h.isMachineResolver(to) {
		return p.h.dialMachine(ctx, network, to)
	}
	if p.h.path == "" {
		return priority.dialer().DialContext(ctx, network, address)
	}
	s, err := p.h.space("")
	if err != nil {
		return nil, err
	}
	defer s.release()
	return dial(ctx, s.namespace, network, to, priority)
}
