package policy

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/feature/gateway"
	"github.com/docker/libnetwork/internal/netstate"
)

// Traffic to a published port enters a container through the endpoint that has the container's default route. The
// bridge enforces the policies of that endpoint's network. If the port was published for another of the container's
// networks, the rules from this file also enforce that other network's policies.

// layers holds sets of policies that must each allow a connection. A set that has no policies allows none, so a layer is
// added only for endpoints that some policy selects.
type layers []cnm.Rules

// layersOf returns a layer for each group of endpoints that has policies.
func layersOf(v *cnm.View, groups ...[]*cnm.Endpoint) (out layers) {
	for _, group := range groups {
		out = out.with(cnm.RulesOf(v, group...))
	}
	return out
}

// with adds a layer, unless it has no policies.
func (l layers) with(r cnm.Rules) layers {
	if len(r) == 0 {
		return l
	}
	return append(l, r)
}

// covering reduces each layer to the policies that cover a port.
func (l layers) covering(protocol uint8, port uint16) (out layers) {
	for _, r := range l {
		out = append(out, r.Covering(protocol, port))
	}
	return out
}

// prefixes returns the source addresses that all layers allow. There must be a layer.
func (l layers) prefixes(v *cnm.View) []netip.Prefix {
	out := disjoint(l[0].Prefixes(v))
	for _, r := range l[1:] {
		var common []netip.Prefix
		for _, b := range r.Prefixes(v) {
			for _, a := range out {
				if a.Overlaps(b) && a.Bits() > b.Bits() {
					common = append(common, a)
				} else if a.Overlaps(b) {
					common = append(common, b)
				}
			}
		}
		out = disjoint(common)
	}
	return out
}

func attached(v *cnm.View, sandboxID string) cnm.Attached {
	return cnm.Attached{Ranked: core.Ranked(v, v.Members(sandboxID)), Network: v.Network}
}

// filter returns the firewall rules that restrict access to a range of published ports. Only source addresses that the
// given policies allow can connect.
func filter(v *cnm.View, l layers, first hostPort, last uint16) []netstate.Intent {
	i := netstate.Intent{Kind: netstate.FilterClients, Protocol: netstate.Protocol(first.protocol), Target: first.target, Port: first.port, PortEnd: last}
	return allowing(i, netstate.AllowClients, l.prefixes(v))
}

// allowing returns the filter rule i, followed by one allow rule of the given kind for each prefix in i's IP family.
func allowing(i netstate.Intent, kind netstate.IntentKind, prefixes []netip.Prefix) []netstate.Intent {
	out := []netstate.Intent{i}
	for _, prefix := range prefixes {
		if prefix.Addr().Is4() == i.Target.Is4() {
			i.Kind, i.Prefix = kind, prefix
			out = append(out, i)
		}
	}
	return out
}

// hostPort is a port of the host, with the container address that it is forwarded to.
type hostPort struct {
	protocol uint8
	target   netip.Addr
	port     uint16
}

func (p hostPort) compare(o hostPort) int {
	return cmp.Or(cmp.Compare(p.protocol, o.protocol), p.target.Compare(o.target), cmp.Compare(p.port, o.port))
}

// ServiceFilter returns the firewall rules that enforce a backend's ingress policies on a service's published ports.
// The "target" parameter is the container address that the ports are forwarded to. The bridge already enforces the
// policies of the target's network. If that network has one_interface, the rules also enforce the policies that would
// apply without the option.
func ServiceFilter(v *cnm.View, backend *cnm.Endpoint, target netip.Addr, b cnm.PortBinding) (out []netstate.Intent) {
	l := besideBridge(v, backend, target)
	if len(l) == 0 {
		return nil
	}
	cuts := []int{0, b.Count()} // offsets in the port range at which the set of matching policies may change
	for _, rule := range slices.Concat(l...) {
		for _, p := range rule.Ports {
			if p.Protocol == b.Protocol {
				cuts = append(cuts, int(p.Port)-int(b.Port), int(p.PortEnd)+1-int(b.Port))
			}
		}
	}
	cuts = slices.DeleteFunc(cuts, func(offset int) bool { return offset < 0 || offset > b.Count() })
	slices.Sort(cuts)
	for cuts = slices.Compact(cuts); len(cuts) > 1; cuts = cuts[1:] {
		part := b.Slice(cuts[0], cuts[1]-cuts[0])
		out = append(out, filter(v, l.covering(b.Protocol, part.Port), hostPort{b.Protocol, target, part.HostPort}, part.HostPorts().Last)...)
	}
	return out
}

// besideBridge returns the policies that [ServiceFilter] enforces.
func besideBridge(v *cnm.View, backend *cnm.Endpoint, target netip.Addr) layers {
	var l layers
	if !slices.Contains(cnm.Addresses(backend), target) {
		l = layersOf(v, []*cnm.Endpoint{backend})
	}
	for _, ep := range v.Members(backend.SandboxID) {
		if v.Network(ep.NetworkID).OneInterface() && slices.Contains(cnm.Addresses(ep), target) {
			l = append(l, layersOf(v, attached(v, ep.SandboxID).Displaced(ep))...)
		}
	}
	return l
}

// ChangedForServices returns the IDs of the networks for whose services a change may alter the result of [ServiceFilter].
// With one_interface, that includes all networks of a container whose policies change, or that joins a further network.
func ChangedForServices(v *cnm.View, c *cnm.Change) []string {
	ids := Changed(v, c)
	var sandboxes []string
	for _, id := range ids {
		for _, ep := range v.EndpointsOf(id) {
			sandboxes = append(sandboxes, ep.SandboxID)
		}
	}
	for _, p := range c.Endpoints {
		joins := p.Is != nil && p.Is.SandboxID != "" && (p.Was == nil || p.Was.SandboxID == "")
		if joins && !c.Repair && len(v.Members(p.Is.SandboxID)) > 1 {
			sandboxes = append(sandboxes, p.Is.SandboxID)
		}
	}
	for _, id := range sandboxes {
		members := v.Members(id)
		if !slices.ContainsFunc(members, func(m *cnm.Endpoint) bool { return v.Network(m.NetworkID).OneInterface() }) {
			continue
		}
		for _, member := range members {
			ids = append(ids, member.NetworkID)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// atBridge returns the policies that are enforced on an endpoint's bridge port. A gateway endpoint also gets the
// policies of the container's other networks that rely on the gateway for external access.
func atBridge(v *cnm.View, ep *cnm.Endpoint) cnm.Rules {
	own := cnm.RulesOf(v, ep)
	if !gateway.IsGateway(v, ep) {
		return own
	}
	seeking := slices.DeleteFunc(v.Members(ep.SandboxID), func(other *cnm.Endpoint) bool { return !other.SeeksGateway })
	return slices.Concat(own, cnm.RulesOf(v, seeking...), cnm.ClosingRules(v.Sandbox(ep.SandboxID)))
}

// inherited returns the policies of a container's other networks that also apply to published-port traffic that enters
// the container through the given endpoint.
func inherited(v *cnm.View, entry *cnm.Endpoint) layers {
	return layersOf(v, attached(v, entry.SandboxID).InheritedFrom(entry)...).with(cnm.ClosingRules(v.Sandbox(entry.SandboxID)))
}

// portFilter returns the firewall rules that apply the policies of the container's other networks to the ports published
// through the given endpoint.
func portFilter(v *cnm.View, entry *cnm.Endpoint) []netstate.Intent {
	all := inherited(v, entry)
	if len(all) == 0 || gateway.IsGateway(v, entry) { // a gateway endpoint's bridge port already enforces these policies
		return nil
	}
	return filterPorts(v, all, entry.Published)
}

// atUplink returns the firewall rules that enforce a container's policies on its uplink. The uplink is the interface
// through which the container runtime publishes the container's ports.
func atUplink(v *cnm.View, sb *cnm.Sandbox) []netstate.Intent {
	uplink, all := sb.Runtime.Uplink, cnm.ContainerRules(v, sb)
	if uplink.Gateway != "" {
		return restrict(v, uplink.Gateway, all)
	}
	if len(all) == 0 {
		return nil
	}
	// Filter only the published ports. The runtime publishes them through a bridge that is one of the container's
	// ordinary networks. Our policies must not restrict traffic from the other containers on that bridge.
	var published []cnm.PortBinding
	for _, address := range uplink.Addresses() {
		for _, b := range uplink.Ports {
			b.IP, b.Sandbox = address, true
			published = append(published, b)
		}
	}
	return filterPorts(v, layers{all}, published)
}

// filterPorts returns the firewall rules that restrict access to a sandbox's published ports. Only source addresses
// that the given policies allow can connect.
func filterPorts(v *cnm.View, l layers, published []cnm.PortBinding) (out []netstate.Intent) {
	l.eachRange(published, func(l layers, first hostPort, last uint16) { out = append(out, filter(v, l, first, last)...) })
	return out
}

// eachRange splits a sandbox's published ports into ranges to which the same policies apply, and calls the callback with
// each range and its policies.
func (l layers) eachRange(published []cnm.PortBinding, visit func(covering layers, first hostPort, last uint16)) {
	open := make(map[hostPort]layers)
	for _, b := range published {
		if !b.Sandbox || b.HostPort == 0 {
			continue
		}
		for i := range uint16(b.Count()) {
			key := hostPort{b.Protocol, b.IP, b.HostPort + i}
			// The same host port, on two host addresses, may forward to two different container ports. A policy must
			// then allow both container ports.
			left, twice := open[key]
			if !twice {
				left = l
			}
			open[key] = left.covering(b.Protocol, b.Port+i)
		}
	}
	for keys := slices.SortedFunc(maps.Keys(open), hostPort.compare); len(keys) > 0; {
		first, count := keys[0], 1
		for count < len(keys) && keys[count] == (hostPort{first.protocol, first.target, first.port + uint16(count)}) && slices.EqualFunc(open[keys[count]], open[first], slices.Equal) {
			count++
		}
		visit(open[first], first, keys[count-1].port)
		keys = keys[count:]
	}
}
