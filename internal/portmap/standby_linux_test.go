package portmap_test

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/portmap"
)

// echoes sends a byte to the server's end of a connection and back.
func echoes(client, server net.Conn) error {
	b, deadline := []byte{0}, time.Now().Add(kerneltest.Limit)
	for _, pair := range [][2]net.Conn{{client, server}, {server, client}} {
		_, err := pair[0].Write(b)
		if err = errors.Join(err, pair[1].SetReadDeadline(deadline)); err == nil {
			_, err = io.ReadFull(pair[1], b)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func TestStandbyKeepsConnections(t *testing.T) {
	var standby portmap.Standby
	old := newFixture(t)
	old.UseStandby(&standby)
	var target net.Listener
	ok := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ok(kerneltest.Do(old.path, func() (err error) { target, err = net.Listen("tcp", "127.0.0.1:9999"); return err }))
	t.Cleanup(func() { _ = target.Close() })
	connect := func(address string) (client, server net.Conn) {
		t.Helper()
		ok(kerneltest.Do(old.path, func() (err error) { client, err = net.Dial("tcp", address); return err }))
		server, err := target.Accept()
		ok(err)
		t.Cleanup(func() { _, _ = client.Close(), server.Close() })
		return client, server
	}
	port := func(number uint16) []cnm.PortBinding {
		return []cnm.PortBinding{{Protocol: tcp, Port: 9999, IP: loopback, HostIP: any6, HostPort: number, Proxy: true}}
	}
	stays, goes := old.must(t, "stays", port(80)), old.must(t, "goes", port(81))
	ok(errors.Join(stays.Serve(), goes.Serve()))
	keptClient, keptServer := connect("[::1]:80")
	lostClient, lostServer := connect("[::1]:81")

	release := standby.Hold()
	stays.Release()
	goes.Release()
	ok(echoes(keptClient, keptServer))
	host, err := kernel.Open(kernel.Options{HostNamespace: old.path, Instance: "next"})
	ok(err)
	t.Cleanup(func() { _ = host.Close() })
	next := fixture{portmap.New(host.Ports(), slog.New(slog.DiscardHandler)), old.path}
	next.UseStandby(&standby)
	inherited, asked := next.must(t, "stays", port(80)), make(chan bool, 1)
	inherited.Check = func(cnm.PortBinding, netip.Addr) (allowed, restricted bool) { asked <- true; return true, false }
	ok(inherited.Serve())
	release()

	ok(echoes(keptClient, keptServer))
	ok(echoes(connect("[::1]:80")))
	if len(asked) == 0 {
		t.Error("the new mapper's policies are not asked about a new client")
	}
	if echoes(lostClient, lostServer) == nil {
		t.Error("a proxy that no mapper has taken over still relays")
	}
	inherited.Release()
	if echoes(keptClient, keptServer) == nil {
		t.Error("an inherited proxy outlives its reservation")
	}
	ok(errors.Join(old.listen(t, "tcp6", "[::]:80"), old.listen(t, "tcp6", "[::]:81")))
}
