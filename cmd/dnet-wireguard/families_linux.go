package main

import (
	"net"
	"reflect"
	"sync/atomic"

	"golang.zx2c4.com/wireguard/conn"
)

// families is a conn.Bind that uses two instances of wireguard-go's default Bind: one sends IPv4 and the other IPv6.
//
// It works around a bug in the default Bind, which takes destination address buffers for both families from one pool.
// Once a buffer has held an IPv4 address, only four bytes of an IPv6 address are copied into it. The IPv6 packet then
// goes to the wrong host.
type families struct {
	conn.Bind // never opened; it only supplies the conn.Bind methods that need no socket
	open      atomic.Pointer[[2]conn.Bind]
}

func newFamilies() *families { return &families{Bind: conn.NewStdNetBind()} }

// Open implements conn.Bind. It opens a Bind for IPv4, and makes a shallow copy of it for IPv6. The two Binds share
// their sockets. Each gets its own buffers, because the buffer pools are still empty when the copy is made.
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
