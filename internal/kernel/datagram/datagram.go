// Package datagram reads a batch of UDP datagrams with one system call, and sends the replies with another.
package datagram

import (
	"net"
	"net/netip"
	"time"
)

const (
	// Largest is the size in bytes of the largest datagram that is read without truncation.
	Largest = 4096
	// most is the maximum number of datagrams in a batch.
	most = 16
)

// Conn is the UDP socket of a request-response server.
type Conn interface {
	// Exchange waits for datagrams, calls the answer callback for each one, and sends the replies. The callback appends
	// its reply to the out buffer; an empty reply is not sent. Datagrams longer than Largest are truncated. After
	// Close, Exchange returns net.ErrClosed.
	Exchange(answer func(out, msg []byte, from netip.AddrPort) []byte) error
	// WriteToUDPAddrPort sends a delayed reply. It may be called from any goroutine.
	WriteToUDPAddrPort(msg []byte, to netip.AddrPort) (int, error)
	// SetReadDeadline sets the time at which Exchange stops waiting.
	SetReadDeadline(time.Time) error
	Close() error
}

// New wraps a socket in a Conn. The Conn makes one system call per datagram if the socket has no file descriptor or the
// system is not Linux.
func New(conn net.PacketConn) Conn {
	if c := newBursting(conn); c != nil {
		return c
	}
	return &single{PacketConn: conn}
}

type single struct {
	net.PacketConn
	in  [Largest]byte
	out []byte
}

// Exchange implements Conn. It reads one datagram and sends its reply, if there is one.
func (s *single) Exchange(answer func(out, msg []byte, from netip.AddrPort) []byte) error {
	n, from, err := s.ReadFrom(s.in[:])
	if err != nil {
		return err
	}
	sender, ok := from.(*net.UDPAddr)
	if !ok {
		return nil
	}
	if out := answer(s.out[:0], s.in[:n], sender.AddrPort()); len(out) > 0 {
		s.out = out
		_, _ = s.WriteTo(out, from) // if the reply is lost, the client retries
	}
	return nil
}

// WriteToUDPAddrPort sends one datagram to the given address.
func (s *single) WriteToUDPAddrPort(msg []byte, to netip.AddrPort) (int, error) {
	return s.WriteTo(msg, net.UDPAddrFromAddrPort(to))
}
