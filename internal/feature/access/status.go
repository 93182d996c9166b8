package access

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
)

// PeerStatus describes a WireGuard client, with the values needed to write its configuration file.
type PeerStatus struct {
	cluster.Client
	Networks []*cnm.Network
	HostKey  cluster.PublicKey
	// Addresses are the client's tunnel addresses.
	Addresses []netip.Addr
	// Routes are the prefixes that the client routes into the tunnel, including the DNS server's address.
	Routes []netip.Prefix
	DNS    netip.Addr
	MTU    int
	// Handshake is the time of the latest handshake since the link was created; zero if there was none.
	Handshake time.Time
}

// Peers returns the status of the WireGuard clients that are configured on this host, sorted by name.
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
		if sb := sandboxes[p.Name]; sb != nil {
			// Ignore the error. The background job that updates this sandbox runs into the same error, and "dnet
			// doctor" reports it from there.
			r, _ := f.reachOf(f.Core.View(), sb)
			s.MTU = r.mtu
			if links, unlinked := f.Host.WireGuard(sb.Namespace.Path); unlinked == nil {
				met, _ := links.Met(ctx, clientLink(sb))
				s.Handshake = met[p.Key]
			}
		}
		out[i] = s
	}
	slices.SortFunc(out, func(a, b PeerStatus) int { return strings.Compare(a.Name, b.Name) })
	return out, err
}
