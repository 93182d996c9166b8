package main

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"slices"

	"github.com/pion/turn/v5"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/nat/relay"
	"github.com/docker/libnetwork/internal/kernel/udpbatch"
)

// maxStreams is the maximum number of TLS connections per listen address.
const maxStreams = 1024

// server relays packets for other hosts. It has a separate socket for each local IP address, so that replies come from
// the address to which the client sent its request.
type server struct {
	hub *hub
	at  map[netip.Addr]*turn.Server
}

func newServer() *server {
	return &server{hub: &hub{ports: make(map[relay.HostID]*port)}, at: make(map[netip.Addr]*turn.Server)}
}

// configure applies c to the server. It starts listening on each address in c.Listen, and stops listening on all
// others. If an address fails, it continues with the rest and returns the first error.
func (s *server) configure(c *relay.Config) (first error) {
	s.hub.admit(c.Passwords)
	for address, one := range s.at {
		if !slices.Contains(c.Listen, address) {
			_ = one.Close() // ignore the error: the TURN server's sockets are closed even if Close fails
			delete(s.at, address)
		}
	}
	for _, address := range c.Listen {
		if s.at[address] != nil {
			continue
		}
		one, err := s.listen(netip.AddrPortFrom(address, relay.Port).String(), membership.Directory(c.Membership))
		first = cmp.Or(first, err)
		if err == nil {
			s.at[address] = one
		}
	}
	return first
}

func (s *server) listen(at string, folder membership.Directory) (*turn.Server, error) {
	config, err := folder.ServerTLS()
	if err != nil {
		return nil, err
	}
	socket, err := net.ListenPacket("udp", at)
	if err != nil {
		return nil, err
	}
	udp := udpbatch.New(socket.(*net.UDPConn))
	tcp, err := membership.HostNetwork{}.Listen("tcp", at)
	if err != nil {
		return nil, errors.Join(err, udp.Close())
	}
	onlyHub := func(_ net.Addr, peer net.IP) bool { return peer.Equal(hubAddress().IP) }
	one, err := turn.NewServer(turn.ServerConfig{
		Realm: realm, AuthHandler: s.hub.authenticate, StrictAddressFamily: true, // relayed addresses are IPv4, even for clients that connect over IPv6
		LoggerFactory:     silent(),
		PacketConnConfigs: []turn.PacketConnConfig{{PacketConn: udp, RelayAddressGenerator: s.hub, PermissionHandler: onlyHub}},
		ListenerConfigs: []turn.ListenerConfig{
			{Listener: streams{membership.Bound(tcp, maxStreams), config}, RelayAddressGenerator: s.hub, PermissionHandler: onlyHub},
		},
	})
	if err != nil {
		return nil, errors.Join(err, udp.Close(), tcp.Close())
	}
	return one, nil
}
