package engine_test

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// The service goes with its only backend, so nobody else can answer. Its ports are a range of each kind, at addresses that are closed
// to all else, as floating ones are.
func TestDisconnectedBackendResetsConnections(t *testing.T) {
	e := openEngine(t)
	ctx, host := t.Context(), e.HostNamespace()
	fixture.Run(t, host, "sh", "-ec", "ip link set lo up; ip address add 192.0.2.1/32 dev lo; ip address add 2001:db8::1/128 dev lo")
	fixture.Run(t, host, "nft", `table inet floating { chain in { type filter hook input priority 0; ip daddr 192.0.2.1 drop; ip6 daddr 2001:db8::1 drop; }; }`)
	n := fixture.Must[*engine.Network](t)(e.EnsureNetwork(ctx, "app", engine.WithIPv6()))
	client := fixture.Must[*engine.Container](t)(e.AddContainer(ctx, "client", engine.WithNetwork(n)))
	backend := fixture.Must[*engine.Container](t)(e.AddContainer(ctx, "backend",
		engine.WithNetwork(n, engine.WithService("web"), engine.PublishService("1000-3000", "4000-4999:2000-2999"))))
	var listener net.Listener
	fixture.OK(t, kerneltest.Do(backend.Namespace(), func() (err error) { listener, err = net.Listen("tcp", ":2500"); return err }))
	defer listener.Close() //nolint:errcheck // the kernel completes the handshakes
	kerneltest.WaitIdle(t, e)

	targets := []string{"192.0.2.1:2500", "192.0.2.1:4500", "[2001:db8::1]:2500", "[2001:db8::1]:4500"}
	for _, vip := range e.Services(ctx, n.ID)[0].Addresses {
		targets = append(targets, netip.AddrPortFrom(vip, 2500).String())
	}
	var open []net.Conn
	for _, target := range targets {
		fixture.OK(t, kerneltest.Do(client.Namespace(), func() error {
			conn, err := net.DialTimeout("tcp", target, kerneltest.Limit)
			if err == nil {
				t.Cleanup(func() { _ = conn.Close() })
				open = append(open, conn)
			}
			return err
		}))
	}
	fixture.OK(t, backend.Disconnect(ctx, n))
	kerneltest.WaitIdle(t, e)
	for _, conn := range open {
		wantReset(t, conn)
	}
}

// Connections outlive their service, and must still be reset when the backend goes.
func TestBackendOfDeletedServiceResetsConnections(t *testing.T) {
	e := openEngine(t)
	ctx := t.Context()
	n := fixture.Must[*engine.Network](t)(e.EnsureNetwork(ctx, "app"))
	service := fixture.Must[*engine.Endpoint](t)(e.CreateEndpoint(ctx, engine.Endpoint{NetworkID: n.ID, Name: "web", Balanced: true}))
	client := fixture.Must[*engine.Container](t)(e.AddContainer(ctx, "client", engine.WithNetwork(n)))
	backend := fixture.Must[*engine.Container](t)(e.AddContainer(ctx, "backend", engine.WithNetwork(n, engine.WithAlias("web"))))
	var listener net.Listener
	fixture.OK(t, kerneltest.Do(backend.Namespace(), func() (err error) { listener, err = net.Listen("tcp", ":80"); return err }))
	defer listener.Close() //nolint:errcheck // the kernel completes the handshake
	kerneltest.WaitIdle(t, e)

	var conn net.Conn
	vip := netip.AddrPortFrom(e.Services(ctx, n.ID)[0].Addresses[0], 80)
	fixture.OK(t, kerneltest.Do(client.Namespace(), func() (err error) { conn, err = net.DialTimeout("tcp", vip.String(), kerneltest.Limit); return err }))
	defer conn.Close() //nolint:errcheck // it is reset
	fixture.OK(t, e.DeleteEndpoint(ctx, service, false))
	kerneltest.WaitIdle(t, e)
	fixture.OK(t, backend.Disconnect(ctx, n))
	kerneltest.WaitIdle(t, e)
	wantReset(t, conn)
}

// wantReset sends a segment, and expects a reset in answer.
func wantReset(t *testing.T, conn net.Conn) {
	t.Helper()
	fixture.OK(t, conn.SetDeadline(time.Now().Add(kerneltest.Limit)))
	_, err := io.WriteString(conn, "?")
	if err == nil {
		_, err = conn.Read(make([]byte, 1))
	}
	if !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("%s: got %v, want a reset", conn.RemoteAddr(), err)
	}
}
