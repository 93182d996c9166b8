package proxy_test

import (
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/portmap/proxy"
)

// delayClose keeps a socket's descriptor in use for a moment, so that closing the socket takes that long.
func delayClose(t *testing.T, socket syscall.Conn) {
	t.Helper()
	raw, err := socket.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	inUse := make(chan error, 2)
	go func() {
		inUse <- raw.Control(func(uintptr) {
			inUse <- nil
			<-time.After(50 * time.Millisecond)
		})
	}()
	if err := <-inUse; err != nil {
		t.Fatal(err)
	}
}

// A container that restarts binds its published ports again at once.
func TestCloseFreesThePort(t *testing.T) {
	// No other test uses this address, so none takes the ports in between.
	own := net.IPv4(127, 0, 0, 83)
	stream, datagram := &net.TCPAddr{IP: own}, &net.UDPAddr{IP: own}
	for range 2 {
		tcp, err := net.ListenTCP("tcp", stream)
		if err != nil {
			t.Fatal(err)
		}
		stream = tcp.Addr().(*net.TCPAddr)
		delayClose(t, tcp)
		_ = proxy.Start(proxy.Listener{TCP: tcp}, netip.AddrPort{}, proxy.Options{}).Close()
	}
	for range 2 {
		udp, err := net.ListenUDP("udp", datagram)
		if err != nil {
			t.Fatal(err)
		}
		datagram = udp.LocalAddr().(*net.UDPAddr)
		delayClose(t, udp)
		_ = proxy.Start(proxy.Listener{UDP: udp}, netip.AddrPort{}, proxy.Options{}).Close()
	}
}
