package diag

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/echo"
)

// Pingable reports whether policies allow an endpoint to ping a container on another host. If they do not, a ping
// cannot be used to test the tunnel between the hosts.
func Pingable(e *engine.Engine, from *cnm.Endpoint, to *cluster.RemoteEndpoint, at netip.Addr) bool {
	v := e.View()
	n, source := v.Network(from.NetworkID), from.IPv4.Addr()
	if at.Is6() {
		source = from.IPv6.Addr()
	}
	if n == nil || !e.Egress.Judge(from.SandboxID, AnyICMP, netip.AddrPortFrom(at, 0)).Passes() {
		return false
	}
	sender := &cnm.Sender{NetworkID: n.ID, Labels: cnm.LabelsOf(from, v.Sandbox(from.SandboxID)), Networks: cnm.SharedNetworks(v, from.SandboxID, n)}
	return cnm.RulesFor(n, to.Labels).Verdict(v, cnm.Packet{Protocol: uint8(AnyICMP), Source: source, Sender: sender}).Allowed()
}

const (
	// askedOfHost is the maximum number of containers to ping on another host before that host counts as unreachable.
	// Several are tried because a container may ignore pings.
	askedOfHost = 3
	// MaxPingTests limits how many paths to other hosts are tested at once.
	MaxPingTests = 64
	// ShortPacket is a packet size that fits any MTU, in bytes.
	ShortPacket = 64
	// seriesLength is how many pings of each size measure the loss on a path.
	seriesLength = 20
	// FixLoss is the advice for a path that loses packets of any size.
	FixLoss = "look for errors and drops on both hosts' uplinks (ip -s link; tc -s qdisc), and for a faulty or overloaded link between them"
)

// PingTest is a ping test from a local container to another host's containers in one network, and its result.
type PingTest struct {
	Network *cnm.Network
	// Node is the other host's ID.
	Node string
	// Host and Port are the address and UDP port at which the other host receives tunnel packets.
	Host netip.Addr
	Port uint16
	// key is the other host's WireGuard key, or zero if the network is not encrypted.
	key cluster.PublicKey
	// From is the network namespace that sends the pings. The "otherwise" field is an optional second namespace. If no reply comes, the
	// first namespace may be at fault, so the test is repeated from the second.
	From, otherwise string
	// Sender is the container of the first namespace.
	Sender *cnm.Sandbox
	// Asked has the addresses of the remote containers to ping.
	Asked []netip.Addr
	// Size is the network's MTU in bytes, or zero if unknown.
	Size int
	// Trip is the round-trip time of a short ping, or zero if none was answered.
	Trip time.Duration
	// Whole is true if pings as large as the network's MTU are answered as reliably as short pings.
	Whole bool
	// lostShort and lostLong count the unanswered pings of a series, if one was sent.
	lostShort, lostLong int
	// Cause is this host's reason why no ping was answered, if the caller has found one.
	Cause Obstacle
	// Err is set if no ping could be sent, which makes the test inconclusive.
	Err error
}

// PingTests returns one ping test for each pair of an overlay network and another host, where both that host and this
// one have containers in the network.
func PingTests(e *engine.Engine) []PingTest {
	v := e.View()
	var peers map[netip.Addr]cluster.Peer
	if shared := e.Shared; shared != nil {
		peers = shared.Peers()
	}
	var out []PingTest
	for _, n := range v.Networks() {
		twice := HeldTwice(v, n.ID) // a ping from or to such an address is lost, however good the path is
		members := slices.DeleteFunc(v.EndpointsOf(n.ID), func(ep *cnm.Endpoint) bool {
			return !inSandbox(v, ep) || slices.ContainsFunc(cnm.Addresses(ep), func(a netip.Addr) bool { return twice[a] })
		})
		if n.TunnelID == 0 || len(members) == 0 || n.Ingress { // swarm tasks do not answer pings on the ingress network
			continue
		}
		// Prefer to ping from a container without egress policies.
		if free := slices.DeleteFunc(slices.Clone(members), func(ep *cnm.Endpoint) bool { return cnm.EgressOf(v, v.Sandbox(ep.SandboxID)).Selected() }); len(free) > 0 {
			members = free
		}
		own := cnm.Addresses(members[0])
		sender := v.Sandbox(members[0].SandboxID)
		way := PingTest{Network: n, Sender: sender, From: sender.NamespacePath(), Size: PathMTU(e, members[0]), Port: tunnelPort(e, n)}
		if len(members) > 1 {
			way.otherwise = v.Sandbox(members[1].SandboxID).NamespacePath()
		}
		places := e.Elsewhere(n.ID)
		slices.SortFunc(places, func(a, b *cluster.RemoteEndpoint) int {
			return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Name, b.Name))
		})
		first := len(out)
		for _, p := range places {
			j := slices.IndexFunc(p.Addresses, func(a netip.Addr) bool {
				return slices.ContainsFunc(own, func(own netip.Addr) bool { return own.Is4() == a.Is4() })
			})
			if j < 0 || twice[p.Addresses[j]] || !p.Host.IsValid() || !Pingable(e, members[0], p, p.Addresses[j]) {
				continue
			}
			if len(out) == first || out[len(out)-1].Node != p.Node {
				c := way
				c.Node, c.Host = p.Node, p.Host
				if peer, encrypted := peers[c.Host]; encrypted { // report the WireGuard endpoint that packets really use
					c.key, c.Host, c.Port = peer.Key, peer.Endpoint.Addr(), peer.Endpoint.Port()
				}
				out = append(out, c)
			}
			if c := &out[len(out)-1]; len(c.Asked) < askedOfHost {
				c.Asked = append(c.Asked, p.Addresses[j])
			}
		}
	}
	return out
}

// HeldTwice returns the set of a network's addresses that several endpoints hold, on this host or on others.
func HeldTwice(v *cnm.View, networkID string) map[netip.Addr]bool {
	seen, twice := make(map[netip.Addr]bool), make(map[netip.Addr]bool)
	note := func(addresses []netip.Addr) {
		for _, address := range addresses {
			if seen[address] {
				twice[address] = true
			}
			seen[address] = true
		}
	}
	for _, ep := range v.EndpointsOf(networkID) {
		note(cnm.Addresses(ep))
	}
	for _, other := range cnm.RemotesOf(v, networkID).All() {
		note(other.Addresses)
	}
	return twice
}

// RunPings runs the ping tests concurrently, and stores the results in them. It measures the loss on the paths where a ping has
// failed, or on all if thorough is set. It takes little more than three ping timeouts.
func RunPings(ctx context.Context, ways []PingTest, thorough bool) {
	var all, again []*PingTest
	for i := range ways {
		all = append(all, &ways[i])
	}
	bySender(ctx, all, pingOnce)
	for _, c := range all {
		if c.Trip == 0 && c.otherwise != "" {
			c.From, c.otherwise = c.otherwise, c.From
			again = append(again, c)
		}
	}
	bySender(ctx, again, pingOnce)
	for _, c := range again {
		if c.Trip == 0 { // policies are known to allow the pings of the first sender only
			c.From = c.otherwise
		}
	}
	bySender(ctx, slices.DeleteFunc(all, func(c *PingTest) bool { return c.Err != nil || (c.Whole && !thorough) }), pingSeries)
}

func bySender(ctx context.Context, ways []*PingTest, ping func(context.Context, string, []*PingTest)) {
	of := make(map[string][]*PingTest)
	for _, c := range ways {
		of[c.From] = append(of[c.From], c)
	}
	var group sync.WaitGroup
	for from, ways := range of {
		group.Go(func() { ping(ctx, from, ways) })
	}
	group.Wait()
}

// pingOnce sends a short ping to each container of a test, and a full-size ping to the first container. It moves a container
// that answers to the front of the test's list.
func pingOnce(ctx context.Context, from string, ways []*PingTest) {
	var requests []echo.Request
	for _, c := range ways {
		for _, to := range c.Asked {
			requests = append(requests, echo.Request{To: to, Size: ShortPacket})
		}
		requests = append(requests, echo.Request{To: c.Asked[0], Size: c.Size})
	}
	trips, err := echo.Ask(ctx, from, requests)
	for _, c := range ways {
		c.Err = err // the container may be gone
		short := trips[:len(c.Asked)]
		if i := slices.IndexFunc(short, func(trip time.Duration) bool { return trip != 0 }); i >= 0 {
			c.Trip, c.Whole = short[i], trips[len(short)] != 0
			c.Asked[0], c.Asked[i] = c.Asked[i], c.Asked[0]
		}
		trips = trips[len(short)+1:]
	}
}

// narrow reports whether the losses of small and full-size pings indicate that the path MTU is too low. A few full-size pings may pass
// even then, because a virtual switch does not check the length of batched packets.
func narrow(lostShort, lostLong int) bool {
	return (lostLong == seriesLength && lostShort < seriesLength/2) || (lostLong > seriesLength/2 && lostShort == 0)
}

// pingSeries measures the loss on each path.
func pingSeries(ctx context.Context, from string, ways []*PingTest) {
	var requests []echo.Request
	for _, c := range ways {
		requests = append(requests, echo.Request{To: c.Asked[0], Size: ShortPacket}, echo.Request{To: c.Asked[0], Size: c.Size})
	}
	trips, err := echo.Series(ctx, from, requests, seriesLength)
	for i, c := range ways {
		short, long := trips[2*i], trips[2*i+1]
		if c.Err, c.Trip = err, cmp.Or(c.Trip, cmp.Or(short...), cmp.Or(long...)); err == nil && c.Trip != 0 {
			c.lostShort, c.lostLong = seriesLength-len(short), seriesLength-len(long)
			c.Whole = !narrow(c.lostShort, c.lostLong)
		}
	}
}

// Loss describes packet loss that is not caused by the path MTU. It returns "" if at most one ping was lost.
func (c *PingTest) Loss() string {
	lost := c.lostShort + c.lostLong
	if !c.Whole || lost < Several {
		return ""
	}
	return fmt.Sprintf("%d %% packet loss: %d of %d small pings and %d of %[3]d full-size ones got no answer", 100*lost/(2*seriesLength), c.lostShort, seriesLength, c.lostLong)
}

func tunnelPort(e *engine.Engine, n *cnm.Network) (port uint16) {
	for _, part := range e.Parts(n.Owner()) {
		for _, link := range part.Links {
			port = max(port, link.Tunnel.Port)
		}
	}
	return port
}

// PathMTU returns the MTU from an endpoint to the other endpoints of its network, or zero if unknown. That is the lowest MTU
// of its links and routes. For an interface that Docker has moved into a container, it uses the MTU that dnet had set before
// the move.
func PathMTU(e *engine.Engine, ep *cnm.Endpoint) (mtu int) {
	lower := func(to int) {
		if to != 0 && (mtu == 0 || to < mtu) {
			mtu = to
		}
	}
	for _, part := range e.Parts(ep.Owner()) {
		for _, link := range part.Links {
			lower(link.MTU)
		}
		for _, route := range part.Routes {
			lower(int(route.MTU))
		}
	}
	return mtu
}
