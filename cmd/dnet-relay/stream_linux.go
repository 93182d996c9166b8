package main

import (
	"crypto/tls"
	"errors"
	"net"
	"syscall"
	"time"
)

// streamSilence is the timeout for a read or write on a TLS connection. A healthy connection never reaches it, because
// clients send keepalive frames much more often (see checkInterval).
const streamSilence = 15 * time.Second

// stream wraps a TLS connection to put a timeout, streamSilence, on every read and write.
type stream struct{ net.Conn }

// Read implements net.Conn. It times out after streamSilence.
func (s stream) Read(data []byte) (int, error) {
	_ = s.SetReadDeadline(time.Now().Add(streamSilence)) // if setting the deadline fails, so does the read
	return s.Conn.Read(data)
}

// Write implements net.Conn. It times out after streamSilence, and closes the connection on any error.
func (s stream) Write(data []byte) (int, error) {
	_ = s.SetWriteDeadline(time.Now().Add(streamSilence))
	n, err := s.Conn.Write(data)
	if err != nil {
		_ = s.Close()
	}
	return n, err
}

// streams is a TLS listener that wraps each accepted connection in a stream. The wrapper is needed because pion/turn
// does not close a bare tls.Conn after a failed handshake.
type streams struct {
	net.Listener
	config *tls.Config
}

// Accept implements net.Listener. It retries after errors until the listener is closed, because pion/turn stops
// accepting at the first error.
func (l streams) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err == nil {
			return stream{tls.Server(conn, l.config)}, nil
		}
		if errors.Is(err, net.ErrClosed) {
			return nil, err
		}
		time.Sleep(time.Second) // probably out of file descriptors; wait for some to be freed
	}
}

// isICMP reports whether a read from a connected UDP socket has failed because of an ICMP message.
func isICMP(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.EHOSTUNREACH) || errors.Is(err, syscall.ENETUNREACH) || errors.Is(err, syscall.EMSGSIZE)
}
