package diag

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cluster/liveness"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/drivers/overlay"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file finds out why a tunnel is silent, before a firewall between the hosts is blamed.

// claimTime is how long another machine on the link gets to claim this host's address. Each doctor waits for all of it.
const claimTime = 160 * time.Millisecond

// obstacle is what stops a packet, and the advice. The zero value means that none was found.
type obstacle struct{ what, fix string }

// checkOwnAddress reports another machine that answers ARP for this host's address.
func (x *examination) checkOwnAddress(_ context.Context, e engine.Inside) []complaint {
	address, host := x.underlay.address, x.machine.Host
	link := linkWith(host, address)
	if link == "" || !x.cluster.member {
		return nil
	}
	var ignored []string // this host's other links on the segment, and a provider's router that answers for every address
	for _, l := range host.Links {
		ignored = append(ignored, l.MAC.String())
	}
	for _, n := range host.Neighbors {
		if slices.ContainsFunc(host.Routes, func(r survey.Route) bool { return r.Gateway == n.Address }) {
			ignored = append(ignored, n.MAC)
		}
	}
	switch mac, err := survey.Claimant(e.HostNamespace(), link, netip.IPv4Unspecified(), address, ignored, claimTime); {
	case err != nil && !errors.Is(err, errors.ErrUnsupported):
		return []complaint{unchecked("whether another machine has the address %s: %v", address, err)}
	case !mac.IsZero():
		return []complaint{warn("give one of the two another address", "another machine (%s) answers for this host's address %s on link %q", mac, address, link)}
	}
	return nil
}

// localObstacle returns what on this host stops the tunnel to another: its routes, or else its firewall.
func (s *scene) localObstacle(e engine.Inside, p agent.Peer, encrypted bool) obstacle {
	way, err := survey.RouteOf(e.HostNamespace(), "", netip.Addr{}, p.Address)
	if err != nil {
		return obstacle{}
	}
	if way.Link == "" || way.Link == "lo" || s.bridges[way.Link] != nil {
		return obstacle{fmt.Sprintf("this host has no route that leads to %s", p.Address), "check the host's links and routes: ip route get " + p.Address.String()}
	}
	out := survey.Packet{Out: way.Link, IPv6: p.Address.Is6(), Protocol: netstate.UDP, Port: overlay.UDPPort, Source: s.hostAddress(way.Link, p.Address.Is6()), Destination: p.Address}
	if encrypted {
		out.Port = cluster.EncryptedPort
	}
	in := replyTo(out)
	in.Port, in.Reply = out.Port, false
	for _, c := range s.machine.Chains {
		for i, packet := range []survey.Packet{in, out} {
			if ours(c) || c.NAT || !coversFamily(c.Family, p.Address) || !slices.Contains(hooksOf(packet), c.Hook) {
				continue
			}
			if verdict, by := c.Trace(packet); verdict == survey.Dropped {
				return obstacle{
					fmt.Sprintf("this host's chain %q of table \"%s %s\" drops or rejects UDP %d %s %s", by, c.Family, c.Table, out.Port, []string{"from", "to"}[i], p.Address),
					"accept it there; see the rules: " + listCommand(c, by),
				}
			}
		}
	}
	if own := linkWith(s.machine.Host, e.Self().Address); own != "" && own != way.Link {
		return obstacle{
			fmt.Sprintf("this host routes %s by link %q, and has its cluster address on %q", p.Address, way.Link, own),
			"if that is not intended, remove the route or the overlapping subnet: ip route get " + p.Address.String(),
		}
	}
	return obstacle{}
}

// stranger reports a machine that answers at a host's address, but not as that host.
func (o Options) stranger(ctx context.Context, p agent.Peer) obstacle {
	if o.Answers == nil || len(o.members()) == 0 {
		return obstacle{}
	}
	limited, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	fix := fmt.Sprintf("compare that host's MAC address with the one in \"ip neighbour show %s\", and run there: dnet doctor", p.Address)
	switch err := o.Engine.Inside().Connect(limited, netip.AddrPortFrom(p.Address, membership.JoinPort)); {
	case errors.Is(err, syscall.ECONNREFUSED):
		return obstacle{fmt.Sprintf("%s refuses TCP port %d, at which a running daemon listens: another machine may have that address, or a firewall rejects this host", p.Address, membership.JoinPort), fix}
	case err == nil && !o.Answers(ctx, p.ID, p.Address):
		return obstacle{fmt.Sprintf("the machine at %s does not prove to be that host: another machine may have that address", p.Address), fix}
	}
	return obstacle{}
}

// directPeer returns the host with the given ID, if the tunnel goes straight to its address.
func directPeer(e engine.Inside, id string) (agent.Peer, bool) {
	h := healthOf(e)
	i := slices.IndexFunc(h.peers, withID(id))
	if _, steered := h.paths.paths[id]; i < 0 || steered || !h.peers[i].Address.IsValid() {
		return agent.Peer{}, false
	}
	return h.peers[i], true
}

// obstacleTo returns the cause of a silent tunnel, as far as this host can see it.
func (s *scene) obstacleTo(ctx context.Context, o Options, hostID string, encrypted bool) obstacle {
	p, direct := directPeer(o.Engine.Inside(), hostID)
	if !direct {
		return obstacle{}
	}
	if found := s.localObstacle(o.Engine.Inside(), p, encrypted); found.what != "" {
		return found
	}
	return o.stranger(ctx, p)
}

// findObstacles examines the hosts that are down, and returns the results by ID.
func (x *examination) findObstacles(ctx context.Context) map[string]obstacle {
	down := slices.DeleteFunc(slices.Clone(x.cluster.peers), func(p agent.Peer) bool { return !p.Down() })
	found := make([]obstacle, min(len(down), crossedAtMost))
	var group sync.WaitGroup
	for i := range found {
		group.Go(func() { found[i] = x.obstacleTo(ctx, x.options, down[i].ID, down[i].Encrypted == liveness.Down) })
	}
	group.Wait()
	out := make(map[string]obstacle)
	for i := range found {
		out[down[i].ID] = found[i]
	}
	return out
}

// explainSilence adds the cause to a trace that has met a silent tunnel.
func (w *walk) explainSilence(ctx context.Context, o Options) {
	if w.silent.host == "" || w.sharedOnly {
		return
	}
	if found := w.obstacleTo(ctx, o, w.silent.host, o.Engine.Plan(w.silent.network).Encrypted); found.what != "" {
		at := slices.IndexFunc(w.steps, func(s httpapi.Step) bool { return s.Where == betweenHosts && s.Verdict != pass })
		w.steps, w.next = slices.Insert(w.steps, max(at, 0), httpapi.Step{Where: placeHost, What: found.what}), cmp.Or(found.fix, w.next)
	}
}
