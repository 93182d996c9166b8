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

// pastaRelease is how long pasta, the rootless port forwarder, may keep a host port bound after the daemon has closed
// its listener. pasta checks for closed listeners only once a second.
const pastaRelease = 3 * time.Second

// machineSocket returns the function that creates sockets in the machine's network namespace. It returns nil unless the
// host is a private namespace of a rootless daemon or program.
func machineSocket(options Options) socketCall {
	switch {
	case options.PrivateHost:
		return rootless.ProcessSocket
	case rootless.Active():
		return rootless.Socket
	default:
		return nil
	}
}

// bindRootless binds a published port for a host that is a private network namespace. Most ports are bound in the
// machine's real namespace.
//
// A rootless daemon's TCP port on the wildcard address is the exception. After a check that the port is free in the real namespace, it is
// bound in the daemon's namespace. pasta then forwards the port from all of the machine's addresses, and preserves the
// client's address.
func (h *host) bindRootless(ctx context.Context, protocol netstate.Protocol, address netip.AddrPort, admit bool) (*os.File, error) {
	if protocol == netstate.SCTP {
		return nil, unix.EPROTONOSUPPORT
	}
	if !rootless.Active() {
		return bind(h.machineSocket, protocol, address, admit)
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
	socket, err := whenReleased(h.machineSocket)
	if err != nil || !byPasta {
		return socket, err
	}
	if err := socket.Close(); err != nil {
		return nil, err
	}
	return whenReleased(unix.Socket)
}

// isMachineResolver reports whether the host is rootless and the given address is a DNS server on loopback. Such a
// server is reachable only from the machine's real network namespace, not from the host's own.
func (h *host) isMachineResolver(to netip.AddrPort) bool {
	return to.Port() == 53 && to.Addr().IsLoopback() && h.machineSocket != nil
}

// dialMachine connects from the machine's real network namespace, outside the rootless host's own.
func (h *host) dialMachine(ctx context.Context, network string, to netip.AddrPort) (net.Conn, error) {
	kind := unix.SOCK_DGRAM
	if network == "tcp" {
		kind = unix.SOCK_STREAM
	}
	socket, err := beginConnecting(h.machineSocket, kind, to, 0)
	if err != nil {
		return nil, err
	}
	defer socket.Close() //nolint:errcheck // the connection has a descriptor of its own
	if err := awaitConnection(ctx, socket); err != nil {
		return nil, err
	}
	return net.FileConn(socket)
}
