package diag

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"syscall"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cluster/liveness"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/overlay"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

// Obstacle describes the cause of a lost packet, with advice. The zero value means that none was found.
type Obstacle struct {
	What string `json:"what,omitempty"`
	Fix  string `json:"fix,omitempty"`
}

// CheckTunnelEnd returns the link, route or firewall rule of this host that blocks the tunnel to another host. The tunnel
// is that of network n or, if n is nil, the one whose probes get no answer, or else the encrypted one if it is in use.
func (s *Scene) CheckTunnelEnd(e *engine.Engine, hostID string, n *cnm.Network) Obstacle {
	state := ClusterStateOf(e)
	p := state.Peer(hostID) // of an unknown host, only the links are checked
	encrypted := p.Encrypted == liveness.Down || (p.Encrypted == liveness.Up && p.Plain != liveness.Down)
	if n != nil {
		encrypted = e.Plan(n).Encrypted
	}
	if found := s.findMissingLink(e.View().Self(), n, encrypted); found.What != "" {
		return found
	}

	port := uint16(overlay.UDPPort)
	var inner Obstacle // the VXLAN packets inside the encrypted tunnel pass the routes and the firewall too
	if encrypted && len(p.Keys) > 0 {
		inner = s.checkPathTo(e, p.Keys[0].Key.Address(), port)
		port = cluster.EncryptedPort
	}
	if !state.isDirect(p) {
		return inner
	}
	return cmp.Or(s.checkPathTo(e, p.Address, port), inner)
}

// findMissingLink returns an obstacle if a link of a tunnel, or of network n, is missing or down. n may be nil.
func (s *Scene) findMissingLink(self *cnm.Self, n *cnm.Network, encrypted bool) Obstacle {
	var names []string
	if encrypted && len(self.WireGuard) > 0 {
		names = append(names, self.WireGuard[0].Name) // it has the route to the other hosts
	}
	if n != nil {
		for _, part := range s.Records.Parts(n.Owner()) {
			for _, link := range part.Links {
				if part.Namespace == "" {
					names = append(names, link.Name)
				}
			}
		}
	}

	for _, name := range names {
		if link, _ := s.Machine.Host.Link(name); !link.Up {
			return Obstacle{fmt.Sprintf("this host's link %q, which the tunnel needs, is missing or down", name), "restore it: dnet repair"}
		}
	}
	return Obstacle{}
}

// checkPathTo returns the route or firewall rule that keeps this host and an address from reaching each other's UDP port.
func (s *Scene) checkPathTo(e *engine.Engine, address netip.Addr, port uint16) Obstacle {
	way, err := survey.RouteOf(e.HostNamespace(), "", netip.Addr{}, address)
	if err != nil {
		return Obstacle{}
	}
	checkRoutes := "check the host's links and routes: ip route get " + address.String()
	if way.Link == "" || way.Link == "lo" || s.Bridges[way.Link] != nil {
		return Obstacle{fmt.Sprintf("this host has no route that leads to %s", address), checkRoutes}
	}
	if netstate.EncryptedHosts().Contains(address) && !strings.HasPrefix(way.Link, netstate.WireGuardPrefix) {
		return Obstacle{fmt.Sprintf("this host routes the encrypted tunnel's address %s by link %q", address, way.Link), checkRoutes}
	}
	if diverted := s.DivertedNeighbour(e, address); diverted.What != "" {
		return diverted
	}

	out := survey.Packet{Out: way.Link, IPv6: address.Is6(), Protocol: netstate.UDP, Port: port, Source: way.Source, Destination: address}
	in := ReplyTo(out)
	in.Port, in.Reply = out.Port, false
	for _, c := range s.Machine.Chains {
		for i, packet := range []survey.Packet{in, out} {
			if IsOurChain(c) || c.NAT || !CoversFamily(c.Family, address) || !slices.Contains(HooksOf(packet), c.Hook) {
				continue
			}
			if verdict, by := c.Trace(packet); verdict == survey.Dropped {
				return Obstacle{
					fmt.Sprintf("this host's chain %q of table \"%s %s\" drops or rejects UDP %d %s %s", by, c.Family, c.Table, port, []string{"from", "to"}[i], address),
					"accept it there; see the rules: " + ListCommand(c, by),
				}
			}
		}
	}
	return Obstacle{}
}

// ReportTunnelEnd checks this host's end of the tunnel to a host that asks. networkID may be empty. The result is nil if
// nothing was checked. It counts only if the tunnel is silent: a stateful firewall may drop a first packet, and still pass replies.
func (o Options) ReportTunnelEnd(ctx context.Context, asker, networkID string) *Obstacle {
	e := o.Engine
	n := e.View().Network(networkID)
	if n != nil && n.TunnelID == 0 {
		n = nil
	}

	machine, err := o.SurveyPath(ctx)
	if err != nil {
		return nil
	}
	return new(NewScene(e.Records(), machine, o.Engine.Statistics().Firewall).CheckTunnelEnd(e, asker, n))
}

// stranger returns an obstacle if another machine seems to have p's address: it refuses the join port, or cannot prove p's identity.
func (o Options) stranger(ctx context.Context, p agent.Peer) Obstacle {
	if o.Answers == nil || len(o.MemberAddresses()) == 0 {
		return Obstacle{}
	}
	limited, cancel := context.WithTimeout(ctx, ProbeTime)
	defer cancel()
	fix := fmt.Sprintf("compare that host's MAC address with the one in \"ip neighbour show %s\", and run there: dnet doctor", p.Address)
	switch err := o.Engine.Connect(limited, netip.AddrPortFrom(p.Address, membership.JoinPort)); {
	case errors.Is(err, syscall.ECONNREFUSED):
		return Obstacle{fmt.Sprintf("%s refuses TCP port %d, at which a running daemon listens: that daemon may be stopped, another machine may have that address, or a firewall rejects this host", p.Address, membership.JoinPort), fix}
	case err == nil && !o.Answers(ctx, p.ID, p.Address):
		return Obstacle{fmt.Sprintf("the machine at %s does not prove to be that host: another machine may have that address", p.Address), fix}
	}
	return Obstacle{}
}

// isDirect reports whether the tunnel to a host goes straight to its address.
func (h *ClusterState) isDirect(p agent.Peer) bool {
	_, steered := h.Paths.Paths[p.ID]
	return !steered && p.Address.IsValid()
}

// ObstacleTo returns the reason why another host does not answer through the tunnel, as far as this host can tell. The
// tunnel is that of network n or, if n is nil, the one that is down.
func (s *Scene) ObstacleTo(ctx context.Context, o Options, hostID string, n *cnm.Network) Obstacle {
	e := o.Engine
	state := ClusterStateOf(e)
	p := state.Peer(hostID)
	if obstacle := s.CheckTunnelEnd(e, hostID, n); obstacle.What != "" || !state.isDirect(p) {
		return obstacle
	}

	way, _ := survey.RouteOf(e.HostNamespace(), "", netip.Addr{}, p.Address) // after an error, it has no link
	if own := LinkWith(s.Machine.Host, e.Self().Address); own != "" && way.Link != "" && own != way.Link {
		return Obstacle{
			fmt.Sprintf("this host routes %s by link %q, and has its cluster address on %q", p.Address, way.Link, own),
			"if that is not intended, remove the route or the overlapping subnet: ip route get " + p.Address.String(),
		}
	}
	return o.stranger(ctx, p)
}
