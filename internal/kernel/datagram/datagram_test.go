package datagram_test

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/datagram"
)

// plain hides the descriptor of a socket.
type plain struct{ net.PacketConn }

// TestExchange has several clients ask at once, more than one system call takes.
func TestExchange(t *testing.T) {
	for _, address := range []string{"127.0.0.1:0", "[::1]:0"} {
		for name, hide := range map[string]func(net.PacketConn) net.PacketConn{
			"bursts": func(c net.PacketConn) net.PacketConn { return c },
			"single": func(c net.PacketConn) net.PacketConn { return plain{c} },
		} {
			t.Run(name+" "+address, func(t *testing.T) {
				socket, err := net.ListenPacket("udp", address)
				if err != nil {
					t.Skip("this machine has no such address: ", err)
				}
				conn := datagram.New(hide(socket))
				var server, clients sync.WaitGroup
				server.Go(func() { serve(t, conn) })
				for client := range 5 {
					clients.Go(func() { ask(t, socket.LocalAddr().String(), client) })
				}
				clients.Wait()
				if err := conn.Close(); err != nil {
					t.Error(err)
				}
				server.Wait()
			})
		}
	}
}

// serve answers all but the datagrams that say "quiet", which it answers later.
func serve(t *testing.T, conn datagram.Conn) {
	for {
		err := conn.Exchange(func(out, msg []byte, from netip.AddrPort) []byte {
			if bytes.HasPrefix(msg, []byte("quiet")) {
				if _, err := conn.WriteToUDPAddrPort(append([]byte("re: "), msg...), from); err != nil {
					t.Error(err)
				}
				return out
			}
			return append(append(out, "re: "...), msg...)
		})
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			t.Error(err)
			return
		}
	}
}

func ask(t *testing.T, address string, client int) {
	conn, err := net.Dial("udp", address)
	if err != nil {
		t.Error(err)
		return
	}
	defer conn.Close() //nolint:errcheck // nothing was written
	if err := conn.SetDeadline(time.Now().Add(30 * time.Second)); err != nil {
		t.Error(err)
	}
	const questions = 20
	waiting := make(map[string]bool)
	for i := range questions {
		question := fmt.Sprintf("%s %d %d", []string{"loud", "quiet"}[i%2], client, i)
		waiting["re: "+question] = true
		if _, err := conn.Write([]byte(question)); err != nil {
			t.Error(err)
		}
	}
	answer := make([]byte, 100)
	for len(waiting) > 0 {
		n, err := conn.Read(answer)
		if err != nil || !waiting[string(answer[:n])] {
			t.Errorf("got %q, %v; waiting for %v", answer[:n], err, waiting)
			return
		}
		delete(waiting, string(answer[:n]))
	}
}

// TestLongDatagram is cut to what is read, and the next one is whole.
func TestLongDatagram(t *testing.T) {
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	conn := datagram.New(socket)
	defer conn.Close() //nolint:errcheck // nothing was written
	client, err := net.Dial("udp", socket.LocalAddr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close() //nolint:errcheck // nothing is left to write
	for _, length := range []int{2 * datagram.Largest, 0, 7} {
		if _, err := client.Write(make([]byte, length)); err != nil {
			t.Fatal(err)
		}
	}
	var lengths []int
	for len(lengths) < 3 {
		if err := conn.Exchange(func(out, msg []byte, _ netip.AddrPort) []byte {
			lengths = append(lengths, len(msg))
			return out
		}); err != nil {
			t.Fatal(err)
		}
	}
	if fmt.Sprint(lengths) != fmt.Sprint([]int{datagram.Largest, 0, 7}) {
		t.Errorf("lengths %d", lengths)
	}
}
