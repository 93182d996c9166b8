package main

import (
	"net"
	"reflect"
	"sync/atomic"

	"golang.zx2c4.com/wireguard/conn"
)

// families is wireguard-go's default Bind with a second instance for sending by IPv6. That Bind takes the destination of both IP
// families from one pool, and after an IPv4 packet writes only four bytes of an IPv6 address: the packet goes to another host.
type families struct {
	conn.Bind // for the methods that need no socket
	open      atomic.Pointer[[2]conn.Bind]
}

func newFamilies() *families { return &families{Bind: conn.NewStdNetBind()} }

// Open implements conn.Bind. The second instance is a copy of the first, made before either has used its pools, so they share
// only the sockets.
func (f *families) Open(port uint16) ([]conn.ReceiveFunc, uint16, error) {
	if f.open.Load() != nil {
		return nil, 0, conn.ErrBindAlreadyOpen
	}
	four, six := conn.NewStdNetBind(), conn.NewStdNetBind()
	receivers, port, err := four.Open(port)
	if err == nil {
		reflect.ValueOf(six).Elem().Set(reflect.ValueOf(four).Elem())
		f.open.Store(&[2]conn.Bind{four, six})
	}
	return receivers, port, err
}

// Close implements conn.Bind.
func (f *families) Close() error {
	if open := f.open.Swap(nil); open != nil {
		return open[0].Close()
	}
	return nil
}

// SetMark implements conn.Bind.
func (f *families) SetMark(mark uint32) error {
	if open := f.open.Load(); open != nil {
		return open[0].SetMark(mark)
	}
	return nil
}

// Send implements conn.Bind.
func (f *families) Send(packets [][]byte, to conn.Endpoint) error {
	switch open := f.open.Load(); {
	case open == nil:
		return net.ErrClosed
	case to.DstIP().Is6():
		return open[1].Send(packets, to)
	default:
		return open[0].Send(packets, to)
	}
}
