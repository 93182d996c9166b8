package overlay

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/feature/outbound"
	"github.com/docker/libnetwork/internal/feature/policy"
	"github.com/docker/libnetwork/internal/netstate"
)

// relayTime is how long frames are accepted from a host that has no endpoints any more. What is sent to a container that has moved
// from there comes by it, until all senders know.
const relayTime = 30 * time.Second

// Parts implements cnm.Feature.
func (f *Feature) Parts(v *cnm.View, c *cnm.Change) (out []netstate.Part, _ error) {
	ids := c.NetworkIDs()
	for _, p := range c.Forwarding {
		if !slices.Contains(ids, p.Is.NetworkID) {
			ids = append(ids, p.Is.NetworkID)
		}
	}
	for _, id := range ids {
		n, forwarding := v.Network(id), v.Forwarding(id)
		switch {
		case n == nil || n.TunnelID == 0:
		case forwarding == nil:
			out = append(out, netstate.Part{Owner: n.Owner(), KeepForwards: true})
		default:
			part, err := f.entries(n, forwarding)
			if err != nil {
				return nil, err
			}
			out = append(out, part)
		}
	}
	return out, nil
}

// entries returns a network's for other hosts, always in the same order.
func (f *Feature) entries(n *cnm.Network, forwarding *cnm.Forwarding) (netstate.Part, error) {
	part := netstate.Part{Owner: n.Owner()}
	links, err := f.Driver(n.Driver).Network(n)
	plan, planErr := f.plan(n)
	if err = cmp.Or(err, planErr); err != nil {
		return part, err
	}
	tunnel, bridge := tunnelOf(links)
	hosts := make(map[netip.Addr]bool)
	for _, p := range forwarding.Endpoints {
		hosts[p.Host] = true
		part.Forwards = append(part.Forwards, netstate.Forward{Link: tunnel, MAC: p.MAC, Host: p.Host})
		for _, address := range p.Addresses {
			part.Neighbors = append(part.Neighbors, netstate.Neighbor{Link: bridge, IP: address, MAC: p.MAC})
		}
	}
	if plan.Multicast {
		for host := range hosts {
			part.Forwards = append(part.Forwards, netstate.Forward{Link: tunnel, Host: host})
		}
	}
	for _, host := range slices.SortedFunc(maps.Keys(forwarding.Admitted), netip.Addr.Compare) {
		part.Intents = append(part.Intents, netstate.Intent{Kind: netstate.Admit, Source: host, TunnelID: n.TunnelID})
	}
	part.Intents = slices.Concat(part.Intents, policy.Elsewhere(n, forwarding.Endpoints), outbound.Elsewhere(n, forwarding.Endpoints))
	slices.SortFunc(part.Forwards, func(a, b netstate.Forward) int {
		return cmp.Or(slices.Compare(a.MAC[:], b.MAC[:]), a.Host.Compare(b.Host))
	})
	slices.SortFunc(part.Neighbors, func(a, b netstate.Neighbor) int {
		return cmp.Or(a.IP.Compare(b.IP), slices.Compare(a.MAC[:], b.MAC[:]))
	})
	return part, nil
}

// tunnelOf returns the names of a network's tunnel, and of the bridge that it is a port of.
func tunnelOf(parts []netstate.Part) (tunnel, bridge string) {
	for _, part := range parts {
		for _, link := range part.Links {
			if link.Kind == netstate.VXLAN {
				return link.Name, link.Master
			}
		}
	}
	return "", ""
}

// reachable returns the containers of other hosts, but for those of hosts that are cut off.
func reachable(there *cnm.Elsewhere) map[string]*cnm.Remote {
	if there == nil {
		return nil
	}
	out := make(map[string]*cnm.Remote, len(there.Endpoints))
	for id, p := range there.Endpoints {
		if p.Host.IsValid() && !p.MAC.IsZero() && !there.Fenced[p.Node] {
			out[id] = p
		}
	}
	return out
}

// next returns the record that follows from what other hosts have in a network; nil as long as that is not known.
func next(v *cnm.View, networkID string, now time.Time) *cnm.Forwarding {
	out := &cnm.Forwarding{NetworkID: networkID, Endpoints: reachable(v.Elsewhere(networkID)), Admitted: make(map[netip.Addr]time.Time)}
	hosts := v.Cluster()
	// To admit only one key of a host that has two would drop its frames.
	if out.Endpoints == nil || len(out.Endpoints) > 0 && hosts != nil && hosts.Nodes == nil {
		return nil
	}
	for _, p := range out.Endpoints {
		out.Admitted[p.Host] = time.Time{}
	}
	for _, node := range cmp.Or(hosts, &cnm.Cluster{}).Nodes {
		sources := node.Sources()
		if slices.ContainsFunc(sources, func(a netip.Addr) bool { _, is := out.Admitted[a]; return is }) {
			for _, source := range sources {
				out.Admitted[source] = time.Time{}
			}
		}
	}
	for host, left := range cmp.Or(v.Forwarding(networkID), &cnm.Forwarding{}).Admitted {
		if _, there := out.Admitted[host]; !there && (left.IsZero() || now.Sub(left) < relayTime) {
			out.Admitted[host] = cmp.Or(left, now)
		}
	}
	return out
}

// same reports whether a commit would change nothing.
func same(was, is *cnm.Forwarding) bool {
	return was != nil && maps.Equal(was.Endpoints, is.Endpoints) && maps.Equal(was.Admitted, is.Admitted)
}
