package doctor

import (
	"cmp"
	"context"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

// underlay describes how other hosts and WireGuard peers reach this host over the physical network.
type underlay struct {
	// address identifies this host in its cluster. Behind 1:1 NAT, no link has it. On a host without a cluster address,
	// it is defaultSource.
	address netip.Addr
	// defaultSource is the source address of the default route, or 0.0.0.0.
	defaultSource netip.Addr
	// senders are the other hosts whose addresses are known.
	senders []sender
	// unknownSenders is true if hosts at other addresses must get in too: hosts behind NAT, or the first that will join.
	unknownSenders bool
	// hasUnencryptedOverlay is true if any overlay network is unencrypted.
	hasUnencryptedOverlay bool
	// peerPorts are the UDP ports on which this host listens for WireGuard peers.
	peerPorts []uint16
}

// sender is a source of cluster traffic, with the link on which that arrives. The zero address stands for anyone.
type sender struct {
	address netip.Addr
	link    string
}

// readUnderlay sets x.underlay. It needs x.cluster.
func (x *examination) readUnderlay(ctx context.Context, e *engine.Engine) {
	u := &x.underlay
	u.defaultSource = cmp.Or(e.Address(ctx), netip.IPv4Unspecified())
	u.address = u.defaultSource
	if x.cluster.Member {
		u.address = cmp.Or(e.Self().Address, u.defaultSource)
	}

	var hostAddresses []netip.Addr
	for _, p := range x.cluster.Peers {
		if p.Address.IsValid() && p.Address.Is6() == u.address.Is6() {
			hostAddresses = append(hostAddresses, p.Address)
		}
	}
	u.senders = x.findSenders(ctx, e, hostAddresses)
	u.unknownSenders = len(hostAddresses) == 0 || len(hostAddresses) < len(x.cluster.Peers)

	u.hasUnencryptedOverlay = slices.ContainsFunc(e.View().Networks(), func(n *cnm.Network) bool {
		isClusterOverlay := n.TunnelID != 0 && !n.Dynamic // a dynamic network belongs to a swarm
		return isClusterOverlay && !e.Plan(n).Encrypted
	})

	wireGuardPeers, _ := e.Access.Peers(ctx) // errors are reported as failures of the engine's background work
	for _, p := range wireGuardPeers {
		u.peerPorts = append(u.peerPorts, p.Port)
	}
}

// findSenders pairs each address with the link on which its traffic arrives, judging by the route to it. If that route
// is missing or wrong, it assumes the link of this host's cluster address.
func (x *examination) findSenders(ctx context.Context, e *engine.Engine, addresses []netip.Addr) []sender {
	links, _ := survey.OutputLinks(ctx, e.HostNamespace(), addresses) // after an error, all get the fallback below

	var senders []sender
	for _, address := range addresses {
		link := links[address]
		staysOnHost := link == "lo" || x.Bridges[link] != nil // other checks report such a route
		if link == "" || staysOnHost {
			link = x.linkWith(x.linkAddress())
		}
		// The address goes into commands, and an IPv6 zone may be any text.
		senders = append(senders, sender{address: address.WithZone(""), link: link})
	}
	return senders
}

// linkAddress returns the address at which cluster traffic arrives. Behind 1:1 NAT, that is the private one.
func (x *examination) linkAddress() netip.Addr {
	if diag.LinkWith(x.Machine.Host, x.underlay.address) == "" {
		return x.underlay.defaultSource
	}
	return x.underlay.address
}

// linkWith returns the name of the link that has an address, or else diag.OtherLink, which no firewall rule names.
func (x *examination) linkWith(address netip.Addr) string {
	return cmp.Or(diag.LinkWith(x.Machine.Host, address), diag.OtherLink)
}

// defaultSourceLink returns the link through which the outside reaches this host.
func (x *examination) defaultSourceLink() string { return x.linkWith(x.underlay.defaultSource) }

// packetFrom returns a packet of a sender to this host's cluster address, without a port.
func (x *examination) packetFrom(from sender, protocol netstate.Protocol) survey.Packet {
	p := survey.Packet{
		In: from.link, IPv6: x.underlay.address.Is6(), Protocol: protocol, Local: true, Source: from.address,
	}
	// linkAddress may fall back to defaultSource, which can be 0.0.0.0 or of the other IP family. The destination then
	// stays unknown.
	if address := x.linkAddress(); !address.IsUnspecified() && address.Is6() == p.IPv6 {
		p.Destination = address
	}
	return p
}
