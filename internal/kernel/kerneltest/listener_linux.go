package kerneltest

import (
	"errors"
	"net"

	"golang.org/x/sys/unix"
)

// CloseListener closes a TCP listener, and frees its port at once. Close alone does not, if another goroutine is starting a
// program: the child has a copy of each descriptor from its fork to its exec, and the socket listens on meanwhile.
func CloseListener(listener net.Listener) error {
	tcp, isTCP := listener.(*net.TCPListener)
	if !isTCP {
		return listener.Close()
	}

	socket, err := tcp.File()
	if err != nil {
		return errors.Join(err, tcp.Close())
	}

	// Close comes first, so that a waiting Accept returns net.ErrClosed.
	return errors.Join(tcp.Close(), unix.Shutdown(int(socket.Fd()), unix.SHUT_RD), socket.Close())
}
