//go:build !linux

package rawudp

import (
	"errors"
	"net/netip"
)

// Conn is a placeholder on systems other than Linux.
type Conn struct{}

// Open returns an error.
func Open(Filter) (*Conn, error) { return nil, errors.ErrUnsupported }

// Received delivers nothing.
func (*Conn) Received() <-chan Datagram { return nil }

// Send returns an error.
func (*Conn) Send(uint16, netip.AddrPort, []byte) error { return errors.ErrUnsupported }

// Close does nothing.
func (*Conn) Close() error { return nil }
