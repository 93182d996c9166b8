package main

import (
	"bytes"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/pion/turn/v5"

	"github.com/docker/libnetwork/internal/cluster/nat/relay"
)

// hub relays datagrams between the cluster hosts that are clients of this TURN server. Each host's TURN allocation is an
// in-memory queue instead of a socket. The server therefore needs no extra ports, and can relay only to its own clients.
// hub implements turn.RelayAddressGenerator.
type hub struct {
	mu        sync.RWMutex // guards what follows
	passwords map[string]string
	ports     map[relay.HostID]*port
}

// admit replaces the set of authorized hosts, and closes the allocations of all others.
func (h *hub) admit(passwords map[string]string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for id, p := range h.ports {
		if passwords[p.node] != h.passwords[p.node] {
			p.end()
			delete(h.ports, id)
		}
	}
	h.passwords = passwords
}

// authenticate is a turn.AuthHandler. It returns the TURN key of the requesting host, and reports whether that host is
// authorized.
func (h *hub) authenticate(request *turn.RequestAttributes) (user string, key []byte, ok bool) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	password := h.passwords[request.Username]
	return request.Username, turn.GenerateAuthKey(request.Username, realm, password), password != ""
}

// AllocatePacketConn implements turn.RelayAddressGenerator. It creates an in-memory allocation for a host, and closes
// the host's previous one.
func (h *hub) AllocatePacketConn(c turn.AllocateListenerConfig) (net.PacketConn, net.Addr, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.passwords[c.UserID] == "" {
		return nil, nil, errors.New("the host is not in the cluster")
	}
	p := &port{hub: h, node: c.UserID, id: relay.IDOf(c.UserID), address: hubAddress(), queue: make(chan frame, queued), ended: make(chan struct{})}
	p.end = sync.OnceFunc(func() { close(p.ended) })
	if last := h.ports[p.id]; last != nil {
		last.end()
	}
	h.ports[p.id] = p
	return p, p.address, nil
}

// Validate implements turn.RelayAddressGenerator. The hub has no settings to validate.
func (*hub) Validate() error { return nil }

// AllocateListener implements turn.RelayAddressGenerator. It always fails, because TCP is not relayed.
func (*hub) AllocateListener(turn.AllocateListenerConfig) (net.Listener, net.Addr, error) {
	return nil, nil, errors.ErrUnsupported
}

// AllocateConn implements turn.RelayAddressGenerator. It always fails, because TCP is not relayed.
func (*hub) AllocateConn(turn.AllocateConnConfig) (net.Conn, error) {
	return nil, errors.ErrUnsupported
}

// port is one host's TURN allocation on the hub. It implements net.PacketConn, without deadlines.
type port struct {
	hub     *hub
	node    string
	id      relay.HostID
	address *net.UDPAddr
	queue   chan frame
	ended   chan struct{}
	end     func()
}

// WriteTo forwards a frame from this host to the host in the frame's header.
func (p *port) WriteTo(data []byte, _ net.Addr) (int, error) {
	if len(data) < headerBytes || len(data) > maxFrame {
		return len(data), nil
	}
	p.hub.mu.RLock()
	to, current := p.hub.ports[frame(data).host()], p.hub.ports[p.id] == p
	p.hub.mu.RUnlock()
	if to != nil && current {
		f := frame(bytes.Clone(data))
		f.setHost(p.id)
		offer(to.queue, f)
	}
	return len(data), nil
}

// ReadFrom implements net.PacketConn. It waits for the next frame addressed to the host that owns this TURN allocation.
func (p *port) ReadFrom(data []byte) (int, net.Addr, error) {
	select {
	case f := <-p.queue:
		return copy(data, f), p.address, nil
	case <-p.ended:
		return 0, nil, net.ErrClosed
	}
}

// Close ends the allocation.
func (p *port) Close() error {
	p.end()
	p.hub.mu.Lock()
	defer p.hub.mu.Unlock()
	if p.hub.ports[p.id] == p {
		delete(p.hub.ports, p.id)
	}
	return nil
}

// LocalAddr implements net.PacketConn.
func (p *port) LocalAddr() net.Addr { return p.address }

// SetDeadline implements net.PacketConn. Deadlines are not supported.
func (*port) SetDeadline(time.Time) error { return errors.ErrUnsupported }

// SetReadDeadline implements net.PacketConn. Deadlines are not supported.
func (*port) SetReadDeadline(time.Time) error { return errors.ErrUnsupported }

// SetWriteDeadline implements net.PacketConn. Deadlines are not supported.
func (*port) SetWriteDeadline(time.Time) error { return errors.ErrUnsupported }
