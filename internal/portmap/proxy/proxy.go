// Package proxy relays connections and datagrams of the host's ports to containers, for
// what the packet filter cannot translate: from one IP version to the other, and from
// loopback addresses where that is wanted.
//
// A [Proxy] is a handful of goroutines. TCP is copied from one connection to another; the
// ends are closed one by one as the peers close theirs. io.Copy would have the kernel do
// that (splice), which costs as much time, and a pipe with two descriptors for each
// direction. UDP has a socket per client, so that the container can distinguish clients by
// port, and answers with the address that the client has sent to.
//
// How many clients there may be is bounded by a [Budget], which is common to all proxies of
// a process.
//
// SCTP is not relayed: the standard library has no sockets for it.
package proxy

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/util/connlimit"
)

// What zero values of [Options] stand for. Times are those of nf_conntrack
// (nf_conntrack-sysctl.rst), so that a port behaves alike whether the kernel translates it or
// a proxy relays it: 60 s of silence after one side has closed (tcp_timeout_close_wait), and
// for UDP 120 s less a margin, since no translation on the way to the container is to end
// before the proxy's.
const (
	defaultIdleUDP        = 90 * time.Second
	defaultIdleHalfClosed = 60 * time.Second
	defaultMaxUDPClients  = 1024
	defaultDialTimeout    = 10 * time.Second
)

// Sizes of buffers, in bytes. That for datagrams holds the largest payload of UDP over IPv4
// (65535 less headers of 20 and 8 bytes, RFC 791 and RFC 768), rounded up; IPv6's is 20
// more. With that for streams, more needs no less time.
const (
	streamBuffer = 32 << 10
	maxDatagram  = 1<<16 - 1
)

// Listener is where a proxy takes what it relays. Exactly one of the fields is set.
type Listener struct {
	TCP *net.TCPListener
	UDP *net.UDPConn
}

// Dialer connects to a container. The network is tcp or udp, the address one of IP and
// port.
type Dialer func(ctx context.Context, network, address string) (net.Conn, error)

// Options tune a proxy. The zero value is usable.
type Options struct {
	// Dial reaches the target; nil stands for a net.Dialer.
	Dial Dialer
	// Route, if set, chooses the Dialer for each new client. It returns nil to refuse one, which then takes nothing
	// from the budget. It is asked again while a UDP flow lasts.
	Route func(client netip.Addr) Dialer
	// Log gets the failures; nil means no log.
	Log *slog.Logger
	// Quota is the container's part of the budget that bounds all clients; nil means one of
	// a budget of its own.
	Quota *Quota
	// MaxConnections bounds the TCP connections at a time; 0 leaves that to the budget.
	MaxConnections int
	// IdleHalfClosed is how long a connection lives on of which one side has closed, and
	// the other says nothing; 0 stands for 60 seconds. A connection that is open at both
	// sides has no such bound.
	IdleHalfClosed time.Duration
	// KeepAlive finds out that a peer is gone while nothing is sent. If it is not enabled,
	// the defaults of package net do: gone is what does not answer for 150 seconds. What
	// waits to be sent is given up by the kernel after a quarter of an hour (tcp_retries2).
	KeepAlive net.KeepAliveConfig
	// IdleUDP is how long a UDP client may be silent, and not be answered, before it is
	// forgotten; 0 stands for 90 seconds.
	IdleUDP time.Duration
	// MaxUDPClients bounds the UDP clients at a time; 0 stands for 1024. Each port of a
	// client counts as one, and has a socket and a goroutine. A further client replaces the
	// one that has been silent for longest at the address with the most clients.
	MaxUDPClients int
	// DialTimeout bounds how long a connection to the target may take; 0 stands for 10
	// seconds.
	DialTimeout time.Duration
}

// Statistics count since Start.
type Statistics struct {
	// Open is how many connections, or UDP clients, there are now.
	Open int64
	// Total is how many there were, with those.
	Total int64
	// Received counts bytes from clients, Sent those to clients. Those of a TCP
	// connection count when its direction ends.
	Received, Sent int64
	// DialErrors counts connections that the target did not take.
	DialErrors int64
	// Refused counts connections that were reset since there was no place for them, and
	// Displaced those, and UDP clients, that took the place of another.
	Refused, Displaced int64
}

// Proxy relays one port.
type Proxy struct {
	target   netip.AddrPort
	listener Listener
	route    atomic.Pointer[func(netip.Addr) Dialer]
	options  Options
	port     *connlimit.Level // in the budget
	buffers  sync.Pool        // of *[]byte

	ctx    context.Context // done when the proxy is to end
	cancel context.CancelFunc
	group  sync.WaitGroup // all goroutines

	open, total, received, sent, dialErrors, refused, displaced atomic.Int64
}

// Start relays what the listener gets to the target until Close. The listener is the
// proxy's from now on.
func Start(l Listener, target netip.AddrPort, o Options) *Proxy {
	if o.Dial == nil {
		o.Dial = new(net.Dialer).DialContext
	}
	if o.Route == nil {
		o.Route = func(netip.Addr) Dialer { return o.Dial }
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Quota == nil {
		o.Quota = NewBudget(0).Quota()
	}
	o.IdleUDP = cmp.Or(o.IdleUDP, defaultIdleUDP)
	o.IdleHalfClosed = cmp.Or(o.IdleHalfClosed, defaultIdleHalfClosed)
	o.MaxUDPClients = cmp.Or(o.MaxUDPClients, defaultMaxUDPClients)
	o.DialTimeout = cmp.Or(o.DialTimeout, defaultDialTimeout)
	p := &Proxy{target: target, listener: l, options: o}
	p.SetRoute(o.Route)
	p.ctx, p.cancel = context.WithCancel(context.Background())
	if l.TCP != nil {
		p.options.Log = o.Log.With("port", l.TCP.Addr(), "protocol", "tcp", "target", target)
		p.port, p.buffers.New = o.Quota.level.Below(o.MaxConnections), newBuffer(streamBuffer)
		context.AfterFunc(p.ctx, func() { _ = l.TCP.Close() })
		p.group.Go(func() { p.serveTCP(l.TCP) })
		return p
	}
	p.options.Log = o.Log.With("port", l.UDP.LocalAddr(), "protocol", "udp", "target", target)
	p.port, p.buffers.New = o.Quota.level.Below(o.MaxUDPClients), newBuffer(maxDatagram)
	context.AfterFunc(p.ctx, func() { _ = l.UDP.Close() })
	p.group.Go(func() { newRelay(p, l.UDP).serve() })
	return p
}

// SetRoute replaces Options.Route.
func (p *Proxy) SetRoute(route func(client netip.Addr) Dialer) { p.route.Store(&route) }

func (p *Proxy) dialerFor(client netip.Addr) Dialer { return (*p.route.Load())(client) }

// Target returns the address that the proxy relays to.
func (p *Proxy) Target() netip.AddrPort { return p.target }

// Socket returns a new descriptor of the socket that the proxy listens on.
func (p *Proxy) Socket() (*os.File, error) {
	if p.listener.TCP != nil {
		return p.listener.TCP.File()
	}
	return p.listener.UDP.File()
}

func newBuffer(size int) func() any {
	return func() any { buffer := make([]byte, size); return &buffer }
}

// Close ends the proxy and its connections, and waits for that. Closing it again does
// nothing. The error is always nil.
func (p *Proxy) Close() error {
	p.cancel()
	p.group.Wait()
	return nil
}

// Statistics returns the counts so far.
func (p *Proxy) Statistics() Statistics {
	return Statistics{
		Open: p.open.Load(), Total: p.total.Load(),
		Received: p.received.Load(), Sent: p.sent.Load(),
		DialErrors: p.dialErrors.Load(),
		Refused:    p.refused.Load(), Displaced: p.displaced.Load(),
	}
}

// dial connects to the target and counts a failure. Clients can cause any number of
// failures, so they are logged at level debug only.
func (p *Proxy) dial(ctx context.Context, dialer Dialer, network string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, p.options.DialTimeout)
	defer cancel()
	conn, err := dialer(ctx, network, p.target.String())
	if err != nil && !errors.Is(ctx.Err(), context.Canceled) {
		p.dialErrors.Add(1)
		p.options.Log.Debug("userland proxy cannot reach the container", "error", err)
	}
	return conn, err
}

// pause waits after an error that may last, and reports whether to go on.
func (p *Proxy) pause(err error) bool {
	if p.options.Quota.budget.mayLog() {
		p.options.Log.Warn("userland proxy cannot accept clients", "error", err)
	}
	// Errors of a listener are the lack of memory or descriptors: trying at once again
	// would take the processor as well.
	const wait = 50 * time.Millisecond
	select {
	case <-p.ctx.Done():
		return false
	case <-time.After(wait):
		return true
	}
}
