package overlay

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/feature/policy"
	"github.com/docker/libnetwork/internal/feature/policy/egress"
	"github.com/docker/libnetwork/internal/netstate"
)

// relayTime is how long frames are still accepted from a host after its last endpoint has left the network. If a
// container has moved away from that host, the host relays its traffic until all senders have learned of the move. A
// host that has left the cluster gets no such grace period.
const relayTime = 30 * time.Second

// Parts returns the desired FDB entries, neighbour entries and firewall rules for other hosts' endpoints in the
// affected overlay networks.
func (f *Feature) Parts(v *cnm.View, c *cnm.Change) (out []netstate.Part, _ error) {
	ids, changes := c.NetworkIDs(), make(map[string]cnm.Pair[cnm.Forwarding])
	for _, p := range c.Forwarding {
		if !slices.Contains(ids, p.Is.NetworkID) {
			ids = append(ids, p.Is.NetworkID)
			if p.Was != nil && c.Found == nil {
				changes[p.Is.NetworkID] = p
			}
		}
	}
	for _, id := range ids {
		n, forwarding := v.Network(id), v.Forwarding(id)
		switch {
		case n == nil || n.TunnelID == 0:
		case forwarding == nil:
			out = append(out, netstate.Part{Owner: n.Owner(), KeepForwards: true})
		default:
			var endpoints map[string]*cnm.RemoteEndpoint
			if p, only := changes[id]; only {
				endpoints = pick(forwarding.Endpoints, p.Is.Altered)
			} else {
				endpoints = maps.Collect(forwarding.Endpoints.All())
			}
			part, err := f.entries(v, n, forwarding, endpoints)
			if err != nil {
				return nil, err
			}
			out = append(out, part)
		}
	}
	return out, nil
}

func pick(endpoints cnm.Remotes, ids []string) map[string]*cnm.RemoteEndpoint {
	out := make(map[string]*cnm.RemoteEndpoint, len(ids))
	for _, id := range ids {
		if p := endpoints.Get(id); p != nil {
			out[id] = p
		}
	}
	return out
}

// entries returns a network's forwarding, neighbour and firewall entries for the other hosts and the given endpoints,
// in a deterministic order.
func (f *Feature) entries(v *cnm.View, n *cnm.Network, forwarding *cnm.Forwarding, endpoints map[string]*cnm.RemoteEndpoint) (netstate.Part, error) {
	part := netstate.Part{Owner: n.Owner()}
	links, err := f.Drivers.NetworkParts(v, n)
	if err != nil {
		return part, err
	}
	tunnels := tunnelsOf(links)
	tunnel, bridge := tunnels[0].Name, tunnels[0].Master
	for _, p := range endpoints {
		part.Forwards = append(part.Forwards, netstate.Forward{Link: tunnelTo(n, tunnels, p), MAC: p.MAC, Host: p.Host})
		for _, address := range p.Addresses {
			part.Neighbors = append(part.Neighbors, netstate.Neighbor{Link: bridge, IP: address, MAC: p.MAC})
		}
	}
	for address, mac := range forwarding.Vacant { // the tunnel drops frames for the unspecified address
		forward := netstate.Forward{Link: tunnel, MAC: mac, Host: netstate.Unspecified(forwarding.Local)}
		if !slices.Contains(part.Forwards, forward) {
			part.Forwards = append(part.Forwards, forward)
		}
		part.Neighbors = append(part.Neighbors, netstate.Neighbor{Link: bridge, IP: address, MAC: mac})
	}
	if f.Drivers.PlanOf(n).Multicast {
		for host := range forwarding.Hosts {
			part.Forwards = append(part.Forwards, netstate.Forward{Link: tunnel, Host: host})
		}
	}
	for _, host := range slices.SortedFunc(maps.Keys(forwarding.Admitted), netip.Addr.Compare) {
		for _, link := range tunnels {
			part.Intents = append(part.Intents, netstate.Intent{Kind: netstate.Admit, Source: host, TunnelID: link.Tunnel.ID})
		}
	}
	part.Intents = slices.Concat(part.Intents, policy.Elsewhere(v, n, endpoints), egress.Elsewhere(v, n, endpoints))
	slices.SortFunc(part.Forwards, func(a, b netstate.Forward) int {
		return cmp.Or(slices.Compare(a.MAC[:], b.MAC[:]), a.Host.Compare(b.Host))
	})
	slices.SortFunc(part.Neighbors, func(a, b netstate.Neighbor) int {
		return cmp.Or(a.IP.Compare(b.IP), slices.Compare(a.MAC[:], b.MAC[:]))
	})
	return part, nil
}

// tunnelsOf returns a network's VXLAN links. If there are none, it returns a single zero Link. A swarm network has one
// VXLAN link per IPv4 subnet, in the order of the subnets.
func tunnelsOf(parts []netstate.Part) []netstate.Link {
	for _, part := range parts {
		if links := slices.DeleteFunc(slices.Clone(part.Links), func(l netstate.Link) bool { return l.Kind != netstate.VXLAN }); len(links) > 0 {
			return links
		}
	}
	return []netstate.Link{{}}
}

// tunnelTo returns the name of the VXLAN link that leads to an endpoint's subnet.
func tunnelTo(n *cnm.Network, tunnels []netstate.Link, p *cnm.RemoteEndpoint) string {
	for i := 1; i < len(tunnels); i++ {
		if slices.ContainsFunc(p.Addresses, n.Subnets4[i].Pool.Prefix.Contains) {
			return tunnels[i].Name
		}
	}
	return tunnels[0].Name
}

// next computes a network's Forwarding record, which describes how to reach the endpoints on other hosts. It returns
// nil until those endpoints and their hosts are known.
func (f *Feature) next(v *cnm.View, n *cnm.Network, now time.Time) *cnm.Forwarding {
	there, hosts := v.Elsewhere(n.ID), v.Cluster()
	if there == nil {
		return nil
	}
	links, _ := f.Drivers.NetworkParts(v, n) // Feature.entries gets the same error and reports it
	out := derive(v.Forwarding(n.ID), there, tunnelsOf(links)[0].Tunnel.Local, f.Drivers.PlanOf(n).Encrypted)
	// Wait until the other hosts' records are known. A host that is rotating its key sends from two tunnel addresses,
	// and accepting only one of them would drop its frames.
	if out.Endpoints.Len() > 0 && hosts != nil && hosts.Nodes == nil {
		return nil
	}
	out.Vacant = findVacant(v, n, out)
	for host := range out.Hosts {
		out.Admitted[host] = time.Time{}
	}
	for _, node := range cmp.Or(hosts, &cnm.Cluster{}).Nodes {
		sources := node.Sources()
		if slices.ContainsFunc(sources, func(a netip.Addr) bool { _, is := out.Admitted[a]; return is }) {
			for _, source := range sources {
				out.Admitted[source] = time.Time{}
			}
		}
	}
	for host, left := range cmp.Or(v.Forwarding(n.ID), &cnm.Forwarding{}).Admitted {
		mayRelay := left.IsZero() || now.Sub(left) < relayTime
		if _, there := out.Admitted[host]; !there && mayRelay && (n.Dynamic || !isStranger(hosts, host)) {
			out.Admitted[host] = cmp.Or(left, now)
		}
	}
	for _, node := range cmp.Or(hosts, &cnm.Cluster{}).Nodes {
		if there.Fenced[node.ID] { // block a fenced-off host without a grace period: its VIPs and names may point to a reused address
			for _, source := range append(node.Sources(), node.Address) {
				delete(out.Admitted, source)
			}
		}
	}
	return out
}

// isStranger reports whether a tunnel address belongs to no cluster host, as happens after a host is removed. It
// returns false while the list of hosts may be out of date.
func isStranger(hosts *cnm.Cluster, address netip.Addr) bool {
	return hosts != nil && hosts.Live && !slices.ContainsFunc(hosts.Nodes, func(node cnm.Node) bool {
		return node.Address == address || slices.Contains(node.Sources(), address)
	})
}

// same reports whether two forwarding records yield the same kernel entries, so that no commit is needed.
func same(was, is *cnm.Forwarding) bool {
	return was != nil && len(is.Altered) == 0 && maps.Equal(was.Admitted, is.Admitted) && maps.Equal(was.Vacant, is.Vacant)
}
