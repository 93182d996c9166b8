package kernel_test

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
)

// We can reserve a port even if its previous server has left connections in TIME_WAIT. As with any reserved port, no other
// socket can then bind it, and connections to it are refused.
func TestBindOverTimeWait(t *testing.T) {
	kerneltest.RequireRoot(t)
	const address = "127.0.0.1:8080"
	ports := kerneltest.NewHost(t).Ports()
	var listener net.Listener
	listen := func() (err error) {
		listener, err = net.Listen("tcp", address)
		return err
	}
	wantTaken := func(by string) {
		if _, err := ports.Bind(t.Context(), netstate.TCP, netip.MustParseAddrPort(address), false); !errors.Is(err, cnm.Exists) {
			t.Fatalf("beside %s: %v", by, err)
		}
	}
	check(t, ports.Do(listen))
	wantTaken("a server")
	client, err := ports.Dial(t.Context(), "tcp", address)
	check(t, err)
	served, err := listener.Accept()
	check(t, err)
	check(t, served.Close())
	_, err = io.ReadAll(client)
	check(t, errors.Join(err, client.Close(), listener.Close()))

	socket, err := ports.Bind(t.Context(), netstate.TCP, netip.MustParseAddrPort(address), false)
	check(t, err)
	wantTaken("a reservation")
	if err := ports.Do(listen); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("a server on the reserved port: %v", err)
	}
	if _, err := ports.Dial(t.Context(), "tcp", address); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a client of the reserved port: %v", err)
	}
	check(t, socket.Close())
}
