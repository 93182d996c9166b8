package resolver_test

import (
	"encoding/binary"
	"io"
	"net"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/util/faketime"
)

// memoryListener hands out connections without a network.
type memoryListener struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (l *memoryListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *memoryListener) Close() error {
	close(l.closed)
	return nil
}

func (l *memoryListener) Addr() net.Addr { return &net.TCPAddr{} }

// TestIdleConnectionsEnd has clients that keep a connection by TCP without need.
func TestIdleConnectionsEnd(t *testing.T) {
	raw, err := question("web", dns.TypeA).Pack()
	if err != nil {
		t.Fatal(err)
	}
	query := append(binary.BigEndian.AppendUint16(nil, uint16(len(raw))), raw...)
	for _, test := range []struct {
		name   string
		client func(t *testing.T, conn net.Conn)
		after  time.Duration
	}{
		{"says nothing", func(*testing.T, net.Conn) {}, 10 * time.Second},
		{"is silent after a query", func(t *testing.T, conn net.Conn) {
			time.Sleep(3 * time.Second)
			_, _ = conn.Write(query)
			next(t, conn)
		}, 13 * time.Second},
		{"sends a byte now and then", func(_ *testing.T, conn net.Conn) {
			for _, b := range query {
				time.Sleep(time.Second)
				if _, err := conn.Write([]byte{b}); err != nil {
					return
				}
			}
		}, 10 * time.Second},
		{"reads nothing", func(_ *testing.T, conn net.Conn) {
			_, _ = conn.Write(query)
			time.Sleep(time.Minute)
		}, 5 * time.Second},
	} {
		t.Run(test.name, func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				l := &memoryListener{conns: make(chan net.Conn), closed: make(chan struct{})}
				s := resolver.Serve(nil, l, resolver.Options{View: fixed(small())})
				here, there := net.Pipe()
				l.conns <- there
				faketime.Wait()
				time.AfterFunc(test.after-time.Millisecond, func() {
					if got := s.Statistics().Connections; got != 1 {
						t.Errorf("%d connections before %v, want 1", got, test.after)
					}
				})
				time.AfterFunc(test.after+time.Millisecond, func() {
					if got := s.Statistics().Connections; got != 0 {
						t.Errorf("%d connections after %v, want none", got, test.after)
					}
				})
				test.client(t, here)
				_, _ = io.Copy(io.Discard, here) // until the server closes it
				time.Sleep(time.Second)
				_, _ = here.Close(), s.Close()
			})
		})
	}
}
