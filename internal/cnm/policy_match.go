package cnm

import (
	"cmp"
	"slices"
)

// Selecting returns the network's policies that select a container with these labels. While the labels are pending,
// any policy may turn out to select it. So if none does yet, it gets one with Number zero that allows nothing.
func Selecting(n *Network, labels map[string]string) (out []*Policy) {
	for i := range n.Policies {
		if Selected(n.Policies[i].To, labels) {
			out = append(out, &n.Policies[i])
		}
	}
	if len(out) == 0 && len(n.Policies) > 0 && labels[LabelRuntimeLabels] == LabelsPending {
		return []*Policy{{}}
	}
	return out
}

// Covers reports whether a policy's ports include one. The port of ICMP is zero.
func Covers(p *Policy, protocol uint8, port uint16) bool {
	return len(p.Ports) == 0 || slices.ContainsFunc(p.Ports, func(r PolicyPorts) bool { return r.Protocol == protocol && r.Port <= port && port <= r.PortEnd })
}

// InheritedFrom returns those of a container's endpoints whose policies also apply to the container's own published ports, when these
// enter by another endpoint: its first one with external access, and those on overlay networks. So connecting a network opens no port.
func InheritedFrom(members []*Endpoint, entry *Endpoint) (out []*Endpoint) {
	first := true
	for _, ep := range slices.SortedStableFunc(slices.Values(members), func(a, b *Endpoint) int { return cmp.Compare(a.Order, b.Order) }) {
		if !ep.SeeksGateway && !ep.Gateway4.IsValid() && !ep.Gateway6.IsValid() {
			continue
		}
		if ep.ID != entry.ID && (first || ep.SeeksGateway) {
			out = append(out, ep)
		}
		first = false
	}
	return out
}
