package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
	"syscall"

	"golang.org/x/net/ipv4"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/relay"
)

// proxy is the loopback socket at which WireGuard reaches all relayed peers.
type proxy struct {
	socket *ipv4.PacketConn
	routes atomic.Pointer[routes]
}

// routes never change once they are stored.
type routes struct {
	clients map[string]*client // by the id of the server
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
	widen(conn)
	p := &proxy{socket: ipv4.NewPacketConn(conn)}
	p.routes.Store(new(routes))
	return p, p.socket.SetControlMessage(ipv4.FlagDst, true)
}

// widen gives a UDP socket a buffer that takes a burst, beyond net.core.rmem_max if the process may.
func widen(conn net.PacketConn) {
	udp, is := conn.(*net.UDPConn)
	if !is {
		return
	}
	_ = udp.SetReadBuffer(socketBuffer)
	if raw, err := udp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			_ = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUFFORCE, socketBuffer)
		})
	}
}

// configure keeps the connections to servers that stay.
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
	for id, c := range before.clients {
		if now.clients[id] == nil {
			c.stop()
		}
	}
}

func isWireGuard(port int) bool { return port == cluster.EncryptedPort || port == cluster.OtherPort }

// forward passes what WireGuard sends to the servers.
func (p *proxy) forward() {
	buffer := make(frame, longestFrame+1)
	for {
		n, control, source, err := p.socket.ReadFrom(buffer[headerBytes:])
		from, is := source.(*net.UDPAddr)
		if err != nil || !is || control == nil || !isWireGuard(from.Port) || headerBytes+n > longestFrame {
			continue
		}
		address, _ := netip.AddrFromSlice(control.Dst)
		if to, known := p.routes.Load().out[address.Unmap()]; known {
			buffer.setHost(to.host)
			buffer.setPorts(uint16(from.Port), to.port)
			offer(to.via.queue, bytes.Clone(buffer[:headerBytes+n]))
		}
	}
}

// deliver passes a frame from a server to WireGuard, from the address at which WireGuard reaches the sender.
func (p *proxy) deliver(via *client, f frame) {
	from, to := f.ports()
	if address, known := p.routes.Load().in[route{via, f.host(), from}]; known && isWireGuard(int(to)) {
		// A packet that cannot be sent is lost, as on any path.
		_, _ = p.socket.WriteTo(f[headerBytes:], &ipv4.ControlMessage{Src: address.AsSlice()}, &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: int(to)})
	}
}
