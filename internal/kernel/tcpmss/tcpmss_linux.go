package tcpmss

import (
	"errors"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// Limit sets the MSS, in bytes, of a socket that has yet to connect, or of a listener's later connections. The handshake
// announces it, so it holds in both directions whatever the peer has set. Most kernels refuse it for Multipath TCP.
func Limit(socket syscall.RawConn, bytes int) (err error) {
	controlErr := socket.Control(func(fd uintptr) {
		err = os.NewSyscallError("set TCP_MAXSEG", unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG, bytes))
	})
	return errors.Join(controlErr, err)
}
