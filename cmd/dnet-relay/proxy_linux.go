package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
	"syscall"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/nat/relay"
	"github.com/docker/libnetwork/internal/kernel/udpbatch"
)

// proxy connects the local WireGuard interface to the relay servers. The proxy listens on one loopback socket, to which
// WireGuard sends the packets for all relayed peers.
type proxy struct {
	socket *udpbatch.Conn
	routes atomic.Pointer[routes]
	parts  joiner
}

// routes is an immutable snapshot of the proxy's forwarding tables.
type routes struct {
	clients map[string]*client // keyed by the relay server's ID
	out     map[netip.Addr]route
	in      map[route]netip.Addr
}

type route struct {
	via  *client
	host relay.HostID
	port uint16
}

func openProxy() (*proxy, error) {
	config := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) (err error) {
		control := raw.Control(func(fd uintptr) { err = syscall.BindToDevice(int(fd), "lo") })
		return errors.Join(err, control)
	}}
	conn, err := config.ListenPacket(context.Background(), "udp4", fmt.Sprint(":", relay.LocalPort))
	if err != nil {
		return nil, err
	}
	p := &proxy{socket: udpbatch.New(conn.(*net.UDPConn))}
	p.routes.Store(new(routes))
	return p, p.socket.ReportLocal()
}

// configure applies a new configuration, and keeps the connections to servers that remain in it.
func (p *proxy) configure(c *relay.Config) {
	before := p.routes.Load()
	now := &routes{clients: make(map[string]*client), out: make(map[netip.Addr]route), in: make(map[route]netip.Addr)}
	for id, server := range c.Servers {
		if now.clients[id] = before.clients[id]; now.clients[id] == nil {
			now.clients[id] = startClient(c, server, p.deliver)
		}
		now.clients[id].server.Store(&server)
	}
	for address, r := range c.Routes {
		if via := now.clients[r.Server]; via != nil {
			to := route{via, relay.IDOf(r.Node), r.Port}
			now.out[address], now.in[to] = to, address
		}
	}
	p.routes.Store(now)
	p.parts.forget() // drop incomplete packets, whose senders may have been removed
	for id, c := range before.clients {
		if now.clients[id] == nil {
			c.stop()
		}
	}
}

func isWireGuard(port uint16) bool { return port == cluster.EncryptedPort || port == cluster.OtherPort }

// forward sends WireGuard's outgoing packets to the relay servers.
func (p *proxy) forward() {
	for serial := uint16(0); ; serial++ {
		packet, path, err := p.socket.Receive()
		if err != nil || !isWireGuard(path.Remote.Port()) {
			continue
		}
		if to, known := p.routes.Load().out[path.Local]; known {
			for _, f := range split(packet, serial) {
				f.setHost(to.host)
				f.setPorts(path.Remote.Port(), to.port)
				offer(to.via.queue, f)
			}
		}
	}
}

// wireGuardData is the message type, found in the first byte, of a WireGuard data packet.
//
// The proxy batches only data packets when it delivers to the local WireGuard interface. Other packets may be NAT
// traversal probes, which must be sent singly: they are read from a raw socket, and a raw socket sees a whole batch as
// one packet.
const wireGuardData = 4

// deliver passes the packet in a frame from a relay server to the local WireGuard interface. It sends the packet from
// the address that WireGuard has as the endpoint of the sending peer.
func (p *proxy) deliver(via *client, f frame) {
	from, to := f.ports()
	sender := route{via, f.host(), from}
	address, known := p.routes.Load().in[sender]
	if !known || !isWireGuard(to) {
		return
	}
	if packet := p.parts.join(sender, f[headerBytes:]); packet != nil {
		path := udpbatch.Path{Remote: netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), to), Local: address}
		p.socket.Send(packet, path, packet[0] != wireGuardData)
	}
}
