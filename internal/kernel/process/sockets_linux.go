package process

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/netstate"
)

// BoundSockets returns a process's IP sockets that have a local port and no peer. It inspects the process's file
// descriptors, because /proc/net omits TCP sockets that are bound but not listening. BoundSockets needs Linux 5.6 and
// permission to ptrace the process.
func BoundSockets(pid int) ([]Socket, error) {
	op, dir := fmt.Sprintf("list sockets of process %d", pid), fmt.Sprintf("/proc/%d/fd/", pid)
	pidfd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return nil, gone(pid, err)
	}
	defer unix.Close(pidfd) //nolint:errcheck // nothing was written
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, errno.Wrap(op, err)
	}
	var out []Socket
	for _, entry := range entries {
		number, err := strconv.Atoi(entry.Name())
		if target, _ := os.Readlink(dir + entry.Name()); err != nil || !strings.HasPrefix(target, "socket:") {
			continue
		}
		fd, err := unix.PidfdGetfd(pidfd, number, 0)
		if errors.Is(err, unix.EBADF) {
			continue // the process has closed this descriptor meanwhile
		}
		if err != nil {
			return nil, errno.Wrap(op, err)
		}
		if socket, is := boundSocket(fd); is {
			out = append(out, socket)
		}
		if err := unix.Close(fd); err != nil {
			return nil, errno.Wrap(op, err)
		}
	}
	return out, nil
}

// boundSocket describes a descriptor, and reports whether it is an IP socket with a local port and no peer.
func boundSocket(fd int) (out Socket, is bool) {
	local, _ := unix.Getsockname(fd) // nil unless it is a socket
	switch local := local.(type) {
	case *unix.SockaddrInet4:
		out.Address = netip.AddrPortFrom(netip.AddrFrom4(local.Addr), uint16(local.Port))
	case *unix.SockaddrInet6:
		out.Address = netip.AddrPortFrom(netip.AddrFrom16(local.Addr).Unmap(), uint16(local.Port))
	}
	protocol, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_PROTOCOL)
	out.Protocol = netstate.Protocol(protocol)
	if protocol == unix.IPPROTO_MPTCP { // Go listens with MPTCP, which shares TCP's ports
		out.Protocol = netstate.TCP
	}
	_, unconnected := unix.Getpeername(fd)
	return out, err == nil && unconnected != nil && out.Address.Port() != 0
}
