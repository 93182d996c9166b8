package kernel

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/netns"
)

// socketPriority is a value of SO_PRIORITY; zero is the default.
type socketPriority int

func (p socketPriority) set(fd int) error {
	if p == 0 {
		return nil
	}
	return os.NewSyscallError("set SO_PRIORITY", unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_PRIORITY, int(p)))
}

func (p socketPriority) dialer() *net.Dialer {
	return &net.Dialer{Control: func(_, _ string, raw syscall.RawConn) (err error) {
		controlErr := raw.Control(func(fd uintptr) { err = p.set(int(fd)) })
		return errors.Join(controlErr, err)
	}}
}

// socketTurns limits the threads that create sockets in namespaces. Each caller would otherwise get a thread of its own
// whenever the kernel is slow.
var socketTurns = make(chan struct{}, 4*runtime.NumCPU())

// openSocket calls open on a thread in the namespace. The callback must not wait for the network.
func openSocket(ctx context.Context, namespace *netns.Namespace, open func() error) error {
	select {
	case socketTurns <- struct{}{}:
		defer func() { <-socketTurns }()
		return namespace.Do(open)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// dial opens a connection from a namespace. A thread enters the namespace only to create the socket, and does not wait
// there for the peer. Thousands of dials may be waiting for a dead peer, and the Go runtime aborts a process with more
// than 10,000 threads (debug.SetMaxThreads).
func dial(ctx context.Context, namespace *netns.Namespace, network string, to netip.AddrPort, priority socketPriority) (conn net.Conn, err error) {
	// A UDP dial does not wait for the peer. Package net cannot resolve a zone, because it caches the host's link names.
	if network != "tcp" && to.Addr().Zone() == "" {
		err = openSocket(ctx, namespace, func() (err error) {
			// For a literal IP address, the dialer creates its socket on the calling goroutine, and so in the
			// namespace.
			conn, err = priority.dialer().DialContext(ctx, network, to.String())
			return err
		})
		return conn, err
	}

	kind := unix.SOCK_STREAM
	if strings.HasPrefix(network, "udp") {
		kind = unix.SOCK_DGRAM
	}

	var socket *os.File
	if err = openSocket(ctx, namespace, func() (err error) {
		socket, err = beginConnecting(unix.Socket, kind, to, priority)
		return err
	}); err == nil {
		defer socket.Close() //nolint:errcheck // the connection has a descriptor of its own
		if err = awaitConnection(ctx, socket); err == nil {
			conn, err = net.FileConn(socket)
		}
	}
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Addr: net.TCPAddrFromAddrPort(to), Err: err}
	}
	return conn, nil
}

// beginConnecting creates a non-blocking socket and starts connecting it.
func beginConnecting(open socketCall, kind int, to netip.AddrPort, priority socketPriority) (*os.File, error) {
	six := &unix.SockaddrInet6{Port: int(to.Port()), Addr: to.Addr().As16()}
	family, address := unix.AF_INET6, unix.Sockaddr(six)
	if to.Addr().Is4() {
		family, address = unix.AF_INET, &unix.SockaddrInet4{Port: int(to.Port()), Addr: to.Addr().As4()}
	}
	fd, err := open(family, kind|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	socket := os.NewFile(uintptr(fd), "connection to "+to.String())
	if err := priority.set(fd); err != nil {
		return nil, errors.Join(err, socket.Close())
	}
	if six.ZoneId, err = findZone(fd, to.Addr().Zone()); err != nil {
		return nil, errors.Join(err, socket.Close())
	}
	if err := unix.Connect(fd, address); err != nil && err != unix.EINPROGRESS { //nolint:errorlint // a number of the kernel
		_ = socket.Close()
		return nil, os.NewSyscallError("connect", err)
	}
	return socket, nil
}

// findZone returns the index of the link that an IPv6 zone names in the socket's namespace, or 0 for no zone.
func findZone(fd int, zone string) (uint32, error) {
	if zone == "" {
		return 0, nil
	}
	if index, err := strconv.ParseUint(zone, 10, 32); err == nil {
		return uint32(index), nil
	}

	request, err := unix.NewIfreq(zone)
	if err == nil {
		err = unix.IoctlIfreq(fd, unix.SIOCGIFINDEX, request)
	}
	if err != nil {
		return 0, os.NewSyscallError("find the link "+zone, err)
	}
	return request.Uint32(), nil
}

// awaitConnection blocks until the connection attempt succeeds or fails, or ctx is done.
func awaitConnection(ctx context.Context, socket *os.File) error {
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { _ = socket.SetWriteDeadline(time.Unix(1, 0)) })
	defer stop()
	reason := 0
	waitErr := raw.Write(func(fd uintptr) (done bool) {
		state := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}
		if n, _ := unix.Poll(state, 0); n <= 0 { // a failed connect also makes the socket writable; a signal gives -1
			return false
		}
		reason, err = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_ERROR)
		return true
	})
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case waitErr != nil:
		return waitErr
	case err == nil && reason != 0:
		err = unix.Errno(reason)
	}
	return os.NewSyscallError("connect", err)
}
