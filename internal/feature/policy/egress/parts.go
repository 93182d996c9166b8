package egress

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/linkoption"
	"github.com/docker/libnetwork/internal/feature/policy/duplicates"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/netstate/firewall"
)

// Parts returns the firewall rules for egress policies. A network owns the rules for the subnets that its policies
// allow. An endpoint owns the rules that restrict its bridge port, and the rules that allow it as a destination.
// Starting one container therefore never changes the rules of another.
func (f *Feature) Parts(v *cnm.View, c *cnm.Change) (out []netstate.Part, _ error) {
	add := func(owner string, intents []netstate.Intent) {
		if len(intents) > 0 {
			out = append(out, netstate.Part{Owner: owner, Intents: intents})
		}
	}
	for _, id := range c.NetworkIDs() {
		if n := v.Network(id); n != nil {
			add(n.Owner(), f.ofPolicies(plannedPolicies(c, n)))
		}
	}
	targets := slices.Concat(c.EgressTargets(v), c.Duplicated)
	for _, id := range targets {
		// Add the rules that allow remote containers as destinations. Skip a network whose own record is part of this
		// change, because package overlay adds the rules for such a network.
		if n, forwarding := v.Network(id), v.Forwarding(id); forwarding != nil && !slices.Contains(c.NetworkIDs(), id) {
			add(n.Owner(), Elsewhere(v, n, maps.Collect(forwarding.Endpoints.All())))
		}
	}
	into := make(map[string][]cnm.EgressPolicy) // by network ID, the egress policies that may allow that network's containers
	for _, id := range plannedSandboxes(v, c) {
		sb := v.Sandbox(id)
		if sb == nil {
			continue
		}
		for _, ep := range v.Members(id) {
			n := v.Network(ep.NetworkID)
			if _, known := into[ep.NetworkID]; !known && n != nil {
				into[n.ID] = v.EgressPoliciesInto(n)
			}
			if policies := into[ep.NetworkID]; len(policies) > 0 {
				add(ep.Owner(), newDestinations(v, n, policies).reachable(duplicates.Local(ep), cnm.Addresses(ep)))
			}
		}
		confinement := cnm.EgressOf(v, sb)
		if !confinement.Selected() {
			continue
		}
		ports, _, err := f.ports(v, sb)
		if err != nil {
			return nil, err
		}
		for _, p := range ports {
			add(p.owner, slices.Concat(p.policies(confinement), p.listing(confinement), p.awaiting(confinement), f.resolving(p)))
		}
		if confinement.List != nil {
			add(sb.Owner(), f.listRules(confinement))
		}
		if !confinement.Audit {
			add(sb.Owner(), sourceCheck(sb.Runtime.Uplink, v.Members(id)))
		}
	}
	return out, nil
}

// plannedPolicies returns the policies of a network whose own rules a change may alter. Parts runs with the old and with the
// new record, and both runs leave out the same unchanged policies.
func plannedPolicies(c *cnm.Change, n *cnm.Network) []cnm.Policy {
	i := slices.IndexFunc(c.Networks, func(pair cnm.Pair[cnm.Network]) bool {
		return pair.Was != nil && pair.Is != nil && pair.Was != pair.Is && pair.Is.ID == n.ID
	})
	if c.Repair || i < 0 {
		return n.Policies
	}

	isChanged := map[string]bool{}
	for _, p := range cnm.ChangedPolicies(c.Networks[i]) {
		isChanged[p.Name] = true
	}

	var planned []cnm.Policy
	for _, p := range n.Policies {
		if isChanged[p.Name] {
			planned = append(planned, p)
		}
	}

	return planned
}

// plannedSandboxes returns the sorted IDs of the sandboxes whose rules a change may alter: those that the changed policies
// select or allow as destinations. Parts runs with the old and with the new records, and both runs must get the same list.
func plannedSandboxes(v *cnm.View, c *cnm.Change) []string {
	ids := cnm.EgressSandboxIDs(v, c)
	for _, pair := range c.Networks {
		ids = append(ids, allowedBy(v, cmp.Or(pair.Is, pair.Was), cnm.ChangedEgressPolicies(pair))...)
	}
	for _, list := range c.ChangedAllowLists(v) {
		ids = append(ids, allowedBy(v, list.Network, []*cnm.Policy{list.Policy})...)
	}
	for _, networkID := range slices.Concat(c.Duplicated, settlingNetworks(v, c)) {
		for _, ep := range v.EndpointsOf(networkID) {
			ids = append(ids, ep.SandboxID)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// port is the host's end of one of a container's interfaces.
type port struct {
	owner, link string
	addresses   []netip.Addr
	// network is nil for the port on Docker's gateway bridge.
	network *cnm.Network
	// isChecked is true if the port's driver checks the source addresses of its packets.
	isChecked bool
}

// ports returns the bridge ports of a sandbox. It also returns the endpoints that have an interface but no bridge port.
func (f *Feature) ports(v *cnm.View, sb *cnm.Sandbox) (out []port, unbridged []*cnm.Endpoint, _ error) {
	parts, err := f.Attach.Sandbox(v, sb)
	if err != nil {
		return nil, nil, err
	}
	for _, ep := range v.Members(sb.ID) {
		before := len(out)
		for _, part := range parts {
			for _, link := range part.Links {
				if part.Owner == ep.Owner() && part.Namespace == "" && link.Master != "" {
					out = append(out, port{ep.Owner(), link.Name, cnm.Addresses(ep), v.Network(ep.NetworkID), checksSource(parts, link.Name)})
				}
			}
		}
		if len(out) == before && ep.Interface != "" {
			unbridged = append(unbridged, ep)
		}
	}
	if uplink := sb.Runtime.Uplink; uplink.Gateway != "" {
		out = append(out, port{sb.Owner(), uplink.Gateway, uplink.Addresses(), nil, false})
	}
	return out, unbridged, nil
}

func checksSource(parts []netstate.Part, link string) bool {
	return slices.ContainsFunc(parts, func(part netstate.Part) bool {
		return slices.ContainsFunc(part.Intents, func(i netstate.Intent) bool { return i.Kind == netstate.Bound && i.Link == link })
	})
}

// policies returns the firewall rules that apply a container's egress policies to the bridge port. If the container has
// more policies than one port supports, the excess policies allow no traffic.
func (p port) policies(c cnm.Confinement) (out []netstate.Intent) {
	if !c.SelectedByLabel() {
		return []netstate.Intent{{Kind: netstate.Egress, Link: p.link, PolicyNumber: c.List.Number}}
	}
	if len(c.Policies) == 0 {
		return []netstate.Intent{{Kind: netstate.Egress, Link: p.link, PolicyNumber: netstate.PendingPolicy}}
	}
	listed := make(map[uint32]bool) // a container with two endpoints in a network has its policies twice
	for _, policy := range inForce(c) {
		if !listed[policy.Number] {
			out = append(out, netstate.Intent{Kind: netstate.Egress, Link: p.link, Place: len(out), PolicyNumber: policy.Number})
		}
		listed[policy.Number] = true
	}
	return out
}

func inForce(c cnm.Confinement) []cnm.EgressPolicy {
	return c.Policies[:min(len(c.Policies), netstate.MostPolicies)]
}

// sourceCheck returns anti-spoofing rules for a container's port on Docker's gateway bridge. Our drivers add similar
// rules for ports on our own bridges. Without the rules, a container could spoof a neighbour's address and use that
// neighbour's open connections.
func sourceCheck(uplink cnm.Uplink, members []*cnm.Endpoint) []netstate.Intent {
	if uplink.Gateway == "" || uplink.MAC.IsZero() {
		return nil
	}
	p := firewall.Port{Link: uplink.Gateway, MAC: uplink.MAC, Addresses: uplink.Addresses()}
	if uplink.IPv6.IsValid() {
		p.Addresses = append(p.Addresses, linkoption.LinkLocal(uplink.MAC))
	}
	for _, ep := range members {
		p.Addresses = append(p.Addresses, cnm.Addresses(ep)...)
	}
	return p.Intents()
}

// resolving returns the firewall rules that let a container reach the daemon's DNS server. Docker's resolver queries that
// server from inside the container, and so does a VM, which cannot reach 127.0.0.11.
func (f *Feature) resolving(p port) (out []netstate.Intent) {
	for _, source := range p.addresses {
		if f.DNS.IsValid() && source.Is4() == f.DNS.Is4() {
			out = append(out, netstate.Intent{Kind: netstate.Resolve, Link: p.link, Source: source, Target: f.DNS})
		}
	}
	return out
}

// ofPolicies returns the firewall rules for the egress policies among some. For each policy, one rule sets the mode (enforce
// or audit), and further rules allow the policy's subnets.
func (f *Feature) ofPolicies(policies []cnm.Policy) (out []netstate.Intent) {
	for _, p := range policies {
		if p.Egress == nil {
			continue
		}
		mode := netstate.Intent{Kind: netstate.Enforce, PolicyNumber: p.Number}
		if p.Egress.Audit {
			mode.Kind = netstate.Audit
		}
		out = append(append(out, mode), subnets(&p)...)
		if f.checksNames(p.Egress) {
			out = append(out, netstate.Intent{Kind: netstate.CheckNames, PolicyNumber: p.Number})
		}
	}
	return out
}

// subnets returns the firewall rules for a policy's allowed subnets. Rules must not overlap. If one subnet lies inside
// another, the inner subnet's rules therefore omit the ports that the outer subnet already allows.
func subnets(p *cnm.Policy) (out []netstate.Intent) {
	ports := make(map[netip.Prefix][]cnm.PolicyPorts)
	for _, d := range p.Egress.Allow {
		if d.Everything {
			for _, zero := range []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()} {
				ports[netip.PrefixFrom(zero, 0)] = append(ports[netip.PrefixFrom(zero, 0)], d.Ports)
			}
		} else if d.Prefix.IsValid() {
			ports[d.Prefix] = append(ports[d.Prefix], d.Ports)
		}
	}
	var around []netip.Prefix
	for _, prefix := range slices.SortedFunc(maps.Keys(ports), func(a, b netip.Prefix) int { return cmp.Or(a.Addr().Compare(b.Addr()), a.Bits()-b.Bits()) }) {
		around = slices.DeleteFunc(around, func(outer netip.Prefix) bool { return !outer.Overlaps(prefix) })
		own := merged(ports[prefix])
		for _, outer := range around {
			own = without(own, ports[outer])
		}
		for _, r := range own {
			i := reach(p, r)
			i.Prefix = prefix
			out = append(out, i)
		}
		around = append(around, prefix)
	}
	return out
}

func reach(p *cnm.Policy, r cnm.PolicyPorts) netstate.Intent {
	return netstate.Intent{Kind: netstate.Reach, Protocol: netstate.Protocol(r.Protocol), Port: r.Port, PortEnd: r.PortEnd, PolicyNumber: p.Number}
}

// merged merges overlapping port ranges. Unlike cnm.MergePorts, it returns nil for an empty list.
func merged(ports []cnm.PolicyPorts) []cnm.PolicyPorts {
	if len(ports) == 0 {
		return nil
	}
	return cnm.MergePorts(ports)
}

// without returns the given port ranges minus the ranges in taken.
func without(ranges, taken []cnm.PolicyPorts) []cnm.PolicyPorts {
	for _, t := range taken {
		var left []cnm.PolicyPorts
		for _, r := range ranges {
			if r.Protocol != t.Protocol || r.PortEnd < t.Port || r.Port > t.PortEnd {
				left = append(left, r)
				continue
			}
			if r.Port < t.Port {
				left = append(left, cnm.PolicyPorts{Protocol: r.Protocol, Port: r.Port, PortEnd: t.Port - 1})
			}
			if r.PortEnd > t.PortEnd {
				left = append(left, cnm.PolicyPorts{Protocol: r.Protocol, Port: t.PortEnd + 1, PortEnd: r.PortEnd})
			}
		}
		ranges = left
	}
	return ranges
}
