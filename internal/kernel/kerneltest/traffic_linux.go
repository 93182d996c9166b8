package kerneltest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// Serve runs a TCP and UDP server on a port of all addresses in a namespace, until the test ends. It replies with its
// name and the client's address.
func Serve(t testing.TB, namespace, name string, port uint16) {
	t.Helper()
	stop, err := StartServer(namespace, name, fmt.Sprintf(":%d", port))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
}

// StartServer is like Serve, but listens on the given address until stop is called.
func StartServer(namespace, name, address string) (stop func(), err error) {
	var listener net.Listener
	var packets net.PacketConn
	err = Do(namespace, func() (err error) {
		if listener, err = net.Listen("tcp", address); err != nil {
			return err
		}
		packets, err = net.ListenPacket("udp", address)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("serve %s: %w", name, err)
	}
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			_, _ = io.WriteString(conn, answer(name, conn.RemoteAddr()))
			_ = conn.Close()
		}
	}()
	go func() {
		buffer := make([]byte, 64)
		for {
			_, client, err := packets.ReadFrom(buffer)
			if err != nil {
				return
			}
			_, _ = packets.WriteTo([]byte(answer(name, client)), client)
		}
	}()
	return func() { _, _ = CloseListener(listener), packets.Close() }, nil
}

func answer(name string, client net.Addr) string {
	address, err := netip.ParseAddrPort(client.String())
	if err != nil {
		return name + " " + client.String()
	}
	return name + " " + address.Addr().Unmap().WithZone("").String()
}

// Ask connects from a namespace to a server started by Serve, and returns its reply: its name and the client address
// that it saw. network is "tcp" or "udp". It returns an error if no reply arrives within limit.
func Ask(namespace, network, address string, limit time.Duration) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	var conn net.Conn
	err := Do(namespace, func() (err error) {
		var dialer net.Dialer
		conn, err = dialer.DialContext(ctx, network, address)
		return err
	})
	if err != nil {
		return "", err
	}
	defer conn.Close() //nolint:errcheck // nothing to lose
	return converse(conn, network, limit)
}

// converse reads the server's reply. Over UDP it repeats the request, which may be lost during neighbour resolution.
func converse(conn net.Conn, network string, limit time.Duration) (string, error) {
	deadline := time.Now().Add(limit)
	buffer := make([]byte, 128)
	for {
		if network == "udp" {
			// Ignore a write error: it may only report an ICMP error for the previous datagram.
			_, _ = conn.Write([]byte("?"))
		}
		wait := time.Now().Add(min(limit/3, time.Second))
		if network != "udp" || wait.After(deadline) {
			wait = deadline
		}
		if err := conn.SetReadDeadline(wait); err != nil {
			return "", err
		}
		n, err := conn.Read(buffer)
		if err == nil {
			return strings.TrimSpace(string(buffer[:n])), nil
		}
		if network != "udp" || time.Now().After(deadline) || errors.Is(err, net.ErrClosed) {
			return "", err
		}
		if !errors.Is(err, context.DeadlineExceeded) && !isTimeout(err) {
			time.Sleep(min(limit/10, 100*time.Millisecond)) // the request was refused; pause before the retry
		}
	}
}

func isTimeout(err error) bool {
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout()
}

// Pings is a continuous stream of IPv4 pings from a namespace, one every few milliseconds, until WantAll is called.
type Pings struct {
	t              testing.TB
	sent, answered atomic.Int64
	stop           func()
}

const pingInterval = 5 * time.Millisecond

// StartPings starts pinging an address, with the text as the payload.
func StartPings(t testing.TB, namespace string, to netip.Addr, text string) *Pings {
	t.Helper()
	var conn *net.IPConn
	if err := Do(namespace, func() (err error) { conn, err = listenAnswers(); return err }); err != nil {
		t.Fatal(err)
	}
	pause := pingInterval
	if inGuest() { // at the full rate, the pings would use all of the virtual machine's CPU
		pause *= 10
	}
	p, done := &Pings{t: t}, make(chan struct{})
	var group sync.WaitGroup
	group.Go(func() {
		answered := make(map[int]bool) // a reply may be duplicated
		for buffer := make([]byte, netstate.DefaultMTU); ; {
			n, _, err := conn.ReadFrom(buffer)
			if err != nil {
				return
			}
			m, err := icmp.ParseMessage(ipv4.ICMPTypeEcho.Protocol(), buffer[:n])
			if err != nil || m.Type != ipv4.ICMPTypeEchoReply {
				continue
			}
			if echo, is := m.Body.(*icmp.Echo); is && !answered[echo.ID<<16|echo.Seq] {
				answered[echo.ID<<16|echo.Seq] = true
				p.answered.Add(1)
			}
		}
	})
	group.Go(func() {
		defer conn.Close() //nolint:errcheck // nothing to lose
		for {
			select {
			case <-done:
				for end := time.Now().Add(Limit); p.answered.Load() < p.sent.Load() && time.Now().Before(end); {
					time.Sleep(pingInterval)
				}
				return
			case <-time.After(pause):
			}
			number := int(p.sent.Add(1))
			m := icmp.Message{Type: ipv4.ICMPTypeEcho, Body: &icmp.Echo{ID: number >> 16, Seq: number & 0xffff, Data: []byte(text)}}
			packet, err := m.Marshal(nil)
			if err == nil {
				_, err = conn.WriteTo(packet, &net.IPAddr{IP: to.AsSlice()})
			}
			if err != nil {
				t.Errorf("ping %s: %v", to, err)
				return
			}
		}
	})
	p.stop = sync.OnceFunc(func() { close(done); group.Wait() })
	t.Cleanup(p.stop)
	return p
}

// listenAnswers opens an ICMP socket whose buffer holds all replies that arrive while this process waits for a CPU. It
// receives only replies, since other pings would fill the buffer too.
func listenAnswers() (*net.IPConn, error) {
	conn, err := net.ListenIP("ip4:icmp", nil)
	if err != nil {
		return nil, err
	}
	var answers ipv4.ICMPFilter
	answers.SetAll(true)
	answers.Accept(ipv4.ICMPTypeEchoReply)
	raw, err := conn.SyscallConn()
	if err == nil {
		err = ipv4.NewPacketConn(conn).SetICMPFilter(&answers)
	}
	if err == nil {
		const room = 16 << 20
		controlErr := raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, room) })
		err = errors.Join(err, controlErr)
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}

// AwaitMore waits until ten more pings are answered, which shows that the current network configuration carries traffic.
func (p *Pings) AwaitMore() {
	p.t.Helper()
	want := p.answered.Load() + 10
	for range Poll(Limit) {
		if p.answered.Load() >= want {
			return
		}
	}
	p.t.Error("pings are no longer answered")
}

// WantAll ends the pings, and fails if one of them was not answered.
func (p *Pings) WantAll(which string) {
	p.t.Helper()
	p.stop()
	sent, answered := p.sent.Load(), p.answered.Load()
	p.t.Logf("%s: %d of %d pings answered", which, answered, sent)
	if sent == 0 || answered != sent {
		p.t.Errorf("%s: %d of %d pings lost", which, sent-answered, sent)
	}
}
