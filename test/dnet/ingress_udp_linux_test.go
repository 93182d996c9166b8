package dnet

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// udpFlow opens a socket that keeps its port for the rest of the test.
func udpFlow(t *testing.T, namespace, address string) (conn net.Conn) {
	t.Helper()
	err := kerneltest.Do(namespace, func() (err error) {
		conn, err = net.Dial("udp", address)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// flowsReach waits until a backend answers on each socket. The datagrams keep the conntrack entries from expiring.
func (m *machine) flowsReach(backend string, flows ...net.Conn) {
	m.t.Helper()
	m.await("answers from "+backend, func() (failed error) {
		for _, conn := range flows {
			_, _ = conn.Write([]byte("?")) // an error is about an earlier datagram
			if err := conn.SetReadDeadline(time.Now().Add(100 * time.Millisecond)); err != nil {
				return err
			}
			answer := make([]byte, 128)
			if n, err := conn.Read(answer); !strings.HasPrefix(string(answer[:n]), backend+" ") {
				failed = errors.Join(fmt.Errorf("%s answers %q", conn.RemoteAddr(), answer[:n]), err)
			}
		}
		return failed
	}, m.daemon.log)
}

// TestForwardedUDPFlowsMove checks the UDP flows that one host forwards to the backends of another.
func TestForwardedUDPFlowsMove(t *testing.T) {
	beside(t, 2)
	hosts := newCluster(t, 2)
	front, back, client := hosts[0], hosts[1], outside(t, hosts[0])
	front.dnet("network", "create", "--driver", "overlay", "--ipv6", "-o", "encrypted=false", "app")
	front.dnet("network", "create", "--driver", "overlay", "--ipv6", "-o", "encrypted=false", "other")
	front.dnet("service", "create", "--publish", "8080:80/udp", "web.app")
	open := func() []net.Conn {
		return []net.Conn{udpFlow(t, client, "192.0.2.1:8080"), udpFlow(t, client, "[2001:db8::1]:8080"), udpFlow(t, front.host, "127.0.0.1:8080")}
	}

	// The container stays on another network, so it keeps the gateway address that the flows were translated to.
	back.backend("app", "old")
	back.dnet("network", "connect", "other", "old")
	flows := open()
	front.flowsReach("old", flows...)
	back.backend("app", "new")
	back.dnet("network", "disconnect", "app", "old")
	front.flowsReach("new", flows...)

	// Flows that arrive while the table is missing are tracked without DNAT.
	back.stop(syscall.SIGKILL)
	run(t, back.host, "sh", "-ec", `nft list tables | grep -e -ingress$ | sed "s/^/delete /" | nft -f -`)
	flows = open()
	back.await("the untranslated flow", func() error {
		for _, conn := range flows {
			_, _ = conn.Write([]byte("?"))
		}
		if entries := run(t, back.host, "conntrack", "-L", "-p", "udp", "--dport", "8080"); !strings.Contains(entries, "UNREPLIED") {
			return fmt.Errorf("conntrack has %s", entries)
		}
		return nil
	}, front.daemon.log)
	back.start()
	front.flowsReach("new", flows...)
}
