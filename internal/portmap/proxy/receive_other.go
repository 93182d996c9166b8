//go:build !unix

package proxy

import (
	"errors"
	"io"
	"sync"
	"syscall"
)

// source reads from a connection into pooled buffers.
type source struct {
	reader  io.Reader
	buffers *sync.Pool // of *[]byte
}

func newSource(conn syscall.Conn, buffers *sync.Pool) (*source, error) {
	return &source{conn.(io.Reader), buffers}, nil
}

// receive waits for data and returns it in a buffer, which the caller returns to the pool. Zero bytes without an error
// mean the end of a stream, or an empty datagram.
func (s *source) receive() (buffer *[]byte, n int, err error) {
	buffer = s.buffers.Get().(*[]byte)
	if n, err = s.reader.Read(*buffer); err == nil || errors.Is(err, io.EOF) {
		return buffer, n, nil
	}
	s.buffers.Put(buffer)
	return nil, 0, err
}
