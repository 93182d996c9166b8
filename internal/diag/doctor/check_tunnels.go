package doctor

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// unpingedNetworks returns the names of the overlay networks in which the ping tests miss another host, although both hosts have
// containers there.
func unpingedNetworks(e *engine.Engine, tests []diag.PingTest) (out []string) {
	covered := make(map[[2]string]bool)
	for _, c := range tests {
		covered[[2]string{c.Network.ID, c.Node}] = true
	}
	v := e.View()
	for _, n := range v.Networks() {
		here := slices.ContainsFunc(v.EndpointsOf(n.ID), func(ep *cnm.Endpoint) bool { return ep.SandboxID != "" })
		missed := func(p *cluster.RemoteEndpoint) bool { return p.Host.IsValid() && !covered[[2]string{n.ID, p.Node}] }
		if here && n.TunnelID != 0 && !n.Ingress && slices.ContainsFunc(e.Elsewhere(n.ID), missed) {
			out = append(out, n.Name)
		}
	}
	return out
}

// checkTunnels reports the ping tests to other hosts' containers that have failed, lost packets, or were incomplete.
func (x *examination) checkTunnels() (out []complaint) {
	for _, c := range x.pingTests {
		host := x.pingedHost(c)
		switch {
		case c.Err != nil:
			out = append(out, unchecked("in network %q no ping could be sent to %s: %v", c.Network.Name, host, c.Err))
		case c.Trip == 0: // no ping was answered
			found := wrong(x.silenceAdvice(c), "in network %q no container of %s answers (%d pinged, such as %s)", c.Network.Name, host, len(c.Asked), c.Asked[0])
			if c.Cause.What != "" {
				found.message += "; " + c.Cause.What
			}
			if x.isOff(x.cluster.Peer(c.Node)) {
				found = x.symptom(found) // only a note while quorum is lost, which has its own finding
			}
			out = append(out, x.withKnownCause(found, diag.WithID(c.Node)))
		case c.Loss() != "":
			out = append(out, warn(diag.FixLoss, "in network %q the round trip to %s has %s", c.Network.Name, host, c.Loss()))
		case !c.Whole: // pings of the full MTU are lost
			out = append(out, wrong(diag.FixNarrow,
				"in network %q small packets reach %s, but %d-byte packets do not: connections will stall", c.Network.Name, host, c.Size))
		case c.Size == 0:
			out = append(out, unchecked("in network %q the MTU is not known, so only small packets were sent to %s", c.Network.Name, host))
		}
	}

	for _, network := range x.unpinged {
		out = append(out, unchecked("in network %q some hosts were not pinged, so a narrow path would go unnoticed: policies forbid pings, addresses are held twice, or there are over %d paths", network, diag.MaxPingTests))
	}
	return out
}

// silenceAdvice returns the advice for a ping test that got no reply. If doctor already reports the target host as absent, it repeats
// that finding's advice.
func (x *examination) silenceAdvice(c diag.PingTest) string {
	if p := x.cluster.Peer(c.Node); p.ID != "" {
		if found := x.checkPeerAnswers(p); found != nil {
			return found.fix
		}
	}
	const anyPort = 80 // the command takes no ping, and the fault lies before the port
	trace := shellcmd.Line("dnet why", c.Sender.Called(), netip.AddrPortFrom(c.Asked[0], anyPort).String())
	return cmp.Or(c.Cause.Fix, x.tunnelAdvice("no check on this host has shown a cause; follow a packet through both hosts: "+trace))
}

// explainLostPings sets the Cause of each ping test that got no reply.
func (x *examination) explainLostPings(ctx context.Context) {
	for i, c := range x.pingTests {
		if c.Trip == 0 && c.Err == nil {
			x.pingTests[i].Cause = cmp.Or(why.BlockedPing(ctx, x.Scene, x.options, c.Sender, c.Asked[0]),
				x.CheckTunnelEnd(x.options.Engine, c.Node, c.Network))
		}
	}
}

// pingedHost names the target host of a ping test. It uses the host's address unless that is one of a tunnel or a relay.
func (x *examination) pingedHost(c diag.PingTest) string {
	known := c.Host.IsGlobalUnicast() && !netstate.EncryptedHosts().Contains(c.Host)
	if i := slices.IndexFunc(x.cluster.Peers, diag.WithID(c.Node)); i >= 0 && !known {
		return fmt.Sprintf("host %q", diag.Plain(x.cluster.Peers[i].Name))
	}
	return "the host at " + c.Host.String()
}
