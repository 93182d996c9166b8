package policy

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/linkoption"
	"github.com/docker/libnetwork/internal/feature/policy/duplicates"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file derives the firewall rules for ingress policies from the records.

// ofNetwork returns the firewall rules for the ports and source prefixes that a network's ingress policies allow.
func ofNetwork(v *cnm.View, n *cnm.Network) (out []netstate.Intent) {
	for _, p := range n.Policies {
		if p.Egress != nil {
			continue
		}
		for _, ports := range cnm.MergePorts(p.Ports) {
			out = append(out, netstate.Intent{
				Kind: netstate.PermitPorts, Protocol: netstate.Protocol(ports.Protocol), Port: ports.Port, PortEnd: ports.PortEnd, PolicyNumber: p.Number,
			})
		}
		for _, prefix := range disjoint(cnm.Rules{{Policy: &p, Network: n}}.Prefixes(v)) {
			out = append(out, netstate.Intent{Kind: netstate.Permit, Prefix: prefix, PolicyNumber: p.Number})
		}
	}
	return out
}

// disjoint sorts prefixes, and returns those that no other one contains.
func disjoint(all []netip.Prefix) (out []netip.Prefix) {
	slices.SortFunc(all, func(a, b netip.Prefix) int {
		return cmp.Or(a.Addr().Compare(b.Addr()), cmp.Compare(a.Bits(), b.Bits()))
	})
	for _, prefix := range all {
		if len(out) == 0 || !out[len(out)-1].Overlaps(prefix) {
			out = append(out, prefix)
		}
	}
	return out
}

// restricts reports whether one of a sandbox's networks has policies, or the sandbox is closed for want of them.
func restricts(v *cnm.View, sb *cnm.Sandbox) bool {
	return sb.Closed.Ingress || slices.ContainsFunc(v.Members(sb.ID), func(ep *cnm.Endpoint) bool {
		n := v.Network(ep.NetworkID)
		return n != nil && len(n.Policies) > 0
	})
}

// port describes an endpoint's bridge port on the host. It lists the policies that restrict traffic to the endpoint.
type port struct {
	endpoint *cnm.Endpoint
	link     string
	// bound is true if anti-spoofing rules let the port send only from the addresses in the field sources.
	bound   bool
	sources []netip.Addr
	// policies is the number of policies in the network.
	policies int
	// The field "by" has the policies that restrict traffic to this container.
	by cnm.Rules
}

// ports returns the bridge ports of a sandbox's endpoints.
func (f *Feature) ports(v *cnm.View, sb *cnm.Sandbox) ([]port, error) {
	parts, err := f.Attach.Sandbox(v, sb)
	if err != nil {
		return nil, err
	}
	var out []port
	members := v.Members(sb.ID)
	for _, ep := range members {
		n := v.Network(ep.NetworkID)
		one := onHost(ep, parts)
		one.dropOthers(sb, members)
		if n == nil || one.link == "" {
			continue
		}
		one.policies = len(n.Policies)
		one.by = atBridge(v, ep)
		out = append(out, one)
	}
	return out, nil
}

// onHost finds an endpoint's bridge port and allowed source addresses in its desired kernel state.
func onHost(ep *cnm.Endpoint, parts []netstate.Part) port {
	out := port{endpoint: ep}
	for _, part := range parts {
		if part.Owner != ep.Owner() || part.Namespace != "" {
			continue
		}
		for _, link := range part.Links {
			if link.Master != "" {
				out.link = link.Name
			}
		}
		for _, i := range part.Intents {
			switch i.Kind {
			case netstate.Bound:
				out.bound = true
			case netstate.Sender:
				if i.MAC == ep.MAC && !slices.Contains(out.sources, i.Source) {
					out.sources = append(out.sources, i.Source)
				}
			}
		}
	}
	return out
}

// dropOthers removes from p.sources the addresses that the container has in its other networks. The anti-spoofing rules
// let the container send from those addresses, but in the port's own network they could belong to another container.
func (p *port) dropOthers(sb *cnm.Sandbox, members []*cnm.Endpoint) {
	own, across := cnm.Addresses(p.endpoint), slices.Clone(sb.Runtime.OtherAddresses)
	for _, other := range members {
		across = append(across, cnm.Addresses(other)...)
	}
	p.sources = slices.DeleteFunc(p.sources, func(a netip.Addr) bool { return slices.Contains(across, a) && !slices.Contains(own, a) })
}

// permits returns the firewall rules that allow the port's container as a source.
func (p port) permits(v *cnm.View) []netstate.Intent {
	if p.policies == 0 {
		return nil
	}
	return newLister(v, v.Network(p.endpoint.NetworkID)).permits(duplicates.Local(p.endpoint), p.sources)
}

// Elsewhere returns the firewall rules that allow traffic from containers on other hosts, for each container that a
// policy of a local container names as a source.
func Elsewhere(v *cnm.View, n *cnm.Network, places map[string]*cnm.RemoteEndpoint) (out []netstate.Intent) {
	if len(n.Policies) == 0 {
		return nil
	}
	lister := newLister(v, n)
	for id, place := range places {
		if place.MAC.IsZero() {
			continue // the remote endpoint is not attached to a container
		}
		sources := slices.Clone(place.Addresses)
		if slices.ContainsFunc(sources, netip.Addr.Is6) {
			sources = append(sources, linkoption.LinkLocal(place.MAC))
		}
		out = append(out, lister.permits(duplicates.Remote(id, place), sources)...)
	}
	slices.SortFunc(out, func(a, b netstate.Intent) int {
		return cmp.Or(cmp.Compare(a.PolicyNumber, b.PolicyNumber), a.Source.Compare(b.Source))
	})
	return slices.Compact(out)
}
