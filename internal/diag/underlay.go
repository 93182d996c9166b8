package diag

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"syscall"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/drivers/overlay"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

// Obstacle describes the cause of a lost packet, with advice. The zero value means that none was found.
type Obstacle struct{ What, Fix string }

// localObstacle returns the route or firewall rule of this host that blocks the tunnel to another host.
func (s *Scene) localObstacle(e engine.Inside, p agent.Peer, encrypted bool) Obstacle {
	way, err := survey.RouteOf(e.HostNamespace(), "", netip.Addr{}, p.Address)
	if err != nil {
		return Obstacle{}
	}
	if way.Link == "" || way.Link == "lo" || s.Bridges[way.Link] != nil {
		return Obstacle{fmt.Sprintf("this host has no route that leads to %s", p.Address), "check the host's links and routes: ip route get " + p.Address.String()}
	}
	if diverted := s.DivertedNeighbour(e, p.Address); diverted.What != "" {
		return diverted
	}
	out := survey.Packet{Out: way.Link, IPv6: p.Address.Is6(), Protocol: netstate.UDP, Port: overlay.UDPPort, Source: s.HostAddress(way.Link, p.Address.Is6()), Destination: p.Address}
	if encrypted {
		out.Port = cluster.EncryptedPort
	}
	in := ReplyTo(out)
	in.Port, in.Reply = out.Port, false
	for _, c := range s.Machine.Chains {
		for i, packet := range []survey.Packet{in, out} {
			if IsOurChain(c) || c.NAT || !CoversFamily(c.Family, p.Address) || !slices.Contains(HooksOf(packet), c.Hook) {
				continue
			}
			if verdict, by := c.Trace(packet); verdict == survey.Dropped {
				return Obstacle{
					fmt.Sprintf("this host's chain %q of table \"%s %s\" drops or rejects UDP %d %s %s", by, c.Family, c.Table, out.Port, []string{"from", "to"}[i], p.Address),
					"accept it there; see the rules: " + ListCommand(c, by),
				}
			}
		}
	}
	if own := LinkWith(s.Machine.Host, e.Self().Address); own != "" && own != way.Link {
		return Obstacle{
			fmt.Sprintf("this host routes %s by link %q, and has its cluster address on %q", p.Address, way.Link, own),
			"if that is not intended, remove the route or the overlapping subnet: ip route get " + p.Address.String(),
		}
	}
	return Obstacle{}
}

// stranger returns an obstacle if another machine seems to have p's address: it refuses the join port, or cannot prove p's identity.
func (o Options) stranger(ctx context.Context, p agent.Peer) Obstacle {
	if o.Answers == nil || len(o.MemberAddresses()) == 0 {
		return Obstacle{}
	}
	limited, cancel := context.WithTimeout(ctx, ProbeTime)
	defer cancel()
	fix := fmt.Sprintf("compare that host's MAC address with the one in \"ip neighbour show %s\", and run there: dnet doctor", p.Address)
	switch err := o.Engine.Inside().Connect(limited, netip.AddrPortFrom(p.Address, membership.JoinPort)); {
	case errors.Is(err, syscall.ECONNREFUSED):
		return Obstacle{fmt.Sprintf("%s refuses TCP port %d, at which a running daemon listens: another machine may have that address, or a firewall rejects this host", p.Address, membership.JoinPort), fix}
	case err == nil && !o.Answers(ctx, p.ID, p.Address):
		return Obstacle{fmt.Sprintf("the machine at %s does not prove to be that host: another machine may have that address", p.Address), fix}
	}
	return Obstacle{}
}

// directPeer returns the host with the given ID, if the tunnel goes straight to its address.
func directPeer(e engine.Inside, id string) (agent.Peer, bool) {
	h := ClusterStateOf(e)
	i := slices.IndexFunc(h.Peers, WithID(id))
	if _, steered := h.Paths.Paths[id]; i < 0 || steered || !h.Peers[i].Address.IsValid() {
		return agent.Peer{}, false
	}
	return h.Peers[i], true
}

// ObstacleTo returns the reason why another host does not answer through the tunnel, as far as this host can tell.
func (s *Scene) ObstacleTo(ctx context.Context, o Options, hostID string, encrypted bool) Obstacle {
	p, direct := directPeer(o.Engine.Inside(), hostID)
	if !direct {
		return Obstacle{}
	}
	if found := s.localObstacle(o.Engine.Inside(), p, encrypted); found.What != "" {
		return found
	}
	return o.stranger(ctx, p)
}
