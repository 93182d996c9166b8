package proxy

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/util/connlimit"
)

func (p *Proxy) serveTCP(l *net.TCPListener) {
	for {
		client, err := l.AcceptTCP()
		switch {
		case err == nil:
			p.admit(client)
		case errors.Is(err, net.ErrClosed) || !p.pause(err):
			return
		}
	}
}

// admit serves a TCP client if the connection budget has a slot for it. Otherwise admit resets the connection, so that
// the client can try something else at once, such as the other IP version. Leaving the connection in the accept queue
// would block the clients queued after it.
func (p *Proxy) admit(client *net.TCPConn) {
	var from net.TCPAddr
	if address, ok := client.RemoteAddr().(*net.TCPAddr); ok { // nil if the client has already disconnected
		from = *address
	}
	dialer, target := p.dialerFor(from.AddrPort().Addr())
	if dialer == nil {
		reset(client)
		return
	}
	ctx, cancel := context.WithCancel(p.ctx)
	ended := make(chan struct{})
	place, crowded := p.reserveSlot(from.AddrPort().Addr(), connlimit.NewestFirst, func() { cancel(); <-ended })
	if crowded && p.options.Quota.budget.mayLog() {
		p.options.Log.Warn("userland proxy reached its connection limit, and refuses the clients with the most connections", "client", from.IP)
	}
	if place == nil {
		reset(client)
		cancel()
		return
	}
	p.group.Go(func() {
		defer place.Leave()
		defer close(ended)
		defer cancel()
		p.connect(ctx, dialer, target, client)
	})
}

// connect relays one client's connection until it ends or ctx is done.
func (p *Proxy) connect(ctx context.Context, dialer Dialer, target netip.AddrPort, client *net.TCPConn) {
	p.open.Add(1)
	p.total.Add(1)
	defer p.open.Add(-1)
	conn, err := p.dial(ctx, dialer, "tcp", target)
	if err != nil {
		reset(client)
		return
	}
	server, ok := conn.(*net.TCPConn)
	if !ok {
		p.options.Log.Error("userland proxy: the dialer's connection is not one of TCP")
		reset(client)
		_ = conn.Close()
		return
	}
	if p.options.KeepAlive.Enable {
		for _, conn := range []*net.TCPConn{client, server} {
			_ = conn.SetKeepAliveConfig(p.options.KeepAlive) // best effort
		}
	}
	both := func() { reset(client); reset(server) }
	stop := context.AfterFunc(ctx, both)
	defer stop()
	var halfClosed atomic.Bool
	relay := func(to, from *net.TCPConn, count *atomic.Int64) {
		// If one direction fails, end both: a peer that is gone will not read either.
		if p.relay(to, from, count, &halfClosed) != nil {
			both()
		}
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		relay(server, client, &p.received)
	}()
	relay(client, server, &p.sent)
	<-done
	_, _ = client.Close(), server.Close()
}

// relay copies one direction until EOF, and then half-closes the receiver. From then on, the remaining direction has an
// idle timeout.
func (p *Proxy) relay(to, from *net.TCPConn, count *atomic.Int64, halfClosed *atomic.Bool) error {
	source, err := newSource(from, &p.buffers)
	if err != nil {
		return err
	}
	limit := func(conn *net.TCPConn) error {
		return conn.SetReadDeadline(time.Now().Add(p.options.IdleHalfClosed))
	}
	for {
		if halfClosed.Load() {
			if err := limit(from); err != nil {
				return err
			}
		}
		buffer, n, err := source.receive()
		if err != nil {
			return err
		}
		if n > 0 {
			_, err = to.Write((*buffer)[:n])
			count.Add(int64(n))
		}
		p.buffers.Put(buffer)
		switch {
		case err != nil:
			return err
		case n == 0:
			if err := to.CloseWrite(); err != nil {
				return err
			}
			halfClosed.Store(true)
			return limit(to) // apply the idle timeout to the opposite direction, which reads from this connection
		}
	}
}

// reset closes a connection with an RST, so that the peer sees an error rather than what looks like a complete answer.
func reset(conn *net.TCPConn) {
	_ = conn.SetLinger(0)
	_ = conn.Close()
}
