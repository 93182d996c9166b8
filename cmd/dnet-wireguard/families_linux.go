package main

import (
	"net"
	"reflect"
	"sync/atomic"

	"golang.zx2c4.com/wireguard/conn"
)

// families wraps two instances of wireguard-go's default Bind, one for sending over IPv4 and one for IPv6. This works
// around a bug: a single instance reuses pooled destination addresses across both families, and after an IPv4 packet it
// overwrites only four bytes of an IPv6 address, so the packet goes to the wrong host.
type families struct {
	conn.Bind // for the methods that need no socket
	open      atomic.Pointer[[2]conn.Bind]
}

func newFamilies() *families { return &families{Bind: conn.NewStdNetBind()} }

// Open implements conn.Bind. It opens one Bind for IPv4, and copies that struct to get a second Bind for IPv6. The two
// share their sockets. They do not share buffers, because the buffer pools are still empty at the time of the copy.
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
