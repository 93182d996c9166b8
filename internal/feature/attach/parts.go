package attach

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/netstate"
)

// Parts returns the desired links, addresses, routes and firewall rules of the networks and sandboxes that the change
// affects.
func (f *Feature) Parts(v *cnm.View, c *cnm.Change) ([]netstate.Part, error) {
	var out []netstate.Part
	for _, p := range c.Networks {
		if p.Is != nil {
			continue
		}
		// Keep the shared links that other networks still use.
		if parts, err := f.drivers.NetworkParts(v, p.Was); err == nil {
			out = append(out, f.ofOthers(v, c, shared(p.Was, parts))...)
		}
	}
	if c.Self.Is != nil {
		out = append(out, f.sharedTunnels(v)...)
	}
	for _, id := range c.NetworkIDs() {
		if n := v.Network(id); n != nil {
			parts, err := f.drivers.NetworkParts(v, n)
			if err != nil {
				return nil, err
			}
			out = append(out, parts...)
		}
	}
	for _, id := range plannedSandboxes(v, c) {
		if sb := v.Sandbox(id); sb != nil {
			parts, err := f.Sandbox(v, sb)
			if err != nil {
				return nil, err
			}
			out = append(append(out, parts...), accounts(sb, parts)...)
		}
	}
	return out, nil
}

// plannedSandboxes returns the IDs of a change's sandboxes, and of those whose cnm.ForeignSources it alters by creating or
// deleting a network.
func plannedSandboxes(v *cnm.View, c *cnm.Change) []string {
	ids := c.SandboxIDs()
	for _, p := range c.Networks {
		if c.Repair || (p.Was != nil && p.Is != nil) {
			continue
		}

		isInside := func(address netip.Addr) bool { return cnm.PoolOf(cmp.Or(p.Is, p.Was), address).Prefix.IsValid() }
		for _, sb := range v.Sandboxes() {
			if slices.ContainsFunc(sb.Runtime.OtherAddresses, isInside) && !slices.Contains(ids, sb.ID) {
				ids = append(ids, sb.ID)
			}
		}
	}
	return ids
}

// sharedTunnels returns the desired kernel state that overlay networks have in common: WireGuard links, ingress tunnels
// and IPsec SAs.
func (f *Feature) sharedTunnels(v *cnm.View) (out []netstate.Part) {
	seen := make(map[string]bool)
	for _, n := range v.Tunneled() {
		parts, _ := f.drivers.NetworkParts(v, n) // on error, this host cannot set up the network, so it needs no shared links
		for _, part := range parts {
			if part.Owner != n.Owner() && !seen[part.Owner] {
				seen[part.Owner], out = true, append(out, part)
			}
		}
	}
	return out
}

// shared returns the owner tags, such as "parent/LINK", of the kernel state that network n shares with other networks.
// It collects the Owner field of each given Part, and omits n's own tag.
func shared(n *cnm.Network, parts []netstate.Part) map[string]bool {
	out := make(map[string]bool)
	for _, part := range parts {
		if part.Owner != n.Owner() {
			out[part.Owner] = true
		}
	}
	return out
}

// ofOthers returns the shared kernel state that is still needed by networks that change c does not touch. It includes
// only state whose owner tag, such as "parent/LINK", is in the "shared" set.
func (f *Feature) ofOthers(v *cnm.View, c *cnm.Change, shared map[string]bool) []netstate.Part {
	if len(shared) == 0 {
		return nil
	}
	var out []netstate.Part
	own := c.NetworkIDs()
	for _, n := range v.Networks() {
		if slices.Contains(own, n.ID) {
			continue
		}
		parts, err := f.drivers.NetworkParts(v, n)
		if err != nil {
			continue
		}
		for _, part := range parts {
			if shared[part.Owner] {
				out = append(out, part)
			}
		}
	}
	return out
}

// Sandbox returns the desired kernel state of a sandbox and its endpoints. The result is empty if the sandbox has no
// network namespace, or is still waiting for its runtime to provide one.
func (f *Feature) Sandbox(v *cnm.View, sb *cnm.Sandbox) ([]netstate.Part, error) {
	if sb.Namespace.Kind == cnm.Awaited || sb.Namespace.Kind == cnm.NoNamespace {
		return nil, nil
	}

	var out []netstate.Part
	members, foreign := v.Members(sb.ID), cnm.ForeignSources(v, sb)
	for _, ep := range members {
		n := v.Network(ep.NetworkID)
		if n == nil {
			continue
		}

		draft := *ep // a copy, because Attach writes to it
		parts, err := f.drivers.Driver(n.Driver).Attach(v.Self(), n, &draft, sb)
		if err != nil {
			return nil, err
		}

		lowerMTU(parts, ep, sb.Namespace.Path)
		out = append(out, parts...)
		if spoofingExceptions := sendersAcross(ep, parts, members, foreign); len(spoofingExceptions) > 0 {
			out = append(out, netstate.Part{Owner: ep.Owner(), Intents: spoofingExceptions})
		}
	}

	switch sb.Namespace.Kind {
	case cnm.HostNamespace:
		return out, nil
	case cnm.Handover: // the links stay on the host until Docker moves and configures them
		return waiting(out, sb.Namespace.Path), nil
	}

	sandboxPart := netstate.Part{
		Owner: sb.Owner(), Namespace: sb.Namespace.Path,
		Links: []netstate.Link{{Name: "lo", Kind: netstate.Existing}},
	}

	// Each IP family's default route goes through the highest-ranked endpoint that has a gateway.
	ranked := core.Ranked(v, members)
	for _, family := range []struct {
		destination netip.Addr
		gateway     func(*cnm.Endpoint) netip.Addr
	}{{netip.IPv4Unspecified(), core.Gateway4}, {netip.IPv6Unspecified(), core.Gateway6}} {
		if ep := core.FirstWith(ranked, family.gateway); ep != nil {
			sandboxPart.Routes = append(sandboxPart.Routes, netstate.Route{
				Destination: netip.PrefixFrom(family.destination, 0), Gateway: core.NextHop(family.gateway(ep)), Link: ep.Interface,
			})
		}
	}

	sandboxPart.Routes = slices.Concat(sandboxPart.Routes, leasedRoutes(v, ranked), f.multicastRoutes(v, ranked))
	sandboxPart.Routes = addStaticRoutes(sandboxPart.Routes, v, ranked)
	return append(out, sandboxPart), nil
}

// OutsideGateway returns a gateway of the endpoint that is not an address of this host in the endpoint's network, such as a
// router behind the bridge. It returns the zero Addr if there is none.
func (f *Feature) OutsideGateway(v *cnm.View, ep *cnm.Endpoint) (netip.Addr, error) {
	parts, err := f.drivers.NetworkParts(v, v.Network(ep.NetworkID))
	if err != nil {
		return netip.Addr{}, err
	}

	var own []netip.Addr
	for _, part := range parts {
		for _, address := range part.Addrs {
			own = append(own, address.Prefix.Addr())
		}
	}

	for _, gateway := range []netip.Addr{ep.Gateway4, ep.Gateway6} {
		if gateway.IsValid() && !slices.Contains(own, gateway) {
			return gateway, nil
		}
	}
	return netip.Addr{}, nil
}

// sendersAcross returns the anti-spoofing exceptions that let an endpoint send from the addresses of the sandbox's other
// endpoints, and from its foreign addresses. They are needed because replies from any of the sandbox's addresses leave
// through the endpoint with the default route. So do the replies of a DHCP server with a published port.
func sendersAcross(ep *cnm.Endpoint, parts []netstate.Part, members []*cnm.Endpoint, foreign []netip.Addr) []netstate.Intent {
	var addresses []netip.Addr
	for _, other := range members {
		if other.ID != ep.ID {
			addresses = append(addresses, cnm.Addresses(other)...)
		}
	}
	addresses = append(addresses, foreign...)

	var out []netstate.Intent
	for _, part := range parts {
		for _, intent := range part.Intents {
			if intent.Kind != netstate.Bound {
				continue
			}
			if slices.ContainsFunc(members, publishesDHCP) {
				out = append(out, netstate.Intent{Kind: netstate.ServeDHCP, Link: intent.Link})
			}
			for _, address := range addresses {
				out = append(out, netstate.Intent{Kind: netstate.Sender, Link: intent.Link, MAC: ep.MAC, Source: address})
			}
		}
	}
	return out
}

// publishesDHCP reports whether an endpoint publishes the port of a DHCP server (RFC 2131 section 4.1, RFC 8415 section 7.2).
func publishesDHCP(ep *cnm.Endpoint) bool {
	const portIPv4, portIPv6 = 67, 547
	return slices.ContainsFunc(slices.Concat(ep.Published, ep.IngressPorts), func(b cnm.PortBinding) bool {
		covers := func(port uint16) bool { return b.Port <= port && port <= max(b.Port, b.PortEnd) }
		return netstate.Protocol(b.Protocol) == netstate.UDP && (covers(portIPv4) || covers(portIPv6))
	})
}

// waiting rewrites the desired kernel state so that the links meant for the given namespace are created on the host
// instead, without addresses or routes. Another engine, such as Docker, later moves and configures them.
func waiting(parts []netstate.Part, namespace string) []netstate.Part {
	out := slices.Clone(parts)
	for i, part := range out {
		links := slices.Clone(part.Links)
		for j := range links {
			if part.Namespace == namespace {
				links[j].Handover = true
			}
			if links[j].Peer.Namespace == namespace {
				links[j].Peer.Namespace = ""
			}
		}
		if part.Namespace == namespace {
			part = netstate.Part{Owner: part.Owner}
		}
		part.Links = links
		out[i] = part
	}
	return out
}
