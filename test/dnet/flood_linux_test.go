package dnet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// TestFloodOfPublishedPorts: a neighbour opens more connections to one container's ports, and
// uses more ports of UDP, than the daemon has descriptors. Other ports, other clients and
// new containers do not feel it, and afterwards the descriptors are free again. The network
// has IPv4 only, so that the daemon relays what comes by IPv6.
func TestFloodOfPublishedPorts(t *testing.T) {
	const limit = 512
	lan := kerneltest.NewLan(t)
	m := newMachine(t, lan.Host)
	m.descriptors = limit
	m.start()
	m.dnet("network", "create", "apart")
	for name, port := range map[string]string{"flooded": "8080", "quiet": "8081"} {
		m.dnet("container", "create", name, "-p", port+":80", "-p", port+":80/udp")
		m.dnet("network", "connect", "apart", name)
		kerneltest.Serve(t, m.dnet("sandbox", "key", name), name, 80)
	}
	open := func() int {
		t.Helper()
		all, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", m.daemon.Process.Pid))
		if err != nil {
			t.Fatal(err)
		}
		return len(all)
	}
	answers := func(from, name, port string) {
		t.Helper()
		for _, network := range []string{"tcp", "udp"} {
			for _, host := range []string{kerneltest.HostIPv4, kerneltest.HostIPv6} {
				answer, err := kerneltest.Ask(from, network, net.JoinHostPort(host, port), kerneltest.Limit)
				if err != nil || !strings.HasPrefix(answer, name) {
					t.Errorf("%s port %s of %s: %q, %v", network, port, host, answer, err)
				}
			}
		}
	}
	answers(lan.Neighbor, "flooded", "8080")
	before := open()

	var held []net.Conn
	for _, network := range []string{"tcp", "udp"} {
		for _, host := range []string{kerneltest.HostIPv4, kerneltest.HostIPv6} {
			held = append(held, flood(t, lan.Neighbor, network, net.JoinHostPort(host, "8080"), limit)...)
		}
	}
	if got := open(); got < before+limit/8 || got > limit*3/4 {
		t.Errorf("%d descriptors under the flood, %d before: it should have many, and leave many", got, before)
	}
	answers(lan.Neighbor, "quiet", "8081")
	answers(lan.Remote, "quiet", "8081")
	answers(lan.Remote, "flooded", "8080")
	for i := range 5 {
		name := fmt.Sprint("new", i)
		m.dnet("container", "create", name, "-p", "80")
		m.dnet("network", "connect", "apart", name)
	}
	// Hundreds of connections were refused.
	if lines := strings.Count(m.daemon.log.String(), "userland proxy"); lines == 0 || lines > 5 {
		t.Errorf("%d lines of the log report the flood, want one in a while:\n%s", lines, m.daemon.log)
	}
	for i := range 5 {
		m.dnet("container", "rm", fmt.Sprint("new", i))
	}
	for _, conn := range held {
		_ = conn.Close()
	}
	// The end of UDP traffic cannot be seen: its sockets stay for a while.
	m.await("the descriptors", func() error {
		if got := open(); got > before+limit/3 {
			return fmt.Errorf("%d are open, %d were before", got, before)
		}
		return nil
	}, m.daemon.log)
}

// flood opens connections, as many as it gets.
func flood(t *testing.T, namespace, network, address string, count int) []net.Conn {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	var held []net.Conn
	err := kerneltest.Do(namespace, func() error {
		for range count {
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			if errors.Is(err, syscall.ECONNRESET) {
				continue // refused at once
			}
			if err != nil {
				return err
			}
			_, _ = conn.Write([]byte("?"))
			held = append(held, conn)
		}
		return nil
	})
	t.Cleanup(func() {
		for _, conn := range held {
			_ = conn.Close()
		}
	})
	if err != nil {
		t.Errorf("%s to %s: after %d connections: %v", network, address, len(held), err)
	}
	return held
}
