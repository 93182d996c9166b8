package kernel

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/rootless"
	"github.com/docker/libnetwork/internal/netstate"
)

// socketCall is a function like socket(2), which may create the socket in another namespace.
type socketCall func(family, kind, protocol int) (int, error)

// pastaRelease is how long pasta may keep a port bound after its listener has closed. It checks only once a second.
const pastaRelease = 3 * time.Second

// bindRootless binds a published port for a rootless daemon. A TCP port on the wildcard address is bound in the
// daemon's own namespace, once it is known to be free on the machine: pasta then forwards it from all of the machine's
// addresses, and keeps the client's address. All other ports are bound directly in the machine's namespace.
func bindRootless(ctx context.Context, protocol netstate.Protocol, address netip.AddrPort, admit bool) (*os.File, error) {
	if protocol == netstate.SCTP {
		return nil, unix.EPROTONOSUPPORT
	}
	byPasta := protocol == netstate.TCP && address.Addr().IsUnspecified()
	if byPasta && !admit {
		return bind(unix.Socket, protocol, address, admit)
	}
	ctx, cancel := context.WithTimeout(ctx, pastaRelease)
	defer cancel()
	whenReleased := func(open socketCall) (*os.File, error) {
		for ; ; time.Sleep(pastaRelease / 60) {
			socket, err := bind(open, protocol, address, admit)
			if !errors.Is(err, unix.EADDRINUSE) || !admit || protocol != netstate.TCP || ctx.Err() != nil {
				return socket, err
			}
		}
	}
	socket, err := whenReleased(rootless.Socket)
	if err != nil || !byPasta {
		return socket, err
	}
	if err := socket.Close(); err != nil {
		return nil, err
	}
	return whenReleased(unix.Socket)
}

// isMachineResolver reports whether a rootless daemon must leave its namespace to reach a name server.
func isMachineResolver(to netip.AddrPort) bool {
	return to.Port() == 53 && to.Addr().IsLoopback() && rootless.Active()
}

// dialMachine connects from the machine's real network namespace, outside the rootless daemon's own.
func dialMachine(ctx context.Context, network string, to netip.AddrPort) (net.Conn, error) {
	kind := unix.SOCK_DGRAM
	if network == "tcp" {
		kind = unix.SOCK_STREAM
	}
	socket, err := beginConnecting(rootless.Socket, kind, to, 0)
	if err != nil {
		return nil, err
	}
	defer socket.Close() //nolint:errcheck // the connection has a descriptor of its own
	if err := awaitConnection(ctx, socket); err != nil {
		return nil, err
	}
	return net.FileConn(socket)
}
