package egress

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/feature/policy/duplicates"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file derives the firewall rules that allow containers as the destinations of egress policies.

// peer describes a container in one network, for matching against policy destinations.
type peer struct {
	network *cnm.Network
	labels  map[string]string
	names   []string
}

func peerOf(v *cnm.View, n *cnm.Network, h duplicates.Holder) peer {
	if h.Remote != nil {
		return peer{n, h.Remote.Labels, backendNames(h.Remote)}
	}
	return peer{n, cnm.LabelsOf(h.Local, v.Sandbox(h.Local.SandboxID)), h.Local.MemberOf()}
}

// backendNames returns the aliases and service names of a container on another host. A service's name is included even
// if the container currently gets no new connections from that service.
func backendNames(p *cluster.RemoteEndpoint) []string {
	names := slices.DeleteFunc(slices.Clone(p.Names), func(name string) bool { return name == p.Name || name == cnm.NameOfContainer(p.Container) })
	if cnm.ProjectOf(p.Labels) != "" { // another project may own one of its names
		names = append(names, strings.Split(p.Labels[cnm.LabelName], "\n")...)
	}
	return slices.AppendSeq(append(names, p.MemberOf), maps.Keys(p.Withheld))
}

// portsBy returns the container's ports that a policy allows.
func (c peer) portsBy(p cnm.EgressPolicy) []cnm.PolicyPorts {
	var ports []cnm.PolicyPorts
	for i := range p.Egress.Allow {
		if d := &p.Egress.Allow[i]; p.SelectsIn(d, c.network) && d.Selects(c.labels, c.names) {
			ports = append(ports, d.Ports)
		}
	}
	return merged(ports)
}

// portsToAll returns the ports that a policy allows at each of the containers that hold one address. There must be a container.
func portsToAll(p cnm.EgressPolicy, holders []peer) []cnm.PolicyPorts {
	ports := holders[0].portsBy(p)
	for _, other := range holders[1:] {
		ports = commonPorts(ports, other.portsBy(p))
	}
	return ports
}

// commonPorts returns the ports that are in both lists. The zero PolicyPorts stands for all ports.
func commonPorts(one, other []cnm.PolicyPorts) []cnm.PolicyPorts {
	var common []cnm.PolicyPorts
	for _, a := range one {
		for _, b := range other {
			switch {
			case a.Protocol == 0:
				common = append(common, b)
			case b.Protocol == 0:
				common = append(common, a)
			case a.Protocol == b.Protocol && a.Port <= b.PortEnd && b.Port <= a.PortEnd:
				common = append(common, cnm.PolicyPorts{Protocol: a.Protocol, Port: max(a.Port, b.Port), PortEnd: min(a.PortEnd, b.PortEnd)})
			}
		}
	}
	return merged(common)
}

// allowedBy returns the IDs of the local sandboxes, in any network, that some egress policies of network n allow as
// destinations.
func allowedBy(v *cnm.View, n *cnm.Network, policies []*cnm.Policy) (ids []string) {
	byNetwork := make(map[string][]*cnm.Destination) // by the network's name
	for _, p := range policies {
		for i := range p.Egress.Allow {
			if d := &p.Egress.Allow[i]; len(d.Labels) > 0 || d.Service != "" {
				name := cmp.Or(d.Network, n.Name)
				byNetwork[name] = append(byNetwork[name], d)
			}
		}
	}

	for _, target := range v.Networks() {
		allowed := byNetwork[target.Name]
		if len(allowed) == 0 {
			continue
		}
		for _, ep := range v.EndpointsOf(target.ID) {
			container := peerOf(v, target, duplicates.Local(ep))
			if slices.ContainsFunc(allowed, func(d *cnm.Destination) bool { return d.Selects(container.labels, container.names) }) {
				ids = append(ids, ep.SandboxID)
			}
		}
	}
	return ids
}

// destinations computes the rules for one network's containers.
type destinations struct {
	view    *cnm.View
	network *cnm.Network
	// policies are the egress policies that may allow the network's containers.
	policies []cnm.EgressPolicy
	finder   *duplicates.Finder
	// isAwaited is true if one of the policies allows containers of the network by their labels or services.
	isAwaited bool
}

func newDestinations(v *cnm.View, n *cnm.Network, policies []cnm.EgressPolicy) destinations {
	return destinations{view: v, network: n, policies: policies, finder: duplicates.In(v, n), isAwaited: selectAnyIn(policies, n)}
}

// reachable returns the firewall rules that allow a container's addresses as destinations.
func (d destinations) reachable(h duplicates.Holder, addresses []netip.Addr) (out []netstate.Intent) {
	own := peerOf(d.view, d.network, h)
	for _, address := range addresses {
		others := d.finder.Others(h, address)
		if !h.Owns(others) {
			continue
		}

		holders := []peer{own}
		for _, other := range others {
			holders = append(holders, peerOf(d.view, d.network, other))
		}
		if d.isAwaited && !slices.ContainsFunc(holders, peer.isStarting) {
			out = append(out, netstate.Intent{Kind: netstate.Settled, Target: address, PolicyNumber: numberOf(d.network)})
		}
		for _, p := range d.policies {
			for _, ports := range portsToAll(p, holders) {
				rule := reach(p.Policy, ports)
				rule.Target = address
				out = append(out, rule)
			}
		}
	}
	return out
}

// Elsewhere returns the firewall rules that allow egress traffic to the containers of network n that run on other hosts.
// It covers the containers that an egress policy lists as destinations.
func Elsewhere(v *cnm.View, n *cnm.Network, places map[string]*cluster.RemoteEndpoint) (out []netstate.Intent) {
	policies := v.EgressPoliciesInto(n)
	if len(policies) == 0 {
		return nil
	}

	destinations := newDestinations(v, n, policies)
	for _, id := range slices.Sorted(maps.Keys(places)) {
		if place := places[id]; !place.MAC.IsZero() {
			out = append(out, destinations.reachable(duplicates.Remote(id, place), place.Addresses)...)
		}
	}
	return out
}
