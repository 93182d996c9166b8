package conntrack_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/conntrack"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// dialFromFixedPort connects to the host's port 5300, always from the same source port.
func (w *world) dialFromFixedPort(host netip.Addr) (conn *net.TCPConn, err error) {
	err = kerneltest.Do(w.lan.Neighbor, func() error {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{Port: 40000}, Timeout: kerneltest.Limit}
		c, err := dialer.Dial("tcp", netip.AddrPortFrom(host, 5300).String())
		conn, _ = c.(*net.TCPConn)
		return err
	})
	return conn, err
}

// withIdleConnection calls test for each IP family, with a connection to a backend that has been replaced. The host has
// a stateful firewall.
func withIdleConnection(t *testing.T, test func(t *testing.T, w *world, host netip.Addr, conn *net.TCPConn)) {
	w := newWorld(t)
	run(t, w.lan.Host, "add chain inet test input { type filter hook input priority 0; }\n"+
		"add rule inet test input meta l4proto tcp ct state != established drop", "nft", "-f", "-")
	check(t, kerneltest.Do(w.containers["1"], func() error {
		listener, err := net.Listen("tcp", ":80")
		if err == nil {
			t.Cleanup(func() { check(t, listener.Close()) })
		}
		return err
	}))
	for _, address := range []string{kerneltest.HostIPv4, kerneltest.HostIPv6} {
		t.Run(address, func(t *testing.T) {
			host := netip.MustParseAddr(address)
			w.publish("tcp dport 5300 dnat ip to 172.18.1.2:80", "tcp dport 5300 dnat ip6 to [fd00:1::2]:80")
			conn, err := w.dialFromFixedPort(host)
			check(t, err)
			defer func() { _ = conn.Close() }()
			w.publish("tcp dport 5300 dnat ip to 172.18.2.2:53", "tcp dport 5300 dnat ip6 to [fd00:2::2]:53")
			test(t, w, host, conn)
		})
	}
}

func translated(c *conntrack.Tracked) bool { return c.Backend.IsValid() }

func (w *world) wantReset(t *testing.T, conn net.Conn) {
	t.Helper()
	_, err := io.WriteString(conn, "?")
	check(t, errors.Join(err, conn.SetDeadline(time.Now().Add(kerneltest.Limit))))
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, unix.ECONNRESET) {
		t.Errorf("got %v, want a reset\n%s", err, w.list())
	}
}

func TestResetAnswersTheNextSegment(t *testing.T) {
	withIdleConnection(t, func(t *testing.T, w *world, host netip.Addr, conn *net.TCPConn) {
		check(t, w.conn.Reset(t.Context(), []netip.Addr{host}, translated))
		w.wantReset(t, conn)
	})
}

// A segment that arrives between an entry's deletion and its replacement creates an entry without DNAT if the service
// is gone. The selector does not recognize that entry.
func TestResetReplacesAnEntryCreatedMeanwhile(t *testing.T) {
	withIdleConnection(t, func(t *testing.T, w *world, host netip.Addr, conn *net.TCPConn) {
		check(t, w.conn.Reset(t.Context(), []netip.Addr{host}, func(c *conntrack.Tracked) bool {
			if translated(c) {
				w.insert(fmt.Sprint("tcp ", conn.LocalAddr(), " > ", c.To))
			}
			return translated(c)
		}))
		w.wantReset(t, conn)
	})
}

// No segment of the old connection arrives if another host resets it first, or if the client is gone.
func TestResetLetsANewConnectionReuseThePort(t *testing.T) {
	withIdleConnection(t, func(t *testing.T, w *world, host netip.Addr, old *net.TCPConn) {
		check(t, w.conn.Reset(t.Context(), []netip.Addr{host}, translated))
		raw, err := old.SyscallConn()
		check(t, err)
		// A socket in repair mode closes without sending a segment.
		check(t, raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_REPAIR, 1) }))
		check(t, errors.Join(err, old.Close()))

		conn, err := w.dialFromFixedPort(host)
		if err != nil {
			t.Fatalf("%v\n%s", err, w.list())
		}
		check(t, errors.Join(conn.SetLinger(0), conn.Close()))
	})
}

// The kernel replaces a closed connection's entry at the next SYN, unless the server has aborted that connection.
func TestResetLetsANewConnectionReuseThePortOfAnAbortedOne(t *testing.T) {
	w := newWorld(t)

	for _, address := range []string{kerneltest.HostIPv4, kerneltest.HostIPv6} {
		t.Run(address, func(t *testing.T) {
			var listener net.Listener
			check(t, kerneltest.Do(w.containers["1"], func() (err error) {
				listener, err = net.Listen("tcp", ":80")
				return err
			}))

			host := netip.MustParseAddr(address)
			w.publish("tcp dport 5300 dnat ip to 172.18.1.2:80", "tcp dport 5300 dnat ip6 to [fd00:1::2]:80")
			old, err := w.dialFromFixedPort(host)
			check(t, err)

			served, err := listener.Accept()
			check(t, errors.Join(err, listener.Close()))
			check(t, errors.Join(served.(*net.TCPConn).SetLinger(0), served.Close(), old.SetDeadline(time.Now().Add(kerneltest.Limit))))
			if _, err := old.Read(make([]byte, 1)); !errors.Is(err, unix.ECONNRESET) {
				t.Fatalf("got %v, want a reset", err)
			}
			check(t, old.Close())

			w.publish("tcp dport 5300 dnat ip to 172.18.2.2:53", "tcp dport 5300 dnat ip6 to [fd00:2::2]:53")
			check(t, w.conn.Reset(t.Context(), []netip.Addr{host}, translated))

			conn, err := w.dialFromFixedPort(host)
			if err != nil {
				t.Fatalf("%v\n%s", err, w.list())
			}
			check(t, errors.Join(conn.SetLinger(0), conn.Close()))
		})
	}
}
