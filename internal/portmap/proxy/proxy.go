// Package proxy relays TCP connections and UDP datagrams from host ports to containers, where the firewall cannot DNAT
// them. That covers traffic between IP versions and, if so configured, traffic from loopback addresses.
//
// A [Proxy] is a handful of goroutines. TCP data is copied between two connections, and each direction is closed when
// its peer closes. io.Copy would use splice, which is no faster and costs a pipe of two descriptors per direction. UDP
// uses a socket per client, so that the container can tell clients apart by port, and replies come from the address
// that the client sent to.
//
// A [Budget], shared by all proxies of a process, limits the number of clients.
//
// SCTP is not relayed, because the standard library has no sockets for it.
package proxy

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/util/connlimit"
)

// Defaults for zero values in [Options]. The timeouts follow nf_conntrack (nf_conntrack-sysctl.rst), so that a port
// behaves the same with DNAT and with a proxy. A half-closed TCP connection may be silent for 60 s
// (tcp_timeout_close_wait). A UDP flow may be silent for 120 s minus a margin. The margin makes the proxy's flow expire
// before any NAT mapping on the way to the container.
const (
	defaultIdleUDP        = 90 * time.Second
	defaultIdleHalfClosed = 60 * time.Second
	defaultMaxUDPClients  = 1024
	defaultDialTimeout    = 10 * time.Second
)

// Buffer sizes in bytes. Increasing streamBuffer does not make the proxy faster. maxDatagram fits the largest UDP
// payload. Over IPv4 that payload is 65535 bytes minus headers of 20 and 8 bytes (RFC 791, RFC 768). Over IPv6 it is 20
// bytes larger.
const (
	streamBuffer = 32 << 10
	maxDatagram  = 1<<16 - 1
)

// Listener is the socket that a proxy listens on. Exactly one of the fields is set.
type Listener struct {
	TCP *net.TCPListener
	UDP *net.UDPConn
}

// Dialer connects to a container. network is "tcp" or "udp", and address is an IP address and port.
type Dialer func(ctx context.Context, network, address string) (net.Conn, error)

// Balancer chooses the Dialer and the target for a client. It returns a nil Dialer to refuse the client.
type Balancer func(client netip.Addr) (Dialer, netip.AddrPort)

// Options tune a proxy. The zero value is usable.
type Options struct {
	// Dial connects to the target. Nil means a plain net.Dialer.
	Dial Dialer
	// Route, if set, chooses the Dialer for each new client. It returns nil to refuse the client, which then takes no
	// slot from the budget. It is called again periodically while a UDP flow lasts.
	Route func(client netip.Addr) Dialer
	// Balancer, if set, replaces Route for a proxy whose target varies. A UDP flow moves when its target changes.
	Balancer Balancer
	// Log receives failures. If it is nil, nothing is logged.
	Log *slog.Logger
	// Quota is the share of the process's connection limit ([Budget]) that this container's proxies may use. If Quota
	// is nil, the proxy gets a Budget of its own.
	Quota *Quota
	// MaxConnections limits the concurrent TCP connections; 0 means that only the shared Budget limits them.
	MaxConnections int
	// IdleHalfClosed is the idle timeout of a connection that one side has closed; 0 means 60 seconds. A fully open
	// connection has no idle timeout.
	IdleHalfClosed time.Duration
	// KeepAlive configures the TCP keepalives that detect a dead peer on an idle connection. If KeepAlive.Enable is
	// false, package net's defaults apply, which give up after 150 seconds. A connection with unsent data instead times
	// out in the kernel, after about 15 minutes (tcp_retries2).
	KeepAlive net.KeepAliveConfig
	// IdleUDP is how long a UDP flow may have no traffic in either direction before it is dropped; 0 means 90 seconds.
	IdleUDP time.Duration
	// MaxUDPClients limits the concurrent UDP flows; 0 means 1024. Each client port is one flow, with a socket and a
	// goroutine. At the limit, a new flow evicts the longest-idle flow of the client address with the most flows.
	MaxUDPClients int
	// DialTimeout limits the time to connect to the target; 0 means 10 seconds.
	DialTimeout time.Duration
}

// Statistics holds a Proxy's counters since Start.
type Statistics struct {
	// Open is the current number of connections or UDP flows.
	Open int64
	// Total counts all connections or UDP flows, including the open ones.
	Total int64
	// Received and Sent count the bytes from and to clients.
	Received, Sent int64
	// DialErrors counts the failed connections to the target.
	DialErrors int64
	// The Refused field counts the connections that were reset for lack of a slot. The Displaced field counts the
	// connections and UDP flows that got a slot by evicting another.
	Refused, Displaced int64
}

// Proxy relays the TCP or UDP traffic of one host port to a container.
type Proxy struct {
	target   netip.AddrPort
	listener Listener
	route    atomic.Pointer[Balancer]
	options  Options
	port     *connlimit.Level // this port's share of the connection budget
	buffers  sync.Pool        // of *[]byte

	ctx    context.Context // cancelled by Close
	cancel context.CancelFunc
	group  sync.WaitGroup // all goroutines

	open, total, received, sent, dialErrors, refused, displaced atomic.Int64
}

// Start relays traffic from the listener to the target until Close. The proxy takes ownership of the listener.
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
	p.SetRoute(o.Route, o.Balancer)
	p.ctx, p.cancel = context.WithCancel(context.Background())
	if l.TCP != nil {
		p.options.Log = o.Log.With("port", l.TCP.Addr(), "protocol", "tcp", "target", target)
		p.port, p.buffers.New = o.Quota.level.Below(o.MaxConnections), newBuffer(streamBuffer)
		p.own(l.TCP)
		p.group.Go(func() { p.serveTCP(l.TCP) })
		return p
	}
	p.options.Log = o.Log.With("port", l.UDP.LocalAddr(), "protocol", "udp", "target", target)
	p.port, p.buffers.New = o.Quota.level.Below(o.MaxUDPClients), newBuffer(maxDatagram)
	p.own(l.UDP)
	p.group.Go(func() { newRelay(p, l.UDP).serve() })
	return p
}

// own makes Close close the socket, and wait until its port is free. Waiting for the socket's reader is not enough, because
// reads fail before the descriptor is closed.
func (p *Proxy) own(socket io.Closer) {
	p.group.Add(1)
	context.AfterFunc(p.ctx, func() {
		defer p.group.Done()
		_ = socket.Close()
	})
}

// SetRoute replaces Options.Route and Options.Balancer in a running proxy.
func (p *Proxy) SetRoute(route func(client netip.Addr) Dialer, balancer Balancer) {
	if balancer == nil {
		balancer = func(client netip.Addr) (Dialer, netip.AddrPort) { return route(client), p.target }
	}
	p.route.Store(&balancer)
}

func (p *Proxy) dialerFor(client netip.Addr) (Dialer, netip.AddrPort) {
	return (*p.route.Load())(client)
}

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

// Close stops the proxy, closes its connections and waits for its goroutines to exit. It is idempotent and always
// returns nil.
func (p *Proxy) Close() error {
	p.cancel()
	p.group.Wait()
	return nil
}

// Statistics returns the proxy's counters since Start.
func (p *Proxy) Statistics() Statistics {
	return Statistics{
		Open: p.open.Load(), Total: p.total.Load(),
		Received: p.received.Load(), Sent: p.sent.Load(),
		DialErrors: p.dialErrors.Load(),
		Refused:    p.refused.Load(), Displaced: p.displaced.Load(),
	}
}

// dial connects to the target, and increments the dial error counter if that fails. Failures are logged only at debug
// level, because clients can cause any number of them.
func (p *Proxy) dial(ctx context.Context, dialer Dialer, network string, target netip.AddrPort) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, p.options.DialTimeout)
	defer cancel()
	conn, err := dialer(ctx, network, target.String())
	if err != nil && !errors.Is(ctx.Err(), context.Canceled) {
		p.dialErrors.Add(1)
		p.options.Log.Debug("userland proxy cannot reach the container", "error", err)
	}
	return conn, err
}

// pause waits briefly after a socket error, and reports false if the proxy is closed meanwhile.
func (p *Proxy) pause(err error) bool {
	if p.options.Quota.budget.mayLog() {
		p.options.Log.Warn("userland proxy cannot accept clients", "error", err)
	}
	// Socket errors here mean that memory or file descriptors have run out, and an immediate retry would spin.
	const wait = 50 * time.Millisecond
	select {
	case <-p.ctx.Done():
		return false
	case <-time.After(wait):
		return true
	}
}
