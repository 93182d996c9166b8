package rig

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"syscall"

	"google.golang.org/grpc/test/bufconn"
)

// lan carries TCP connections between hosts, in memory.
type lan struct {
	mu        sync.Mutex // guards listeners
	listeners map[netip.AddrPort]*listener
}

// stack implements membership.Network for one host. It has IPv4 only.
type stack struct{ host *Host }

// Addresses implements membership.Network.
func (s stack) Addresses() []netip.Prefix {
	return []netip.Prefix{netip.PrefixFrom(s.host.Address(), 24)}
}

// Source implements membership.Network.
func (s stack) Source() netip.Addr { return s.host.Address() }

// place returns the key of a listener in the LAN's table, in which each host has a loopback address of its own.
func (s stack) place(at netip.AddrPort) netip.AddrPort {
	if !at.Addr().IsLoopback() {
		return at
	}
	return netip.AddrPortFrom(netip.IPv6Loopback().WithZone(s.host.String()), at.Port())
}

// Listen implements membership.Network.
func (s stack) Listen(_, address string) (net.Listener, error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil || (at.Addr() != s.host.Address() && !at.Addr().IsLoopback()) {
		return nil, syscall.EADDRNOTAVAIL
	}
	at = s.place(at)
	lan := &s.host.cluster.lan
	lan.mu.Lock()
	defer lan.mu.Unlock()
	if lan.listeners[at] != nil {
		return nil, syscall.EADDRINUSE
	}
	l := &listener{host: s.host, at: at, accepted: make(chan net.Conn), closed: make(chan struct{})}
	l.close = sync.OnceFunc(func() {
		lan.mu.Lock()
		defer lan.mu.Unlock()
		delete(lan.listeners, at)
		close(l.closed)
	})
	lan.listeners[at] = l
	return l, nil
}

// Dial implements membership.Network. A host that is cut off does not answer; any other refuses a port that is closed.
func (s stack) Dial(ctx context.Context, address string) (net.Conn, error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	lan := &s.host.cluster.lan
	lan.mu.Lock()
	l := lan.listeners[s.place(at)]
	lan.mu.Unlock()
	if l == nil {
		return nil, syscall.ECONNREFUSED
	}
	from := netip.AddrPortFrom(s.host.Address(), 1024)
	client, server := &conn{own: s.host, peer: l.host, local: from, remote: at}, &conn{own: l.host, peer: s.host, local: at, remote: from}
	if !client.connected() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	client.Conn, server.Conn = bufferedPipe()
	select {
	case l.accepted <- server:
		return client, nil
	case <-l.closed:
		return nil, syscall.ECONNREFUSED
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// bufferedPipe is net.Pipe with buffers, without which two TLS peers that write at the same time would block each other.
func bufferedPipe() (a, b net.Conn) {
	l, dialed := bufconn.Listen(32<<10), make(chan net.Conn)
	go func() {
		c, _ := l.Dial() // only a closed listener fails
		dialed <- c
	}()
	a, _ = l.Accept()
	return a, <-dialed
}

type listener struct {
	host     *Host
	at       netip.AddrPort
	accepted chan net.Conn
	closed   chan struct{}
	close    func()
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.at) }

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.accepted:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.close()
	return nil
}

type conn struct {
	net.Conn
	own, peer     *Host
	local, remote netip.AddrPort
}

func (c *conn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.local) }
func (c *conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.remote) }

func (c *conn) connected() bool {
	if c.local.Addr().IsLoopback() || c.remote.Addr().IsLoopback() {
		return true
	}
	return c.own.Address() == c.local.Addr() && c.peer.Address() == c.remote.Addr() && (c.own == c.peer || c.own.Uplink.reaches(&c.peer.Uplink))
}

// Write breaks the connection if the hosts are cut off from each other, or if one has another address now.
func (c *conn) Write(b []byte) (int, error) {
	if !c.connected() {
		_ = c.Close() // it never fails
	}
	return c.Conn.Write(b)
}

// OpenPorts returns the TCP ports at which other machines can connect to the host's cluster services.
func (h *Host) OpenPorts() (ports []uint16) {
	lan := &h.cluster.lan
	lan.mu.Lock()
	defer lan.mu.Unlock()

	for at := range lan.listeners {
		if at.Addr() == h.Address() {
			ports = append(ports, at.Port())
		}
	}
	return ports
}
