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
	// askedOfHost is the maximum number of containers to ping on another host before that host counts as unreachable.
	// Several are tried because a container may ignore pings.
	askedOfHost = 3
	// crossedAtMost limits how many paths to other hosts are tested at once.
	crossedAtMost = 64
	// shortPacket is a packet size that fits any MTU, in bytes.
	shortPacket = 64
	// seriesLength is how many pings of each size measure the loss on a path.
	seriesLength = 20
	fixLoss      = "look for errors and drops on both hosts' uplinks (ip -s link; tc -s qdisc), and for a faulty or overloaded link between them"
)

// pingTest is a ping test from a local container to another host's containers in one network, and its result.
type pingTest struct {
	network *cnm.Network
	// node is the other host's ID.
	node string
	// host and port are the address and UDP port at which the other host receives tunnel packets.
	host netip.Addr
	port uint16
	// key is the other host's WireGuard key, or zero if the network is not encrypted.
	key cluster.PublicKey
	// The "from" field is the network namespace that sends the pings. The "otherwise" field is an optional second
	// namespace. If no reply comes, the first namespace may be at fault, so the test is repeated from the second.
	from, otherwise string
	// asked has the addresses of the remote containers to ping.
	asked []netip.Addr
	// size is the network's MTU in bytes, or zero if unknown.
	size int
	// trip is the round-trip time of a short ping, or zero if none was answered.
	trip time.Duration
	// whole is true if pings as large as the network's MTU fare like short ones.
	whole bool
	// lostShort and lostLong count the unanswered pings of a series, if one was sent.
	lostShort, lostLong int
	// err is set if no ping could be sent, which makes the test inconclusive.
	err error
}

// pingTests returns one ping test for each pair of an overlay network and another host, where both that host and this
// one have containers in the network.
func pingTests(e *engine.Engine) []pingTest {
	v := e.View()
	var peers map[netip.Addr]cluster.Peer
	if shared := e.Inside().Shared; shared != nil {
		peers = shared.Peers()
	}
	var out []pingTest
	for _, n := range v.Networks() {
		members := slices.DeleteFunc(v.EndpointsOf(n.ID), func(ep *cnm.Endpoint) bool { return !inSandbox(v, ep) })
		if n.TunnelID == 0 || len(members) == 0 || n.Ingress { // swarm tasks do not answer pings on the ingress network
			continue
		}
		// Prefer to ping from a container without egress policies.
		if free := slices.DeleteFunc(slices.Clone(members), func(ep *cnm.Endpoint) bool { return cnm.EgressOf(v, v.Sandbox(ep.SandboxID)).Selected() }); len(free) > 0 {
			members = free
		}
		own := cnm.Addresses(members[0])
		way := pingTest{network: n, from: v.Sandbox(members[0].SandboxID).NamespacePath(), size: longest(e, members[0]), port: tunnelPort(e, n)}
		if len(members) > 1 {
			way.otherwise = v.Sandbox(members[1].SandboxID).NamespacePath()
		}
		places := e.Inside().Elsewhere(n.ID)
		slices.SortFunc(places, func(a, b *cluster.RemoteEndpoint) int {
			return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Name, b.Name))
		})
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
				if peer, encrypted := peers[c.host]; encrypted { // report the WireGuard endpoint that packets really use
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

// cross runs the ping tests concurrently, and stores the results in them. It measures the loss on the paths where a ping has
// failed, or on all if thorough is set. It takes little more than three ping timeouts.
func cross(ctx context.Context, ways []pingTest, thorough bool) {
	var all, again []*pingTest
	for i := range ways {
		all = append(all, &ways[i])
	}
	bySender(ctx, all, pingOnce)
	for _, c := range all {
		if c.trip == 0 && c.otherwise != "" {
			c.from, c.otherwise = c.otherwise, c.from
			again = append(again, c)
		}
	}
	bySender(ctx, again, pingOnce)
	for _, c := range again {
		if c.trip == 0 { // policies are known to allow the pings of the first sender only
			c.from = c.otherwise
		}
	}
	bySender(ctx, slices.DeleteFunc(all, func(c *pingTest) bool { return c.err != nil || (c.whole && !thorough) }), pingSeries)
}

func bySender(ctx context.Context, ways []*pingTest, ping func(context.Context, string, []*pingTest)) {
	of := make(map[string][]*pingTest)
	for _, c := range ways {
		of[c.from] = append(of[c.from], c)
	}
	var group sync.WaitGroup
	for from, ways := range of {
		group.Go(func() { ping(ctx, from, ways) })
	}
	group.Wait()
}

// pingOnce sends a short ping to each container of the tests, and a full-size one to the first. It moves one that answers to the front.
func pingOnce(ctx context.Context, from string, ways []*pingTest) {
	var requests []echo.Request
	for _, c := range ways {
		for _, to := range c.asked {
			requests = append(requests, echo.Request{To: to, Size: shortPacket})
		}
		requests = append(requests, echo.Request{To: c.asked[0], Size: c.size})
	}
	trips, err := echo.Ask(ctx, from, requests)
	for _, c := range ways {
		c.err = err // the container may be gone
		short := trips[:len(c.asked)]
		if i := slices.IndexFunc(short, func(trip time.Duration) bool { return trip != 0 }); i >= 0 {
			c.trip, c.whole = short[i], trips[len(short)] != 0
			c.asked[0], c.asked[i] = c.asked[i], c.asked[0]
		}
		trips = trips[len(short)+1:]
	}
}

// narrow reports whether the loss of a series depends on the size. A few long pings may pass even a narrow path, because a virtual
// switch does not check the length of packets that were batched.
func narrow(lostShort, lostLong int) bool {
	return (lostLong == seriesLength && lostShort < seriesLength/2) || (lostLong > seriesLength/2 && lostShort == 0)
}

// pingSeries measures the loss on each path.
func pingSeries(ctx context.Context, from string, ways []*pingTest) {
	var requests []echo.Request
	for _, c := range ways {
		requests = append(requests, echo.Request{To: c.asked[0], Size: shortPacket}, echo.Request{To: c.asked[0], Size: c.size})
	}
	trips, err := echo.Series(ctx, from, requests, seriesLength)
	for i, c := range ways {
		short, long := trips[2*i], trips[2*i+1]
		if c.err, c.trip = err, cmp.Or(c.trip, cmp.Or(short...), cmp.Or(long...)); err == nil && c.trip != 0 {
			c.lostShort, c.lostLong = seriesLength-len(short), seriesLength-len(long)
			c.whole = !narrow(c.lostShort, c.lostLong)
		}
	}
}

// loss describes the loss on a path that is not narrow. It returns "" if at most one ping was lost.
func (c *pingTest) loss() string {
	lost := c.lostShort + c.lostLong
	if !c.whole || lost < several {
		return ""
	}
	return fmt.Sprintf("%d %% packet loss: %d of %d small pings and %d of %[3]d full-size ones got no answer", 100*lost/(2*seriesLength), c.lostShort, seriesLength, c.lostLong)
}

func tunnelPort(e *engine.Engine, n *cnm.Network) (port uint16) {
	for _, part := range e.Inside().Parts(n.Owner()) {
		for _, link := range part.Links {
			port = max(port, link.Tunnel.Port)
		}
	}
	return port
}

// longest returns the MTU from an endpoint to the others of its network, or zero if unknown. That is the lowest MTU of its links and
// routes. An interface that Docker has moved counts with the MTU that it was handed over with.
func longest(e *engine.Engine, ep *cnm.Endpoint) (mtu int) {
	lower := func(to int) {
		if to != 0 && (mtu == 0 || to < mtu) {
			mtu = to
		}
	}
	for _, part := range e.Inside().Parts(ep.Owner()) {
		for _, link := range part.Links {
			lower(link.MTU)
		}
		for _, route := range part.Routes {
			lower(int(route.MTU))
		}
	}
	return mtu
}

// unpingedNetworks returns the names of the overlay networks with containers on this host and on another that the tests do not cover.
func unpingedNetworks(e *engine.Engine, tests []pingTest) (out []string) {
	covered := make(map[[2]string]bool)
	for _, c := range tests {
		covered[[2]string{c.network.ID, c.node}] = true
	}
	v := e.View()
	for _, n := range v.Networks() {
		here := slices.ContainsFunc(v.EndpointsOf(n.ID), func(ep *cnm.Endpoint) bool { return ep.SandboxID != "" })
		missed := func(p *cluster.RemoteEndpoint) bool { return p.Host.IsValid() && !covered[[2]string{n.ID, p.Node}] }
		if here && n.TunnelID != 0 && !n.Ingress && slices.ContainsFunc(e.Inside().Elsewhere(n.ID), missed) {
			out = append(out, n.Name)
		}
	}
	return out
}

func (x *examination) checkTunnels() (out []complaint) {
	for _, c := range x.crossings {
		switch {
		case c.err != nil:
			out = append(out, unchecked("in network %q no ping could be sent to the host at %s: %v", c.network.Name, c.host, c.err))
		case c.trip == 0:
			found := wrong(x.silenceAdvice(c), "in network %q no container of the host at %s answers (%d pinged, such as %s)", c.network.Name, c.host, len(c.asked), c.asked[0])
			out = append(out, x.explained(found, withID(c.node)))
		case c.loss() != "":
			out = append(out, warn(fixLoss, "in network %q the round trip to the host at %s has %s", c.network.Name, c.host, c.loss()))
		case !c.whole:
			out = append(out, wrong(fixNarrow,
				"in network %q small packets reach the host at %s, but %d-byte packets do not: connections will stall", c.network.Name, c.host, c.size))
		case c.size == 0:
			out = append(out, unchecked("in network %q the MTU is not known, so only small packets were sent to the host at %s", c.network.Name, c.host))
		}
	}
	for _, network := range x.unpinged {
		out = append(out, unchecked("in network %q some hosts were not pinged, so a narrow path would go unnoticed: policies forbid pings, or there are over %d paths", network, crossedAtMost))
	}
	return out
}

// silenceAdvice returns the advice for a ping test that got no reply. If the host is known to be absent, the advice for that applies.
func (x *examination) silenceAdvice(c pingTest) string {
	if i := slices.IndexFunc(x.cluster.peers, withID(c.node)); i >= 0 {
		if found := x.absence(x.cluster.peers[i]); found != nil {
			return found.fix
		}
	}
	return x.tunnelAdvice(fmt.Sprintf("allow UDP port %d on both hosts and between them; check that the other host's daemon is running: dnet cluster ls", c.port))
}
