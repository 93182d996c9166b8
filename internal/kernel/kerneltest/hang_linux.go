package kerneltest

import (
	"errors"
	"fmt"
	"net"

	"golang.org/x/sys/unix"
)

// Hang simulates a TCP server that has stopped accepting connections. It listens on a port in the namespace, and fills the
// accept queue, so that new connections time out until stop is called.
func Hang(namespace string, port uint16) (stop func() error, _ error) {
	var listener *net.TCPListener
	var waiting net.Conn
	err := Do(namespace, func() (err error) {
		if listener, err = net.ListenTCP("tcp", &net.TCPAddr{Port: int(port)}); err != nil {
			return err
		}
		raw, err := listener.SyscallConn()
		if err != nil {
			return errors.Join(err, listener.Close())
		}
		controlErr := raw.Control(func(fd uintptr) { err = unix.Listen(int(fd), 0) }) // such a queue holds one connection
		if err = errors.Join(controlErr, err); err == nil {
			waiting, err = net.DialTimeout("tcp", fmt.Sprint("127.0.0.1:", port), Limit)
		}
		if err != nil {
			return errors.Join(err, listener.Close())
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("hang at port %d: %w", port, err)
	}
	return func() error { return errors.Join(CloseListener(listener), waiting.Close()) }, nil
}
