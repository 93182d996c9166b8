//go:build unix

package proxy

import (
	"errors"
	"sync"
	"syscall"
)

// source reads from a connection into pooled buffers. It is not safe for concurrent use.
type source struct {
	raw     syscall.RawConn
	buffers *sync.Pool // of *[]byte
	// attempt is the callback for syscall.RawConn.Read. It is allocated once and reused by every call of receive. It
	// stores its results in the fields buffer, n and err.
	attempt func(fd uintptr) (done bool)
	buffer  *[]byte
	n       int
	err     error
}

func newSource(conn syscall.Conn, buffers *sync.Pool) (*source, error) {
	raw, err := conn.SyscallConn()
	s := &source{raw: raw, buffers: buffers}
	s.attempt = s.read
	return s, err
}

// receive waits for data and returns it in a buffer, which the caller returns to the pool. Zero bytes without an error
// mean the end of a stream, or an empty datagram. Unlike net.Conn.Read, it holds no buffer while it waits, so idle
// connections cost little.
func (s *source) receive() (buffer *[]byte, n int, err error) {
	s.buffer, s.n, s.err = nil, 0, nil
	if err := s.raw.Read(s.attempt); err != nil {
		return nil, 0, err
	}
	return s.buffer, s.n, s.err
}

func (s *source) read(fd uintptr) (done bool) {
	buffer := s.buffers.Get().(*[]byte)
	n, err := syscall.Read(int(fd), *buffer)
	for errors.Is(err, syscall.EINTR) {
		n, err = syscall.Read(int(fd), *buffer)
	}
	if err != nil {
		s.buffers.Put(buffer)
		s.err = err
		return !errors.Is(err, syscall.EAGAIN)
	}
	s.buffer, s.n, s.err = buffer, n, nil
	return true
}
