package diag

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/echo"
)

const (
	// askedOfHost is how many containers of another host are asked before it counts as not reached: one may not
	// answer to pings.
	askedOfHost = 3
	// crossedAtMost bounds how many ways to other hosts are tried at once.
	crossedAtMost = 64
	// shortPacket is the length of a packet that passes everywhere, in bytes.
	shortPacket = 64
)

// crossing is what became of packets from a container to those of another host.
type crossing struct {
	network *cnm.Network
	// node is the id of the other host, and host and port where packets for it are sent, by UDP.
	node string
	host netip.Addr
	port uint16
	// key is the other host's for encrypted networks; zero if the network is not encrypted.
	key cluster.PublicKey
	// from is the namespace that asks, and otherwise the one that does so if the first gets no answer, which may be its
	// own fault; it may be empty. Asked are the addresses of containers there.
	from, otherwise string
	asked           []netip.Addr
	// size is how long packets may be, in bytes; zero if nothing says so.
	size int
	// trip is how long a short packet took there and back; zero if none was answered. Whole says whether one as long
	// as the network allows was answered, too.
	trip  time.Duration
	whole bool
	// err is why nothing could be sent: then nothing is known.
	err error
}

// crossings returns the ways from this host's containers to those of each other host that has some in the same network.
func crossings(e *engine.Engine) []crossing {
	v := e.View()
	var peers map[netip.Addr]cluster.Peer
	if shared := e.Inside().Shared; shared != nil {
		peers = shared.Peers()
	}
	var out []crossing
	for _, n := range v.Networks() {
		members := slices.DeleteFunc(v.EndpointsOf(n.ID), func(ep *cnm.Endpoint) bool { return !inSandbox(v, ep) })
		if n.TunnelID == 0 || len(members) == 0 || n.Ingress { // tasks answer no pings by the ingress network
			continue
		}
		// Containers with egress policies are asked to ping only if there is no other.
		if free := slices.DeleteFunc(slices.Clone(members), func(ep *cnm.Endpoint) bool { return cnm.EgressOf(v, v.Sandbox(ep.SandboxID)).Selected() }); len(free) > 0 {
			members = free
		}
		own := cnm.Addresses(members[0])
		way := crossing{network: n, from: v.Sandbox(members[0].SandboxID).NamespacePath(), size: longest(e, members[0]), port: tunnelPort(e, n)}
		if len(members) > 1 {
			way.otherwise = v.Sandbox(members[1].SandboxID).NamespacePath()
		}
		places := e.Inside().Elsewhere(n.ID)
		slices.SortFunc(places, func(a, b *cluster.Place) int { return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Name, b.Name)) })
		first := len(out)
		for _, p := range places {
			j := slices.IndexFunc(p.Addresses, func(a netip.Addr) bool {
				return slices.ContainsFunc(own, func(own netip.Addr) bool { return own.Is4() == a.Is4() })
			})
			if j < 0 || !p.Host.IsValid() || !pingable(e, members[0], p, p.Addresses[j]) {
				continue
			}
			if len(out) == first || out[len(out)-1].node != p.Node {
				c := way
				c.node, c.host = p.Node, p.Host
				if peer, encrypted := peers[c.host]; encrypted { // by which port packets really pass
					c.key, c.host, c.port = peer.Key, peer.Endpoint.Addr(), peer.Endpoint.Port()
				}
				out = append(out, c)
			}
			if c := &out[len(out)-1]; len(c.asked) < askedOfHost {
				c.asked = append(c.asked, p.Addresses[j])
			}
		}
	}
	return out
}

// cross sends pings by all ways at once, and notes what became of them. It takes no longer than three that nobody answers.
func cross(ctx context.Context, ways []crossing) {
	var all, again []*crossing
	for i := range ways {
		all = append(all, &ways[i])
	}
	crossAll(ctx, all)
	for _, c := range all {
		if c.trip == 0 && c.otherwise != "" {
			c.from = c.otherwise
			again = append(again, c)
		}
	}
	crossAll(ctx, again)
}

func crossAll(ctx context.Context, ways []*crossing) {
	of := make(map[string][]*crossing)
	for _, c := range ways {
		of[c.from] = append(of[c.from], c)
	}
	var group sync.WaitGroup
	for from, ways := range of {
		group.Go(func() { crossFrom(ctx, from, ways) })
	}
	group.Wait()
}

func crossFrom(ctx context.Context, from string, ways []*crossing) {
	var short, long []echo.Request
	var shortOf, longOf []*crossing
	for _, c := range ways {
		for _, to := range c.asked {
			short, shortOf = append(short, echo.Request{To: to, Size: shortPacket}), append(shortOf, c)
		}
	}
	trips, err := echo.Ask(ctx, from, short)
	for _, c := range ways {
		c.err = err // the container may be gone
	}
	for i, c := range shortOf {
		if trips[i] == 0 || c.trip != 0 {
			continue
		}
		if c.trip, c.whole = trips[i], c.size == 0; !c.whole {
			long, longOf = append(long, echo.Request{To: short[i].To, Size: c.size}), append(longOf, c)
		}
	}
	trips, err = echo.Ask(ctx, from, long)
	for i, c := range longOf {
		c.whole, c.err = trips[i] != 0, err
	}
}

func tunnelPort(e *engine.Engine, n *cnm.Network) (port uint16) {
	for _, part := range e.Inside().Parts(n.Owner()) {
		for _, link := range part.Links {
			port = max(port, link.Tunnel.Port)
		}
	}
	return port
}

// longest returns how long packets of an endpoint may be.
func longest(e *engine.Engine, ep *cnm.Endpoint) int {
	for _, part := range e.Inside().Parts(ep.Owner()) {
		for _, link := range part.Links {
			if part.Namespace != "" && link.Name == ep.Interface {
				return link.MTU
			}
		}
	}
	return 0
}

func (x *examination) checkTunnels() []complaint {
	if len(x.diverted) > 0 {
		return x.diverted
	}
	var out []complaint
	for _, c := range x.crossings {
		switch {
		case c.err != nil:
		case c.trip == 0:
			out = append(out, wrong(fmt.Sprintf("allow UDP port %d on both hosts and between them; check that the other host's daemon is running: dnet cluster ls", c.port),
				"in network %q no container of the host at %s answers (%d pinged, such as %s)", c.network.Name, c.host, len(c.asked), c.asked[0]))
		case !c.whole:
			out = append(out, wrong(fixNarrow,
				"in network %q small packets reach the host at %s, but %d-byte packets do not: connections will stall", c.network.Name, c.host, c.size))
		}
	}
	return out
}
