package networkdb

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	// dialTimeout is the timeout for opening a TCP connection to a node. It keeps an unreachable node from holding up a
	// worker goroutine, but is long enough to survive two lost packets.
	dialTimeout = 3 * time.Second
	// streamTimeout is the maximum lifetime of a stream that this node opened.
	streamTimeout = 10 * time.Second
)

// meter wraps a memberlist transport to count the traffic sent. It also sets a deadline on each stream, because
// memberlist writes to streams without setting one.
type meter struct {
	memberlist.Transport
	// dial opens TCP connections to other nodes. If it is nil, the wrapped Transport opens them.
	dial                                       func(ctx context.Context, network, address string) (net.Conn, error)
	packets, packetBytes, streams, streamBytes atomic.Uint64
}

var _ memberlist.NodeAwareTransport = (*meter)(nil)

// WriteTo implements memberlist.Transport. It counts the packet and sends it through the wrapped transport.
func (m *meter) WriteTo(b []byte, address string) (time.Time, error) {
	return m.WriteToAddress(b, memberlist.Address{Addr: address})
}

// WriteToAddress implements memberlist.NodeAwareTransport. It counts the packet and sends it through the wrapped
// transport.
func (m *meter) WriteToAddress(b []byte, address memberlist.Address) (time.Time, error) {
	m.packets.Add(1)
	m.packetBytes.Add(uint64(len(b)))
	if aware, ok := m.Transport.(memberlist.NodeAwareTransport); ok {
		return aware.WriteToAddress(b, address)
	}
	return m.Transport.WriteTo(b, address.Addr)
}

// DialTimeout implements memberlist.Transport. It opens a stream whose traffic is counted and whose lifetime is
// limited.
func (m *meter) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	return m.DialAddressTimeout(memberlist.Address{Addr: address}, timeout)
}

// DialAddressTimeout implements memberlist.NodeAwareTransport. It opens a TCP connection that counts the bytes written
// to it. Dialing takes at most dialTimeout, and the connection expires after streamTimeout.
func (m *meter) DialAddressTimeout(address memberlist.Address, timeout time.Duration) (net.Conn, error) {
	timeout = min(timeout, dialTimeout)
	var conn net.Conn
	var err error
	aware, ok := m.Transport.(memberlist.NodeAwareTransport)
	switch {
	case m.dial != nil:
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		conn, err = m.dial(ctx, "tcp", address.Addr)
		cancel()
	case ok:
		conn, err = aware.DialAddressTimeout(address, timeout)
	default:
		conn, err = m.Transport.DialTimeout(address.Addr, timeout)
	}
	if err != nil {
		return nil, err
	}
	m.streams.Add(1)
	if err := conn.SetDeadline(time.Now().Add(streamTimeout)); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return &meteredConn{Conn: conn, written: &m.streamBytes}, nil
}

type meteredConn struct {
	net.Conn
	written *atomic.Uint64
}

// Write writes to the connection and counts the bytes written.
func (c *meteredConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	c.written.Add(uint64(n)) //nolint:gosec // never negative
	return n, err
}
