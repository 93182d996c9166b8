package hangup

import (
	"errors"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// Seen reports whether the peer has closed or reset conn. It consumes no data, so other readers are not disturbed, and
// it returns false while unread data remains. It also returns false if conn is not a socket, or is closed locally.
func Seen(conn net.Conn) bool {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return false
	}
	seen := false
	err = raw.Control(func(fd uintptr) { seen = peek(int(fd)) })
	return err == nil && seen
}

// peek reports whether a non-blocking MSG_PEEK finds EOF or a connection error (recv(2)).
func peek(fd int) bool {
	var b [1]byte
	n, _, err := unix.Recvfrom(fd, b[:], unix.MSG_PEEK|unix.MSG_DONTWAIT)
	if err != nil {
		return !errors.Is(err, unix.EAGAIN) && !errors.Is(err, unix.EINTR)
	}
	return n == 0
}
