package cnm

import (
	"net/netip"
	"slices"
)

// This file evaluates ingress policies against records. The firewall rules are derived from the same logic.

// Rule pairs an ingress policy that applies to a container with the network that the policy belongs to.
type Rule struct {
	*Policy
	Network *Network
}

// Rules is the list of ingress policies that select a container. A packet is allowed if any rule allows it, or if the
// list is empty.
type Rules []Rule

// RulesFor returns the ingress policies of a network that select a container with these labels. The network may be nil.
func RulesFor(n *Network, labels map[string]string) (out Rules) {
	if n == nil {
		return nil
	}
	for _, p := range Selecting(n, labels) {
		out = append(out, Rule{p, n})
	}
	return out
}

// RulesOf returns the ingress policies that select any of the given local endpoints, each evaluated in its own network.
func RulesOf(v *View, endpoints ...*Endpoint) (out Rules) {
	for _, ep := range endpoints {
		if n := v.Network(ep.NetworkID); n != nil && len(n.Policies) > 0 {
			out = append(out, RulesFor(n, LabelsOf(ep, v.Sandbox(ep.SandboxID)))...)
		}
	}
	return out
}

// Covering returns the rules that cover the given protocol and port.
func (r Rules) Covering(protocol uint8, port uint16) Rules {
	return slices.DeleteFunc(slices.Clone(r), func(one Rule) bool { return !Covers(one.Policy, protocol, port) })
}

// Prefixes returns the source addresses that the rules allow regardless of labels.
func (r Rules) Prefixes(v *View) (out []netip.Prefix) {
	for _, one := range r {
		for _, peer := range one.From {
			out = append(out, peerPrefixes(v, one.Network, peer)...)
		}
	}
	return out
}

func peerPrefixes(v *View, own *Network, peer PolicyPeer) (out []netip.Prefix) {
	switch {
	case peer.Everybody:
		return []netip.Prefix{netip.PrefixFrom(netip.IPv4Unspecified(), 0), netip.PrefixFrom(netip.IPv6Unspecified(), 0)}
	case peer.Prefix.IsValid():
		return v.withoutGateways(peer.Prefix)
	case peer.Network == "":
		return nil
	}
	// If a policy names its own network as a source, allow only the network's containers, not its subnets. The subnets
	// include the host's address, and traffic from outside clients can arrive with that source address.
	if n := v.NetworkByName(peer.Network); n != nil && n.ID != own.ID {
		for _, subnet := range slices.Concat(n.Subnets4, n.Subnets6) {
			out = append(out, v.withoutGateways(subnet.Pool.Prefix.Masked())...)
		}
	}
	return out
}

// Packet is the first packet of a connection to a container. Port is zero for ICMP.
type Packet struct {
	Protocol uint8
	Port     uint16
	Source   netip.Addr
	// Sender is the sending container, if the packet comes from one within a network; otherwise nil. Label selectors
	// match only if it is set.
	Sender *Sender
}

// Sender describes a source container for policy evaluation in one network.
type Sender struct {
	NetworkID string
	Labels    map[string]string
	// Networks are the names of the container's networks.
	Networks []string
}

// PolicyVerdict is the result of evaluating ingress policies for a packet.
type PolicyVerdict struct {
	// Selecting holds the rules that apply to the packet's destination. Allowing holds the subset of Selecting that allows
	// the packet.
	Selecting, Allowing Rules
}

// Allowed reports whether the packet passes.
func (p PolicyVerdict) Allowed() bool { return len(p.Selecting) == 0 || len(p.Allowing) > 0 }

// Verdict applies the rules of a destination to a packet.
func (r Rules) Verdict(v *View, p Packet) PolicyVerdict {
	out := PolicyVerdict{Selecting: r}
	for _, one := range r.Covering(p.Protocol, p.Port) {
		byLabel := p.Sender != nil && p.Sender.NetworkID == one.Network.ID && one.Names(p.Sender.Labels, p.Sender.Networks)
		if byLabel || slices.ContainsFunc(Rules{one}.Prefixes(v), func(prefix netip.Prefix) bool { return prefix.Contains(p.Source) }) {
			out.Allowing = append(out.Allowing, one)
		}
	}
	return out
}
