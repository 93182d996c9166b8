package kernel

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/kernel/fastpath"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/netstate"
)

// cachePlan says which of the host's links get the flow cache.
type cachePlan struct {
	// links holds the links that have a role or were skipped, and the tunnels, by index.
	links map[int]rtnl.Link
	roles map[int]fastpath.Role
	state FlowCache
}

func (c *flowCache) plan(ctx context.Context, s *openNamespace) (*cachePlan, error) {
	links, err := s.conn.Links(ctx)
	if err != nil {
		return nil, err
	}
	qdiscs, err := s.conn.Blocks(ctx)
	if err != nil {
		return nil, err
	}
	p := &cachePlan{links: make(map[int]rtnl.Link), roles: make(map[int]fastpath.Role), state: FlowCache{Skipped: make(map[string]string)}}
	addressed := make(map[int]bool)
	if c.options.Uplinks {
		addrs, err := s.conn.Addrs(ctx)
		if err != nil {
			return nil, err
		}
		for _, a := range addrs {
			addressed[a.Link] = addressed[a.Link] || a.Prefix.Addr().IsGlobalUnicast()
		}
		p.state.Suspended = c.checkRules(s)
	}
	for _, link := range links {
		_, hasQdisc := qdiscs[link.Index]
		switch _, ours := c.h.owner(link); {
		case ours && kindOf(link) == netstate.WireGuard:
			p.add(link, fastpath.WireGuard, hasQdisc)
		case ours && kindOf(link) == netstate.VXLAN && !link.Tunnel.Channel: // IPsec's packets must pass its policy
			p.links[link.Index] = link
			if link.Master == 0 && c.options.Uplinks {
				p.add(link, fastpath.RoutedTunnel, hasQdisc)
			}
		case !ours && addressed[link.Index] && !link.Loop && !strings.HasPrefix(link.Alias, markPrefix):
			p.add(link, fastpath.Uplink, hasQdisc)
		}
	}
	if p.state.Suspended != nil {
		p.leaveUplinks()
	}
	return p, nil
}

// add gives a link its role, or notes why it cannot have it.
func (p *cachePlan) add(link rtnl.Link, role fastpath.Role, hasQdisc bool) {
	p.links[link.Index] = link
	switch {
	case hasQdisc: // tcx runs before tc filters
		p.state.Skipped[link.Name] = "it has an ingress or clsact qdisc, whose filters would miss packets"
	case role == fastpath.Uplink && !link.Ethernet:
		p.state.Skipped[link.Name] = "it is no Ethernet link"
	case role == fastpath.Uplink && link.Kind == string(netstate.Bridge): // br_netfilter applies NAT before a bridge's own ingress
		p.state.Skipped[link.Name] = "it is a bridge"
	case role == fastpath.Uplink && link.Master != 0:
		p.state.Skipped[link.Name] = "it belongs to a VRF or another link"
	default:
		p.roles[link.Index] = role
	}
}

// leaveUplinks reduces the plan to what the cache does by default.
func (p *cachePlan) leaveUplinks() {
	maps.DeleteFunc(p.roles, func(_ int, role fastpath.Role) bool { return role != fastpath.WireGuard })
}

// serves reports whether a link is a tunnel whose packets can meet the programs.
func (p *cachePlan) serves(link rtnl.Link) bool {
	if kindOf(link) != netstate.VXLAN || p.roles[link.Index] == fastpath.Uplink || (link.Master == 0 && p.roles[link.Index] == 0) {
		return false
	}
	if _, skipped := p.state.Skipped[link.Name]; skipped {
		return false
	}
	under := fastpath.Uplink
	if link.Tunnel.Local == netip.IPv6Unspecified() { // an encrypted tunnel takes the address of its WireGuard link
		under = fastpath.WireGuard
	}
	return slices.Contains(slices.Collect(maps.Values(p.roles)), under)
}

func (p *cachePlan) tunnels() map[fastpath.Tunnel]bool {
	out := make(map[fastpath.Tunnel]bool)
	for index, link := range p.links {
		if p.serves(link) {
			out[fastpath.Tunnel{Link: index, ID: link.Tunnel.ID, Port: link.Tunnel.Port, Routed: link.Master == 0}] = true
		}
	}
	return out
}

// result returns the state after the plan has been carried out, except for the links that failed, and the links to follow.
func (p *cachePlan) result(failed map[int]error) (FlowCache, map[int]bool) {
	for index, err := range failed {
		p.state.Skipped[p.links[index].Name] = err.Error()
		delete(p.roles, index)
	}
	state, followed := p.state, make(map[int]bool, len(p.links))
	for index, link := range p.links {
		followed[index] = true
		switch {
		case p.roles[index] == fastpath.WireGuard:
			state.WireGuard = append(state.WireGuard, link.Name)
		case p.roles[index] == fastpath.Uplink:
			state.Uplinks = append(state.Uplinks, link.Name)
		case p.serves(link):
			state.Tunnels = append(state.Tunnels, link.Name)
		}
	}
	for _, names := range [][]string{state.WireGuard, state.Uplinks, state.Tunnels} {
		slices.Sort(names)
	}
	return state, followed
}
