package rig

import (
	"net"
	"net/netip"
	"sync"
	"time"
)

// silentSocket is a net.Conn, net.PacketConn and net.Listener that never receives anything. Unlike a real socket, it lets virtual
// time pass while a goroutine waits for it.
type silentSocket struct {
	address netip.Addr
	closed  chan struct{}
	close   func()
}

func newSilentSocket(address netip.Addr) *silentSocket {
	s := &silentSocket{address: address, closed: make(chan struct{})}
	s.close = sync.OnceFunc(func() { close(s.closed) })
	return s
}

func (s *silentSocket) wait() error {
	<-s.closed
	return net.ErrClosed
}

func (s *silentSocket) Read([]byte) (int, error)                { return 0, s.wait() }
func (s *silentSocket) ReadFrom([]byte) (int, net.Addr, error)  { return 0, nil, s.wait() }
func (s *silentSocket) Accept() (net.Conn, error)               { return nil, s.wait() }
func (*silentSocket) Write(b []byte) (int, error)               { return len(b), nil }
func (*silentSocket) WriteTo(b []byte, _ net.Addr) (int, error) { return len(b), nil }
func (*silentSocket) SetDeadline(time.Time) error               { return nil }
func (*silentSocket) SetWriteDeadline(time.Time) error          { return nil }
func (s *silentSocket) Addr() net.Addr                          { return s.LocalAddr() }
func (s *silentSocket) RemoteAddr() net.Addr                    { return s.LocalAddr() }

func (s *silentSocket) LocalAddr() net.Addr {
	return net.UDPAddrFromAddrPort(netip.AddrPortFrom(s.address, 1024))
}

// SetReadDeadline ends all reads if the deadline has passed, which is how the resolver stops. It ignores other deadlines.
func (s *silentSocket) SetReadDeadline(deadline time.Time) error {
	if !deadline.IsZero() && deadline.Before(time.Now()) {
		s.close()
	}
	return nil
}

func (s *silentSocket) Close() error {
	s.close()
	return nil
}
