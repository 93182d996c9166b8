package daemon

import (
	"io"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/util/connlimit"
)

func TestMostClients(t *testing.T) {
	for _, test := range [][3]int{{1024, 0, 1024}, {1024, 1 << 20, 1024}, {1024, 1024, 128}, {7, 1024, 7}, {1024, 3, 1}} {
		if got := maxClients(test[0], test[1]); got != test[2] {
			t.Errorf("%d configured, %d descriptors: got %d, want %d", test[0], test[1], got, test[2])
		}
	}
}

// TestTCPDoesNotKeepOthersOut: a client by TCP that takes all connections gets an error for the
// next one, and clients of the Unix socket get theirs.
func TestTCPDoesNotKeepOthersOut(t *testing.T) {
	const most = 8
	clients := connlimit.New(most)
	serve := func(network, address string) (string, <-chan net.Conn) {
		l, err := net.Listen(network, address)
		if err != nil {
			t.Fatal(err)
		}
		limited := limitedListener{Listener: l, level: clients.Below(0), most: most, plain: true}
		accepted, done := make(chan net.Conn, 10*most), make(chan struct{})
		go func() {
			defer close(done)
			for {
				conn, err := limited.Accept()
				if err != nil {
					return
				}
				accepted <- conn
			}
		}()
		t.Cleanup(func() { _ = l.Close(); <-done })
		return l.Addr().String(), accepted
	}
	dial := func(network, address string) net.Conn {
		conn, err := net.Dial(network, address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		_ = conn.SetDeadline(time.Now().Add(30 * time.Second))
		return conn
	}
	take := func(accepted <-chan net.Conn) net.Conn {
		t.Helper()
		select {
		case conn := <-accepted:
			return conn
		case <-time.After(30 * time.Second):
			t.Fatal("a client gets no place")
			return nil
		}
	}
	tcp, byTCP := serve("tcp", "127.0.0.1:0")
	local, byUnix := serve("unix", filepath.Join(t.TempDir(), "s"))
	for range most {
		dial("tcp", tcp)
		take(byTCP)
	}
	if text, err := io.ReadAll(dial("tcp", tcp)); !strings.Contains(string(text), "503") || !strings.Contains(string(text), "too many connections") {
		t.Errorf("one too many gets %q, %v", text, err)
	}
	var taken []net.Conn
	for range most / 2 {
		dial("unix", local)
		taken = append(taken, take(byUnix))
	}
	// A place is free again when its connection is closed.
	for _, conn := range taken {
		_ = conn.Close()
	}
	for range most / 2 {
		dial("tcp", tcp)
		take(byTCP)
	}
}
