package resolver_test

import (
	"net"
	"testing"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/kernel/datagram"
)

// A server takes over the socket of another one, and no question is lost in between.
func TestNextServer(t *testing.T) {
	first, err := net.ListenPacket("udp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	socket := first.(*net.UDPConn)
	start := func(udp *net.UDPConn) *resolver.Server {
		return resolver.Serve(datagram.New(udp), nil, resolver.Options{View: fixed(small())})
	}
	server := start(socket)
	// The server changes beside each query. A loop that never waits would starve the client on one CPU.
	asking := make(chan struct{})
	go func() {
		defer close(asking)
		client := dns.Client{Timeout: testTimeout}
		for range 2000 {
			asking <- struct{}{}
			if answer, _, err := client.Exchange(question("web", dns.TypeA), first.LocalAddr().String()); err != nil || len(answer.Answer) != 1 {
				t.Errorf("the answer is %v: %v", answer, err)
				return
			}
		}
	}()
	for range asking {
		file, err := socket.File()
		if err != nil {
			t.Fatal(err)
		}
		next, err := net.FilePacketConn(file)
		_ = file.Close()
		if err != nil {
			t.Fatal(err)
		}
		_ = server.Close()
		socket = next.(*net.UDPConn)
		server = start(socket)
	}
	_ = server.Close()
}
