// Package firewall derives backend-independent firewall rules ([netstate.Intent]) for a network and its published
// ports. It makes no system calls; package kernel installs the rules.
//
// The default is to deny. A container receives replies to its own traffic, packets to its published ports, and packets
// from other containers on the same bridge unless they are isolated. All other forwarded traffic to it is dropped:
// packets routed directly to its address, packets from other networks, and external packets to a port that is published
// only on loopback. See docs/guides/firewall.md.
package firewall

import (
	"net/netip"

	"github.com/docker/libnetwork/internal/netstate"
)

// Mode is a network's gateway mode for one address family.
type Mode string

// Gateway modes. The zero Mode means NAT.
const (
	// NAT is the gateway mode that hides containers behind the host's addresses. Ports are published with DNAT.
	NAT Mode = "nat"
	// Unprotected is like the NAT mode, except that any machine with a route to a container can reach all of the
	// container's ports.
	Unprotected Mode = "nat-unprotected"
	// Routed is the gateway mode without NAT. Other machines reach published ports at the container's own address, and
	// can also ping that address.
	Routed Mode = "routed"
	// Isolated is the gateway mode of an internal network in which the host has no address.
	Isolated Mode = "isolated"
)

// Translates reports whether the mode publishes ports on the host with DNAT.
func (m Mode) Translates() bool { return m == "" || m == NAT || m == Unprotected }

// Family holds a network's firewall settings for IPv4 or IPv6.
type Family struct {
	// Off disables all filtering for the family, leaving it to another program.
	Off  bool
	Mode Mode
	// Subnets are the network's subnets. If there are none, all traffic of the family is blocked in both directions,
	// because containers could use addresses that were never allocated.
	Subnets []netip.Prefix
	// Masquerade applies source NAT to traffic that leaves the network, in modes that use NAT.
	Masquerade bool
	// Source is the SNAT address; zero means the address of the outgoing interface.
	Source netip.Addr
}

// Network holds the firewall settings of a bridge network.
type Network struct {
	Bridge     string
	IPv4, IPv6 Family
	// Internal networks have no external connectivity in either direction.
	Internal bool
	// InterContainer lets the containers of the network talk to each other.
	InterContainer bool
	// Hairpin lets containers reach each other's published ports even if InterContainer is false. It takes effect only
	// where [Network.IsolatesByRule] is true.
	Hairpin bool
	// Trusted lists host interfaces from which all traffic is accepted.
	Trusted []string
	// Loopback lets the host reach published ports by its IPv4 loopback addresses.
	Loopback bool
	// Guarded enables two features. Containers cannot spoof the host's addresses. And a reply from a published port
	// leaves through the uplink on which its request arrived.
	Guarded bool
}

// Intents returns the network's own firewall rules, excluding the rules for published ports.
func (n Network) Intents() []netstate.Intent {
	var out []netstate.Intent
	for _, ipv6 := range []bool{false, true} {
		out = append(out, n.family(ipv6)...)
	}
	if len(out) == 0 {
		return nil
	}
	if n.Guarded {
		out = append(out, netstate.Intent{Kind: netstate.Guard, Link: n.Bridge})
	}
	if n.InterContainer {
		out = append(out, netstate.Intent{Kind: netstate.Allow, From: n.Bridge, Link: n.Bridge})
	} else if !n.IsolatesByRule() {
		out = append(out, netstate.Intent{Kind: netstate.Separate, Link: n.Bridge})
	}
	if n.Internal {
		return out
	}
	for _, link := range n.Trusted {
		if link != n.Bridge { // traffic within the bridge is governed by InterContainer
			out = append(out, netstate.Intent{Kind: netstate.Allow, From: link, Link: n.Bridge})
		}
	}
	if n.ReachedByLoopback() {
		out = append(out, netstate.Intent{Kind: netstate.Loopback, Link: n.Bridge})
	}
	return out
}

// IsolatesByRule reports whether the network isolates its containers from each other with a firewall rule on each
// bridge port (netstate.Isolate). The alternative, the kernel's port isolation, would block hairpin NAT. If the result
// is true, the network's inbound policy must also drop routed packets between its containers.
func (n Network) IsolatesByRule() bool {
	return n.Hairpin && !n.InterContainer && n.Guarded && n.IPv4.onlyPublished() && n.IPv6.onlyPublished()
}

func (f Family) onlyPublished() bool { return !f.Off && (f.Mode == "" || f.Mode == NAT) }

// ReachedByLoopback reports whether packets with an IPv4 loopback address cross the bridge, which requires
// route_localnet. The kernel never routes the IPv6 loopback address.
func (n Network) ReachedByLoopback() bool { return n.Loopback && !n.Internal && n.IPv4.publishes() }

// TurnsRound reports whether a container can connect to its own published port. If so, its bridge port needs hairpin
// mode.
func (n Network) TurnsRound() bool { return !n.Internal && (n.IPv4.publishes() || n.IPv6.publishes()) }

func (f Family) publishes() bool { return !f.Off && len(f.Subnets) > 0 && f.Mode.Translates() }

func (n Network) family(ipv6 bool) []netstate.Intent {
	f := n.IPv4
	if ipv6 {
		f = n.IPv6
	}
	if f.Off {
		return nil
	}
	if n.Internal || f.Mode == Isolated || len(f.Subnets) == 0 {
		return []netstate.Intent{
			{Kind: netstate.Inbound, IPv6: ipv6, Link: n.Bridge, Policy: netstate.Nothing},
			{Kind: netstate.Confine, IPv6: ipv6, Link: n.Bridge},
		}
	}
	policy := netstate.Published
	switch f.Mode {
	case Unprotected:
		policy = netstate.Everything
	case Routed:
		policy = netstate.Opened
	}
	out := []netstate.Intent{{Kind: netstate.Inbound, IPv6: ipv6, Link: n.Bridge, Policy: policy}}
	if !f.Mode.Translates() {
		return out
	}
	for _, subnet := range f.Subnets {
		out = append(out, netstate.Intent{Kind: netstate.Hairpin, Prefix: subnet.Masked(), Link: n.Bridge})
		if f.Masquerade {
			out = append(out, netstate.Intent{Kind: netstate.Masquerade, Prefix: subnet.Masked(), Source: f.Source})
		}
	}
	return out
}

// Port is the bridge port that a container is attached to.
type Port struct {
	Link string
	MAC  netstate.MAC
	// Addresses are the source addresses that the container may use.
	Addresses []netip.Addr
}

// Intents returns the anti-spoofing rules that restrict the container to its own addresses.
func (p Port) Intents() []netstate.Intent {
	out := []netstate.Intent{{Kind: netstate.Bound, Link: p.Link}}
	for _, address := range p.Addresses {
		out = append(out, netstate.Intent{Kind: netstate.Sender, Link: p.Link, MAC: p.MAC, Source: address})
	}
	return out
}

// Publication maps a container port, or a range of them, to host ports.
type Publication struct {
	Protocol netstate.Protocol
	// Host is the host address; unspecified means any. It is ignored in Routed mode.
	Host     netip.Addr
	HostPort uint16
	Target   netip.Addr
	Port     uint16
	// Count is the number of consecutive ports, at least 1.
	Count int
}

// Publish returns the firewall rules for a published port or port range. A range with equal host and container ports
// needs only one rule.
func (n Network) Publish(p Publication) []netstate.Intent {
	f := n.IPv4
	if p.Target.Is6() {
		f = n.IPv6
	}
	last := func(first uint16) uint16 { return first + uint16(p.Count-1) }
	if !f.Mode.Translates() {
		return []netstate.Intent{{Kind: netstate.Open, Protocol: p.Protocol, Target: p.Target, Port: p.Port, PortEnd: last(p.Port)}}
	}
	one := netstate.Intent{Kind: netstate.Publish, Protocol: p.Protocol, Host: p.Host, Target: p.Target}
	if p.Port == p.HostPort {
		one.Port, one.PortEnd, one.TargetPort = p.HostPort, last(p.HostPort), p.Port
		return []netstate.Intent{one}
	}
	out := make([]netstate.Intent, p.Count)
	for i := range out {
		one.Port, one.PortEnd = p.HostPort+uint16(i), p.HostPort+uint16(i)
		one.TargetPort = p.Port + uint16(i)
		out[i] = one
	}
	return out
}
