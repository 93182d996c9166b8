package overlay

import (
	"net/netip"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/linkoption"
	"github.com/docker/libnetwork/internal/netstate"
)

// HandoverMTU is how long packets are that hosts hand over in one piece, in bytes, whichever tunnel they take.
func (c Config) HandoverMTU() int {
	if len(c.Encrypted.Links) > 0 {
		return c.encryptedMTU() - overhead6
	}
	return c.pathMTU() - overhead6
}

// handoverLinkMTU has room for what clients send, also where the path to another host is narrower than theirs.
func (c Config) handoverLinkMTU() int { return max(c.pathMTU(), netstate.DefaultMTU) }

// handoverParts returns the tunnel by which hosts hand over packets for services of such networks, if there is one.
func (c Config) handoverParts(encrypted bool) []netstate.Part {
	for _, h := range c.Handovers {
		if h.Encrypted == encrypted {
			return []netstate.Part{c.HandoverPart(h)}
		}
	}
	return nil
}

// warnLiberal is logged once. An address can leave a host and come back: the kernel would take what has been said meanwhile for
// an error, and end the connections.
const warnLiberal = "enabled liberal TCP connection tracking on the host, so that connections survive a move between hosts"

// HandoverPart returns what a tunnel needs. It takes whole packets, which are sent in pieces if they are too long on the way: an error message
// would name addresses that the sender does not know.
func (c Config) HandoverPart(h cluster.Handover) netstate.Part {
	link, local := h.Link(), c.Address
	if h.Encrypted {
		local = netip.IPv6Unspecified()
	}
	part := netstate.Part{
		Owner: cnm.ParentOwner(link),
		Links: []netstate.Link{{
			Name: link, Kind: netstate.VXLAN, MAC: h.MAC(c.Host), MTU: c.handoverLinkMTU(), NoIPv6: !h.IPv6,
			Tunnel: netstate.Tunnel{ID: h.TunnelID(), Port: UDPPort, Local: local},
		}},
		Addrs:   []netstate.Addr{{Link: link, Prefix: netip.PrefixFrom(netstate.ProbeAddress(), netstate.ProbeAddress().BitLen())}},
		Sysctls: linkoption.HostSysctls(link, h.IPv6),
		Intents: []netstate.Intent{{Kind: netstate.Tunneled, TunnelID: h.TunnelID(), Port: UDPPort, Encrypted: h.Encrypted}},
	}
	for _, host := range h.Hosts {
		part.Forwards = append(part.Forwards, netstate.Forward{Link: link, MAC: h.MAC(host.ID), Host: host.Address})
		for _, source := range host.Sources {
			part.Intents = append(part.Intents, netstate.Intent{Kind: netstate.Admit, Source: source, TunnelID: h.TunnelID()})
		}
	}
	if h.Idle { // a bound link without senders passes no IP packet to the host, and probes are ARP
		part.Intents = append(part.Intents, netstate.Intent{Kind: netstate.Bound, Link: link})
		return part
	}
	return c.routed(part, h)
}

// routed adds to a tunnel's part what published services need.
func (c Config) routed(part netstate.Part, h cluster.Handover) netstate.Part {
	link := h.Link()
	four, six := h.Prefixes()
	part.Routes = []netstate.Route{{Destination: four, Link: link}}
	part.Sysctls = append(part.Sysctls, netstate.Sysctl{Key: "net/netfilter/nf_conntrack_tcp_be_liberal", Value: "1", Optional: true, Warning: warnLiberal})
	// Rules of other programs may drop what they do not know.
	part.Intents = append(part.Intents,
		netstate.Intent{Kind: netstate.Inbound, Link: link, Policy: netstate.Everything},
		netstate.Intent{Kind: netstate.Inbound, Link: link, Policy: netstate.Everything, IPv6: true})
	if h.IPv6 {
		part.Routes = append(part.Routes, netstate.Route{Destination: six, Link: link})
	}
	if !c.NoForwarding {
		part.Sysctls = append(part.Sysctls, linkoption.Forwarding(false))
		if h.IPv6 {
			part.Sysctls = append(part.Sysctls, linkoption.Forwarding(true))
		}
	}
	for _, host := range h.Hosts {
		mac := h.MAC(host.ID)
		four, six := h.Addresses(host)
		for _, address := range []netip.Addr{four, six} {
			if address.Is6() && !h.IPv6 {
				continue
			}
			// The neighbour is looked for by the next hop, as the packet has its own address back by then.
			hop := nextHop(address)
			part.Routes = append(part.Routes, netstate.Route{Destination: netip.PrefixFrom(address, address.BitLen()), Gateway: hop, Link: link})
			part.Neighbors = append(part.Neighbors, netstate.Neighbor{Link: link, IP: hop, MAC: mac})
		}
	}
	return part
}

// nextHop returns the gateway of the route to a host. In IPv6 it differs from the destination: each network adds the route again, and
// Linux refuses a gateway that is itself routed through one.
func nextHop(host netip.Addr) netip.Addr {
	if host.Is4() {
		return host
	}
	bytes := host.As16()
	bytes[13] = 1 // the host's number is in the last two
	return netip.AddrFrom16(bytes)
}
