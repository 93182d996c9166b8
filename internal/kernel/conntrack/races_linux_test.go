package conntrack_test

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/conntrack"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// newRaceWorld returns a world in which port 5300 leads to an echo server in container 1, and port 80 of container 2 has one
// too. The chain "hold" sees packets before conntrack does.
func newRaceWorld(t *testing.T) *world {
	w := newWorld(t)
	w.change("add chain inet test hold { type filter hook prerouting priority raw; }")
	w.publish("tcp dport 5300 dnat ip to 172.18.1.2:80")

	for _, namespace := range w.containers {
		var listener net.Listener
		check(t, kerneltest.Do(namespace, func() (err error) {
			listener, err = net.Listen("tcp", ":80")
			return err
		}))
		t.Cleanup(func() { check(t, listener.Close()) })

		go serveOneEcho(listener)
	}

	return w
}

// serveOneEcho returns one byte to each client in turn, and hangs up.
func serveOneEcho(listener net.Listener) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}

		_, _ = io.CopyN(conn, conn, 1) // the client notices a failure
		_ = conn.Close()
	}
}

func (w *world) change(commands ...string) {
	w.t.Helper()
	run(w.t, w.lan.Host, strings.Join(commands, "\n"), "nft", "-f", "-")
}

// awaitEntry waits until the host has a conntrack entry in a TCP state.
func (w *world) awaitEntry(state string) {
	w.t.Helper()

	for range kerneltest.Poll(kerneltest.Limit) {
		if strings.Contains(run(w.t, w.lan.Host, "", "conntrack", "--dump"), " "+state+" ") {
			return
		}
	}
	w.t.Fatalf("no entry is in state %s:\n%s", state, w.list())
}

// afterNextDump calls a function between the next dump and the requests that follow from it.
func (w *world) afterNextDump(happen func()) {
	w.wire.Trouble(conntrack.Dump, func(receive func() ([]byte, error)) ([]byte, error) {
		entries, err := receive()
		happen()
		return entries, err
	})
}

// dialUnanswered starts a connection, and drops its SYN-ACKs until the chain "hold" is flushed. The returned function waits
// until the client is connected.
func (w *world) dialUnanswered(t *testing.T) (await func() net.Conn) {
	w.change("add rule inet test hold ip saddr 172.18.1.2 drop")

	var conn *net.TCPConn
	dialed := make(chan error, 1)
	go func() {
		var err error
		conn, err = w.dialFromFixedPort(netip.MustParseAddr(kerneltest.HostIPv4))
		dialed <- err
	}()
	w.awaitEntry("SYN_SENT")

	return func() net.Conn {
		check(t, <-dialed)
		t.Cleanup(func() { _ = conn.Close() })
		return conn
	}
}

// wantEcho checks that a connection works, and reads until the server has hung up.
func (w *world) wantEcho(conn net.Conn) {
	w.t.Helper()

	_, err := io.WriteString(conn, "?")
	check(w.t, errors.Join(err, conn.SetDeadline(time.Now().Add(kerneltest.Limit))))
	if echo, err := io.ReadAll(conn); string(echo) != "?" || err != nil {
		w.t.Errorf("got %q, %v, want the echo\n%s", echo, err, w.list())
	}
}

// unansweredDeleters returns the calls that delete the entries of unanswered connections to container 1.
func unansweredDeleters() map[string]func(*testing.T, *conntrack.Conn) {
	return map[string]func(*testing.T, *conntrack.Conn){
		"Reset": func(t *testing.T, c *conntrack.Conn) {
			host := []netip.Addr{netip.MustParseAddr(kerneltest.HostIPv4)}
			check(t, c.Reset(t.Context(), host, func(c *conntrack.Tracked) bool { return c.Unanswered }))
		},
		"Stranded": func(t *testing.T, c *conntrack.Conn) {
			_, err := c.Stranded(t.Context(), []netip.Addr{netip.MustParseAddr("172.18.1.2")})
			check(t, err)
		},
	}
}

func TestHandshakeAnsweredAfterTheDump(t *testing.T) {
	for name, deleteUnanswered := range unansweredDeleters() {
		t.Run(name, func(t *testing.T) {
			w := newRaceWorld(t)
			awaitConnection := w.dialUnanswered(t)
			w.publish("tcp dport 5300 dnat ip to 172.18.2.2:80")

			var conn net.Conn
			w.afterNextDump(func() {
				w.change("flush chain inet test hold")
				conn = awaitConnection()
			})
			deleteUnanswered(t, w.conn)

			w.wantEcho(conn)
		})
	}
}

// A SYN-ACK that comes between the check of an entry and its deletion must not complete the handshake.
func TestHandshakeAnsweredJustBeforeTheDeletion(t *testing.T) {
	for name, deleteUnanswered := range unansweredDeleters() {
		t.Run(name, func(t *testing.T) {
			w := newRaceWorld(t)
			awaitConnection := w.dialUnanswered(t)
			w.publish("tcp dport 5300 dnat ip to 172.18.2.2:80")
			w.change("add rule inet test hold tcp dport 5300 drop", "add rule inet test forward ct state invalid counter drop")

			var rejected bool
			w.wire.Trouble(conntrack.Change, func(receive func() ([]byte, error)) ([]byte, error) {
				w.change("flush chain inet test hold", "add rule inet test hold tcp dport 5300 drop")
				for range kerneltest.Poll(kerneltest.Limit) {
					if rejected = !strings.Contains(run(t, w.lan.Host, "", "nft", "list chain inet test forward"), "packets 0 "); rejected {
						break
					}
				}
				return receive()
			})
			deleteUnanswered(t, w.conn)
			if !rejected {
				t.Error("conntrack has not rejected the server's next SYN-ACK")
			}

			w.change("flush chain inet test hold")
			w.wantEcho(awaitConnection())
		})
	}
}

// A new connection from the same port replaces the entry of a closed one, and usually gets the same ID.
func TestPortReusedAfterTheDump(t *testing.T) {
	w := newRaceWorld(t)
	w.wire.Age = conntrack.Old // later kernels delete the entries without a dump

	dial := func() net.Conn {
		for range kerneltest.Poll(kerneltest.Limit) { // the port is in use until the server has acknowledged the FIN
			if conn, err := w.dialFromFixedPort(netip.MustParseAddr(kerneltest.HostIPv4)); err == nil {
				return conn
			}
		}
		t.Fatal("cannot connect")
		return nil
	}

	for range 10 {
		w.publish("tcp dport 5300 dnat ip to 172.18.1.2:80")
		conn := dial()
		w.wantEcho(conn)
		check(t, conn.Close())
		w.awaitEntry("TIME_WAIT")

		w.publish("tcp dport 5300 dnat ip to 172.18.2.2:80")
		w.afterNextDump(func() { conn = dial() })
		_, err := removed(parse(t, "tcp 0.0.0.0:5300 to 172.18.1.2:80"))(t.Context(), w.conn)
		check(t, err)

		w.publish() // without its entry, the connection's next segment is refused
		w.wantEcho(conn)
		check(t, conn.Close())
		w.awaitEntry("TIME_WAIT")
	}
}
