package main

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pion/transport/v5/stdnet"
	"github.com/pion/turn/v5"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/nat/relay"
	"github.com/docker/libnetwork/internal/kernel/udpbatch"
)

const (
	// checkInterval is how often a client sends itself a keepalive frame through the relay server.
	checkInterval = 500 * time.Millisecond
	// silentChecks is how many keepalive intervals may pass without any frame before the client reconnects.
	silentChecks = 5
	// udpLead is how long a client tries to reach a relay server over UDP before it also tries TLS.
	udpLead = 700 * time.Millisecond
	// connectTime is the timeout for connecting, over either UDP or TLS.
	connectTime = 3 * time.Second
	// udpAgain is how often a client that is connected over TLS tries to switch to UDP.
	udpAgain = 30 * time.Second
)

// client keeps this host connected to one relay server.
type client struct {
	node       string
	membership membership.Directory
	server     atomic.Pointer[relay.Server]
	queue      chan frame
	deliver    func(*client, frame)
	stop       context.CancelFunc
}

func startClient(config *relay.Config, server relay.Server, deliver func(*client, frame)) *client {
	c := &client{node: config.Node, membership: membership.Directory(config.Membership), queue: make(chan frame, queued), deliver: deliver}
	c.server.Store(&server)
	var ctx context.Context
	ctx, c.stop = context.WithCancel(context.Background())
	go func() {
		for ctx.Err() == nil {
			for s := c.connect(ctx, true); s != nil; {
				s = c.use(ctx, s)
			}
			time.Sleep(checkInterval)
		}
	}()
	return c
}

// session is a connection to a relay server, with its TURN allocation once one is granted.
type session struct {
	turn       *turn.Client
	socket     net.PacketConn
	allocation net.PacketConn
	overTLS    bool
}

func (s *session) close() {
	_ = s.socket.Close() // no need to release the TURN allocation: the server frees it when this host requests a new one
	s.turn.Close()
}

// connect opens a session with the relay server, using the first of the server's addresses that works. It returns nil
// if none works. It dials the addresses concurrently, but requests TURN allocations one at a time, because a server
// keeps only one allocation per host.
func (c *client) connect(ctx context.Context, withTLS bool) *session {
	ctx, cancel := context.WithTimeout(ctx, connectTime)
	server, reached := c.server.Load(), make(chan *session)
	var group sync.WaitGroup
	defer func() { cancel(); group.Wait() }()
	for _, address := range server.Addresses {
		for _, overTLS := range []bool{false, true} {
			if overTLS && !withTLS {
				continue
			}
			group.Go(func() {
				if s, err := c.reach(ctx, server, netip.AddrPortFrom(address, relay.Port), overTLS); err == nil {
					select {
					case reached <- s:
					case <-ctx.Done():
						s.close()
					}
				}
			})
		}
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case s := <-reached:
			timeout := time.AfterFunc(connectTime, s.close)
			var err error
			if s.allocation, err = s.turn.Allocate(); timeout.Stop() && err == nil {
				return s
			}
			s.close()
		}
	}
}

// reach dials a server at one address, and returns a session once the server has answered.
func (c *client) reach(ctx context.Context, server *relay.Server, at netip.AddrPort, overTLS bool) (*session, error) {
	s := &session{overTLS: overTLS}
	var err error
	if overTLS {
		s.socket, err = c.dialTLS(ctx, server, at)
	} else {
		s.socket, err = dialUDP(at)
	}
	if err != nil {
		return nil, err
	}
	s.turn, err = turn.NewClient(&turn.ClientConfig{
		STUNServerAddr: at.String(), TURNServerAddr: at.String(), Conn: s.socket, Net: new(stdnet.Net), LoggerFactory: silent(),
		Username: c.node, Password: server.Password, Realm: realm, RequestedAddressFamily: turn.RequestedAddressFamilyIPv4,
	})
	if err != nil {
		_ = s.socket.Close()
		return nil, err
	}
	defer context.AfterFunc(ctx, s.close)()
	if err = s.turn.Listen(); err == nil {
		_, err = s.turn.SendBindingRequest()
	}
	if err != nil {
		s.close()
	}
	return s, err
}

func (c *client) dialTLS(ctx context.Context, server *relay.Server, at netip.AddrPort) (net.PacketConn, error) {
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(udpLead):
	}
	config, err := c.membership.TLS()
	if err != nil {
		return nil, err
	}
	config.ServerName = server.Name.String()
	conn, err := membership.Handshake(ctx, membership.HostNetwork{}, at.String(), config)
	if err != nil {
		return nil, err
	}
	return turn.NewSTUNConn(stream{conn}), nil
}

// connected is a UDP socket that accepts packets only from the server.
type connected struct{ *udpbatch.Conn }

// ReadFrom implements net.PacketConn. An ICMP error does not end the session: the server may be starting.
func (c connected) ReadFrom(packet []byte) (int, net.Addr, error) {
	for {
		if datagram, _, err := c.Receive(); !isICMP(err) {
			return copy(packet, datagram), c.RemoteAddr(), err
		}
	}
}

func dialUDP(at netip.AddrPort) (net.PacketConn, error) {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(at))
	if err != nil {
		return nil, err
	}
	return connected{udpbatch.New(conn)}, nil
}

// use relays frames over the session s. It returns nil when the session fails or ctx is done. While a session runs over
// TLS, the method periodically tries to reconnect over UDP. As soon as an attempt succeeds, it returns the new UDP
// session.
func (c *client) use(ctx context.Context, s *session) *session {
	ctx, cancel := context.WithCancel(ctx)
	var group sync.WaitGroup
	var heard atomic.Bool
	defer func() { cancel(); s.close(); _ = s.allocation.Close(); group.Wait() }()
	group.Go(func() { c.receive(s, &heard) })
	group.Go(func() { c.send(ctx, s) })
	echo := make(frame, headerBytes)
	echo.setHost(relay.IDOf(c.node))
	began := time.Now()
	for silent := 0; silent <= silentChecks; silent++ {
		offer(c.queue, echo)
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(checkInterval):
		}
		if heard.Swap(false) {
			silent = 0
		}
		if s.overTLS && time.Since(began) > udpAgain {
			if better := c.connect(ctx, false); better != nil {
				return better
			}
			began = time.Now()
		}
	}
	return nil
}

func (c *client) receive(s *session, heard *atomic.Bool) {
	buffer := make(frame, 2*maxFrame)
	for {
		n, _, err := s.allocation.ReadFrom(buffer)
		if err != nil {
			return
		}
		heard.Store(true)
		if n > headerBytes {
			c.deliver(c, buffer[:n])
		}
	}
}

func (c *client) send(ctx context.Context, s *session) {
	for hub := hubAddress(); ; {
		select {
		case <-ctx.Done():
			return
		case f := <-c.queue:
			_, _ = s.allocation.WriteTo(f, hub) // ignore the error: if it persists, the keepalive check makes the client reconnect
		}
	}
}
