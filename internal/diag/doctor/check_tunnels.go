package doctor

import (
	"fmt"
	"slices"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
)

// unpingedNetworks returns the names of the overlay networks with containers on this host and on another that the tests do not cover.
func unpingedNetworks(e *engine.Engine, tests []diag.PingTest) (out []string) {
	covered := make(map[[2]string]bool)
	for _, c := range tests {
		covered[[2]string{c.Network.ID, c.Node}] = true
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
		case c.Err != nil:
			out = append(out, unchecked("in network %q no ping could be sent to the host at %s: %v", c.Network.Name, c.Host, c.Err))
		case c.Trip == 0:
			found := wrong(x.silenceAdvice(c), "in network %q no container of the host at %s answers (%d pinged, such as %s)", c.Network.Name, c.Host, len(c.Asked), c.Asked[0])
			out = append(out, x.explained(found, diag.WithID(c.Node)))
		case c.Loss() != "":
			out = append(out, warn(diag.FixLoss, "in network %q the round trip to the host at %s has %s", c.Network.Name, c.Host, c.Loss()))
		case !c.Whole:
			out = append(out, wrong(diag.FixNarrow,
				"in network %q small packets reach the host at %s, but %d-byte packets do not: connections will stall", c.Network.Name, c.Host, c.Size))
		case c.Size == 0:
			out = append(out, unchecked("in network %q the MTU is not known, so only small packets were sent to the host at %s", c.Network.Name, c.Host))
		}
	}
	for _, network := range x.unpinged {
		out = append(out, unchecked("in network %q some hosts were not pinged, so a narrow path would go unnoticed: policies forbid pings, addresses are held twice, or there are over %d paths", network, diag.MaxPingTests))
	}
	return out
}

// silenceAdvice returns the advice for a ping test that got no reply. If the host is known to be absent, the advice for that applies.
func (x *examination) silenceAdvice(c diag.PingTest) string {
	if i := slices.IndexFunc(x.cluster.Peers, diag.WithID(c.Node)); i >= 0 {
		if found := x.absence(x.cluster.Peers[i]); found != nil {
			return found.fix
		}
	}
	return x.tunnelAdvice(fmt.Sprintf("allow UDP port %d on both hosts and between them; check that the other host's daemon is running: dnet cluster ls", c.Port))
}
