package access

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel"
)

// PeerStatus is a peer with what its WireGuard configuration needs.
type PeerStatus struct {
	cluster.Client
	Networks []*cnm.Network
	HostKey  cluster.PublicKey
	// Addresses are the client's in the tunnel, and Routes what it sends there. DNS is among them.
	Addresses []netip.Addr
	Routes    []netip.Prefix
	DNS       netip.Addr
	MTU       int
	// Handshake is the latest one since the link was created; zero if there was none.
	Handshake time.Time
}

// Peers returns this host's peers, sorted by name.
func (f *Feature) Peers(ctx context.Context) ([]PeerStatus, error) {
	peers, err := f.load(ctx)
	sandboxes := f.sandboxes(cnm.AccessPeer)
	out := make([]PeerStatus, len(peers))
	for i, p := range peers {
		networks := f.networksOf(p)
		four, six := gatewayOf(cnm.Access{Kind: cnm.AccessPeer, Number: p.Number})
		s := PeerStatus{Client: p.Client, Networks: networks, HostKey: p.HostKey.Public(), DNS: four.Addr(), MTU: peerMTU, Routes: subnetsOf(networks...)}
		for _, gateway := range []netip.Addr{four.Addr(), six.Addr()} {
			if gateway.Is4() || slices.ContainsFunc(networks, func(n *cnm.Network) bool { return n.EnableIPv6 }) {
				s.Addresses, s.Routes = append(s.Addresses, gateway.Next()), append(s.Routes, netip.PrefixFrom(gateway, gateway.BitLen()))
			}
		}
		if sb := sandboxes[p.Name]; sb != nil && f.Encrypter != nil {
			// What fails here fails in the queue too, which doctor reports.
			r, _ := f.reachOf(f.Core.View(), sb)
			met, _ := f.encrypter(sb).Met(ctx, clientLink(sb))
			s.MTU, s.Handshake = r.mtu, met[p.Key]
		}
		out[i] = s
	}
	slices.SortFunc(out, func(a, b PeerStatus) int { return strings.Compare(a.Name, b.Name) })
	return out, err
}

func (f *Feature) encrypter(sb *cnm.Sandbox) cluster.Encrypter {
	return f.Encrypter(sockets{f.Host, sb.Namespace.Path})
}

// sockets implements cluster.Sockets for a sandbox.
type sockets struct {
	host      kernel.Host
	namespace string
}

func (s sockets) Do(do func() error) error { return s.host.Gateways().Do(s.namespace, do) }

func (s sockets) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return s.host.Container().Dial(ctx, s.namespace, network, address)
}
