package portmap

import (
	"fmt"
	"net"
	"net/netip"
	"os"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/portmap/proxy"
)

// ClientCheck reports whether the ingress policies allow a client of the userland proxy to reach a container port. The
// second result is true if any policy applies to the port. The port is identified by its Protocol, IP and Port fields;
// its other fields are zero.
type ClientCheck func(port cnm.PortBinding, client netip.Addr) (allowed, restricted bool)

// route returns the proxy.Options.Route callback for one container port. The callback checks a client with r.Check, and
// returns the dialer to use for that client, or nil if the client is refused.
func (r *Reservation) route(protocol netstate.Protocol, target netip.AddrPort) func(netip.Addr) proxy.Dialer {
	if r.Check == nil {
		return func(netip.Addr) proxy.Dialer { return r.mapper.sockets.Dial }
	}
	port := cnm.PortBinding{Protocol: uint8(protocol), IP: target.Addr(), Port: target.Port()}
	return func(client netip.Addr) proxy.Dialer {
		switch allowed, restricted := r.Check(port, client.Unmap().WithZone("")); {
		case !allowed:
			return nil
		case restricted, protocol == netstate.UDP: // UDP too: a policy added later would check an open flow against the host's address, not the client's
			return r.mapper.sockets.DialChecked
		}
		return r.mapper.sockets.Dial
	}
}

// Serve starts the proxies of the bindings that need one. Until then, connections to their ports are refused. A second
// call does nothing.
func (r *Reservation) Serve() error {
	if r.quota != nil {
		return nil
	}
	r.quota, r.proxies = r.mapper.budget.Quota(), make(map[proxyKey]*proxy.Proxy)
	for _, h := range r.held {
		if !h.claim.proxied {
			continue
		}
		for i, socket := range h.claim.sockets {
			target := netip.AddrPortFrom(h.target.Addr(), h.target.Port()+uint16(i))
			key := proxyKey{r.holder.ID, h.claim.protocol, netip.AddrPortFrom(h.claim.address, h.claim.ports.First+uint16(i))}
			if err := r.serve(key, socket, target); err != nil {
				return cnm.Wrap("start userland proxy for "+h.claim.subject(), err)
			}
		}
	}
	return nil
}

func (r *Reservation) serve(key proxyKey, socket *os.File, target netip.AddrPort) error {
	if r.proxies[key] != nil { // a duplicate port binding has already started this proxy
		return nil
	}
	protocol := key.protocol
	route := r.route(protocol, target)
	var balancer proxy.Balancer
	if r.Balancer != nil && !target.IsValid() {
		balancer = r.Balancer(key.address.Port())
	}
	if p := r.mapper.standby.take(key); p != nil && p.Target() == target {
		p.SetRoute(route, balancer)
		r.proxies[key] = p
		return nil
	} else if p != nil {
		_ = p.Close() // always nil
	}
	if err := r.mapper.sockets.Admit(protocol, socket); err != nil {
		return err
	}
	listener, err := listen(protocol, socket)
	if err != nil {
		return err
	}
	r.proxies[key] = proxy.Start(listener, target, proxy.Options{
		Route: route, Balancer: balancer, Log: r.mapper.log,
		// Give one port at most half of the connection budget that all proxies share. Other ports then seldom have to
		// evict this port's connections.
		Quota: r.quota, MaxConnections: max(1, r.mapper.budget.Size()/2),
	})
	return nil
}

// listen duplicates the socket for the proxy, so that the port stays reserved when the proxy stops.
func listen(protocol netstate.Protocol, socket *os.File) (proxy.Listener, error) {
	switch protocol {
	case netstate.TCP:
		listener, err := net.FileListener(socket)
		if err != nil {
			return proxy.Listener{}, err
		}
		return proxy.Listener{TCP: listener.(*net.TCPListener)}, nil
	case netstate.UDP:
		conn, err := net.FilePacketConn(socket)
		if err != nil {
			return proxy.Listener{}, err
		}
		return proxy.Listener{UDP: conn.(*net.UDPConn)}, nil
	}
	return proxy.Listener{}, cnm.E("", cnm.Unsupported, fmt.Errorf("no proxy for %s", protocol))
}
