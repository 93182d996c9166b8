package proxy

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"

	"github.com/docker/libnetwork/internal/util/connlimit"
)

// relay is the UDP side of a proxy.
type relay struct {
	proxy  *Proxy
	socket socket

	mu    sync.Mutex // guards flows; never held during I/O
	flows map[client]*flow
}

// client identifies a UDP flow by its sender and the host address that it sent to.
type client struct {
	from netip.AddrPort
	to   netip.Addr // invalid if the socket does not report it
}

// flow is the state of one UDP client, which has its own socket to the target.
type flow struct {
	client client
	target netip.AddrPort
	server *net.UDPConn
	place  *connlimit.Place
	ended  bool // guarded by the relay's mu
	// active is the time of the last datagram, in Unix nanoseconds.
	active atomic.Int64
	// routed is when Route last allowed the client. Only the serve goroutine uses it.
	routed time.Time
}

// routeAgain is the interval at which Options.Route is asked again whether a UDP flow's client is allowed. A flow can
// therefore continue for this long after its client has lost access.
const routeAgain = 250 * time.Millisecond

func newRelay(p *Proxy, conn *net.UDPConn) *relay {
	return &relay{proxy: p, socket: newSocket(conn), flows: make(map[client]*flow)}
}

// serve reads datagrams from clients until the socket is closed, and then ends the flows.
func (r *relay) serve() {
	defer func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		for _, f := range r.flows {
			_ = f.server.Close()
		}
	}()
	buffer := make([]byte, maxDatagram)
	for {
		n, from, err := r.socket.read(buffer)
		switch {
		case err == nil:
			r.forward(buffer[:n], from)
		case errors.Is(err, net.ErrClosed) || !r.proxy.pause(err):
			return
		}
	}
}

// forward sends a client's datagram to the target, or drops it if that fails.
func (r *relay) forward(data []byte, from client) {
	f := r.flow(from)
	if f == nil {
		return
	}
	f.active.Store(time.Now().UnixNano())
	r.proxy.received.Add(int64(len(data)))
	_, err := f.server.Write(data)
	if refused(err) {
		// ECONNREFUSED reports an ICMP error for an earlier datagram, and this datagram was not sent. Send it again.
		_, err = f.server.Write(data)
	}
	if err != nil && !refused(err) {
		r.end(f) // the next datagram starts a new flow, for which Options.Route chooses a Dialer again
	}
}

// refused reports whether the target answered that its port is closed, which may be temporary.
func refused(err error) bool { return errors.Is(err, syscall.ECONNREFUSED) }

// flow returns a client's flow, creating it if needed, and marks it as recently used. It returns nil if the client is
// refused or the dial fails.
func (r *relay) flow(from client) *flow {
	r.mu.Lock()
	f := r.flows[from]
	r.mu.Unlock()
	if f != nil && time.Since(f.routed) < routeAgain {
		f.place.Use()
		return f
	}
	dialer, target := r.proxy.dialerFor(from.from.Addr())
	if f != nil && dialer != nil && target == f.target {
		f.routed = time.Now()
		f.place.Use()
		return f
	}
	if f != nil {
		r.end(f)
	}
	if dialer == nil {
		return nil
	}
	conn, err := r.proxy.dial(r.proxy.ctx, dialer, "udp", target)
	if err != nil {
		return nil
	}
	server, ok := conn.(*net.UDPConn)
	if !ok {
		r.proxy.options.Log.Error("userland proxy: the dialer's connection is not one of UDP")
		_ = conn.Close()
		return nil
	}
	r.proxy.open.Add(1)
	r.proxy.total.Add(1)
	f = &flow{client: from, target: target, server: server, routed: time.Now()}
	f.active.Store(time.Now().UnixNano())
	f.place, _ = r.proxy.reserveSlot(from.from.Addr(), connlimit.SilentFirst, func() { r.end(f) })
	r.mu.Lock()
	if !f.ended { // another client may already have evicted the new flow
		r.flows[from] = f
	}
	r.mu.Unlock()
	r.proxy.group.Go(func() { r.answer(f) })
	return f
}

// end removes a flow and closes its socket, which also stops its answer goroutine.
func (r *relay) end(f *flow) {
	r.mu.Lock()
	if !f.ended {
		f.ended = true
		r.proxy.open.Add(-1)
	}
	if r.flows[f.client] == f {
		delete(r.flows, f.client)
	}
	r.mu.Unlock()
	_ = f.server.Close()
}

// answer relays the target's replies to a flow's client, until the flow has been idle for IdleUDP.
func (r *relay) answer(f *flow) {
	defer f.place.Leave()
	defer r.end(f)
	source, err := newSource(f.server, &r.proxy.buffers)
	if err != nil {
		return
	}
	for {
		idle := time.Unix(0, f.active.Load()).Add(r.proxy.options.IdleUDP)
		if err := f.server.SetReadDeadline(idle); err != nil {
			return
		}
		buffer, n, err := source.receive()
		switch {
		case err == nil:
			f.active.Store(time.Now().UnixNano())
			if r.socket.write((*buffer)[:n], f.client) == nil {
				r.proxy.sent.Add(int64(n))
			}
			r.proxy.buffers.Put(buffer)
		case errors.Is(err, os.ErrDeadlineExceeded):
			if f.active.Load() <= idle.Add(-r.proxy.options.IdleUDP).UnixNano() {
				return
			}
		case refused(err):
			// The container's port is closed. Keep the flow, because the container may be restarting.
		default:
			return
		}
	}
}

// socket is a UDP socket that reports which of the host's addresses each datagram was sent to, and sends replies from
// that address.
type socket interface {
	read(buffer []byte) (int, client, error)
	write(data []byte, to client) error
}

// newSocket wraps conn, and asks the kernel to report each datagram's destination address. Without that address, a
// wildcard socket might reply from the wrong source address. If the kernel refuses, the socket is still usable.
func newSocket(conn *net.UDPConn) socket {
	if local, ok := conn.LocalAddr().(*net.UDPAddr); ok && local.IP.To4() != nil {
		s := socket4{ipv4.NewPacketConn(conn)}
		_ = s.SetControlMessage(ipv4.FlagDst, true)
		return s
	}
	s := socket6{ipv6.NewPacketConn(conn)}
	_ = s.SetControlMessage(ipv6.FlagDst, true)
	return s
}

type socket4 struct{ *ipv4.PacketConn }

func (s socket4) read(buffer []byte) (int, client, error) {
	n, control, from, err := s.ReadFrom(buffer)
	if err != nil {
		return 0, client{}, err
	}
	c := client{from: from.(*net.UDPAddr).AddrPort()}
	if control != nil {
		c.to, _ = netip.AddrFromSlice(control.Dst.To4())
	}
	return n, c, nil
}

func (s socket4) write(data []byte, to client) error {
	var control *ipv4.ControlMessage
	if to.to.IsValid() {
		control = &ipv4.ControlMessage{Src: to.to.AsSlice()}
	}
	_, err := s.WriteTo(data, control, net.UDPAddrFromAddrPort(to.from))
	return err
}

type socket6 struct{ *ipv6.PacketConn }

func (s socket6) read(buffer []byte) (int, client, error) {
	n, control, from, err := s.ReadFrom(buffer)
	if err != nil {
		return 0, client{}, err
	}
	c := client{from: from.(*net.UDPAddr).AddrPort()}
	// A dual-stack socket cannot set an IPv4 source, so replies to IPv4 clients use the route's preferred address.
	if control != nil && control.Dst.To4() == nil {
		c.to, _ = netip.AddrFromSlice(control.Dst)
	}
	return n, c, nil
}

func (s socket6) write(data []byte, to client) error {
	var control *ipv6.ControlMessage
	if to.to.IsValid() {
		control = &ipv6.ControlMessage{Src: to.to.AsSlice()}
	}
	_, err := s.WriteTo(data, control, net.UDPAddrFromAddrPort(to.from))
	return err
}
