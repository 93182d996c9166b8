package proxy_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/portmap/proxy"
)

// small is a budget of 16 clients.
func small() *proxy.Budget { return proxy.NewBudget(64) }

// from returns a dialer of another client on the loopback.
func from(address string) *net.Dialer {
	return &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(address)}, Timeout: waitLimit}
}

// echoes reports whether the target answers over the connection.
func echoes(conn net.Conn) error {
	_ = conn.SetDeadline(time.Now().Add(waitLimit))
	if _, err := conn.Write([]byte("x")); err != nil {
		return err
	}
	_, err := io.ReadFull(conn, make([]byte, 1))
	return err
}

func echo(conn *net.TCPConn) {
	_, _ = io.Copy(conn, conn)
	_ = conn.Close()
}

func TestBudgetSize(t *testing.T) {
	for descriptors, want := range map[int]int{0: 32768, 1: 1, 1024: 256, 20000: 5000, 1 << 20: 32768} {
		if got := proxy.NewBudget(descriptors).Size(); got != want {
			t.Errorf("of %d descriptors: %d clients, want %d", descriptors, got, want)
		}
	}
}

// TestTCPFlood: a client has opened more connections than there may be. Another client of the
// port, and this one at another port, are served; what was there before goes on.
func TestTCPFlood(t *testing.T) {
	budget, log := small(), new(lines)
	target := listenTCP(t, "127.0.0.1:0", echo)
	options := func(quota *proxy.Quota) proxy.Options {
		return proxy.Options{Quota: quota, Log: slog.New(slog.NewTextHandler(log, nil))}
	}
	flooded, address := startTCP(t, target, options(budget.Quota()))
	old := dial(t, "tcp", address)
	if err := echoes(old); err != nil {
		t.Fatal(err)
	}
	for range 10 * budget.Size() {
		conn, err := from("127.0.0.1").Dial("tcp", address)
		if err == nil {
			t.Cleanup(func() { _ = conn.Close() })
		} else if !errors.Is(err, syscall.ECONNRESET) {
			t.Fatal(err)
		}
	}
	kerneltest.Await(t, "the rest is refused", func() bool {
		s := flooded.Statistics()
		return s.Open == int64(budget.Size()) && s.Refused == int64(9*budget.Size()+1)
	})
	for i, client := range []string{"127.0.0.2", "127.0.1.1"} {
		conn, err := from(client).Dial("tcp", address)
		if err == nil {
			err = echoes(conn)
			defer conn.Close() //nolint:errcheck // nothing to lose
		}
		if err != nil {
			t.Errorf("another client, %s: %v", client, err)
		}
		if got := flooded.Statistics().Displaced; got != int64(i+1) {
			t.Errorf("%d were displaced, want %d", got, i+1)
		}
	}
	_, other := startTCP(t, target, options(budget.Quota()))
	for range 5 {
		if err := echoes(dial(t, "tcp", other)); err != nil {
			t.Errorf("another container's port: %v", err)
		}
	}
	if err := echoes(old); err != nil {
		t.Errorf("a connection that was there before: %v", err)
	}
	if got := log.count("refuses"); got != 1 {
		t.Errorf("%d lines of the log say so, want 1", got)
	}
}

// lines is a log.
type lines struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *lines) count(of string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), of)
}

// TestHalfClosedEnds: a connection that one side has closed ends when the other says nothing,
// whichever side that is, and one that is open on both sides does not.
func TestHalfClosedEnds(t *testing.T) {
	const idle = 50 * time.Millisecond
	still := func(*net.TCPConn) {}
	for name, test := range map[string]struct{ server, client func(*net.TCPConn) }{
		"the client closes":              {still, func(conn *net.TCPConn) { _ = conn.Close() }},
		"the client says that it is all": {still, func(conn *net.TCPConn) { _ = conn.CloseWrite() }},
		"the server closes":              {func(conn *net.TCPConn) { _ = conn.Close() }, still},
		"the server says that it is all": {func(conn *net.TCPConn) { _ = conn.CloseWrite() }, still},
	} {
		t.Run(name, func(t *testing.T) {
			_, address := startTCP(t, listenTCP(t, "127.0.0.1:0", echo), proxy.Options{IdleHalfClosed: idle})
			healthy := dial(t, "tcp", address)
			p, address := startTCP(t, listenTCP(t, "127.0.0.1:0", func(conn *net.TCPConn) {
				test.server(conn)
				<-t.Context().Done()
				_ = conn.Close()
			}), proxy.Options{IdleHalfClosed: idle})
			for range 20 {
				test.client(dial(t, "tcp", address).(*net.TCPConn))
			}
			kerneltest.Await(t, "all have been taken, and have ended", func() bool { s := p.Statistics(); return s.Total == 20 && s.Open == 0 })
			if err := echoes(healthy); err != nil {
				t.Errorf("a connection that is open on both sides, after longer silence: %v", err)
			}
		})
	}
}

// TestHalfClosedGoesOn: an answer may take longer than the bound, as long as some of it comes
// now and then, and however long the client takes to read it.
func TestHalfClosedGoesOn(t *testing.T) {
	const idle = 1500 * time.Millisecond
	rest := random(8 << 20) // more than fits into the sockets on the way
	_, address := startTCP(t, listenTCP(t, "127.0.0.1:0", func(conn *net.TCPConn) {
		defer conn.Close() //nolint:errcheck // the client looks at what it got
		_, _ = io.Copy(io.Discard, conn)
		for start := time.Now(); time.Since(start) < idle*5/4; time.Sleep(idle / 10) {
			_, _ = conn.Write([]byte("x"))
		}
		_, _ = conn.Write(rest)
	}), proxy.Options{IdleHalfClosed: idle})
	conn := dial(t, "tcp", address)
	if err := conn.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	first := make([]byte, 64<<10) // the end of which is in the rest
	if _, err := io.ReadFull(conn, first); err != nil {
		t.Fatalf("while it comes slowly: %v", err)
	}
	time.Sleep(idle * 5 / 4) // this is what is tried: a client that does not read
	got, err := io.ReadAll(conn)
	if got = append(first, got...); err != nil || !bytes.HasSuffix(got, rest) {
		t.Errorf("got %d bytes and %v, want %d at the end", len(got), err, len(rest))
	}
}

// TestUDPFlood: one address uses many ports. The flows of another client stay.
func TestUDPFlood(t *testing.T) {
	target := echoUDP(t, "127.0.0.1:0")
	budget := small()
	const most = 8
	flooded, port := startUDP(t, "udp4", net.IPv4zero, addressOf(target), proxy.Options{MaxUDPClients: most, Quota: budget.Quota()})
	address := netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), port).String()
	client := func(local string) net.Conn {
		conn, err := (&net.Dialer{LocalAddr: &net.UDPAddr{IP: net.ParseIP(local)}}).Dial("udp", address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		return conn
	}
	honest := []net.Conn{client("127.0.0.2"), client("127.0.0.2"), client("127.0.1.1")}
	var seen []string
	for _, conn := range honest {
		as, _ := ask(t, conn, "before")
		seen = append(seen, as)
	}
	for i := range 5 * most {
		if _, said := ask(t, client("127.0.0.1"), fmt.Sprint(i)); said != fmt.Sprint(i) {
			t.Errorf("answer %q to %d", said, i)
		}
	}
	for i, conn := range honest {
		if as, _ := ask(t, conn, "after"); as != seen[i] {
			t.Errorf("client %s is seen as %s, before the flood as %s", conn.LocalAddr(), as, seen[i])
		}
	}
	if got := flooded.Statistics(); got.Open != most || got.Displaced != int64(5*most+len(honest)-most) {
		t.Errorf("statistics %+v, want %d clients", got, most)
	}
}

// TestUDPClientsAreCheap: the memory of a client is that of a goroutine and a socket, and not
// that of the largest datagram.
func TestUDPClientsAreCheap(t *testing.T) {
	const clients = 500
	target := echoUDP(t, "127.0.0.1:0")
	p, port := startUDP(t, "udp4", net.IPv4(127, 0, 0, 1), addressOf(target), proxy.Options{})
	address := netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), port).String()
	used := func() uint64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.HeapAlloc + m.StackInuse
	}
	before := used()
	for range clients {
		conn, err := net.Dial("udp", address)
		if err != nil {
			t.Fatal(err)
		}
		ask(t, conn, strings.Repeat("x", 1400))
		_ = conn.Close()
	}
	if got := p.Statistics().Open; got < clients*9/10 { // some may have had the same port
		t.Errorf("%d clients, want %d", got, clients)
	}
	const most = 16 << 10
	if each := (int64(used()) - int64(before)) / clients; each > most {
		t.Errorf("a client takes %d bytes, want %d at most", each, most)
	}
}
