package agent

import (
	"errors"
	"io"
	"net"
	"sync"
	"time"
)

// stream is a connection that consists of two pipes. It has no deadlines.
type stream struct {
	io.Reader
	writer io.WriteCloser
	close  func()
}

// NewStream returns a connection that can be half-closed. The first call of its Close method closes w, and then calls closed.
func NewStream(r io.Reader, w io.WriteCloser, closed func()) net.Conn {
	return &stream{Reader: r, writer: w, close: sync.OnceFunc(closed)}
}

// Write implements net.Conn.
func (s *stream) Write(text []byte) (int, error) { return s.writer.Write(text) }

// CloseWrite half-closes the connection, so that a command in a container sees EOF on its standard input.
func (s *stream) CloseWrite() error { return s.writer.Close() }

// Close implements net.Conn.
func (s *stream) Close() error {
	_ = s.writer.Close() // CloseWrite may have closed it
	s.close()
	return nil
}

// LocalAddr implements net.Conn.
func (*stream) LocalAddr() net.Addr { return &net.UnixAddr{Net: "unix"} }

// RemoteAddr implements net.Conn.
func (s *stream) RemoteAddr() net.Addr { return s.LocalAddr() }

// SetDeadline implements net.Conn.
func (*stream) SetDeadline(time.Time) error { return errors.ErrUnsupported }

// SetReadDeadline implements net.Conn.
func (*stream) SetReadDeadline(time.Time) error { return errors.ErrUnsupported }

// SetWriteDeadline implements net.Conn.
func (*stream) SetWriteDeadline(time.Time) error { return errors.ErrUnsupported }
