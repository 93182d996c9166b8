package overlay

import (
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/linkoption"
	"github.com/docker/libnetwork/internal/netstate"
)

// IngressMTU returns the size in bytes of the longest packet that fits through an ingress tunnel without fragmentation,
// whether or not the tunnel is encrypted. Ingress tunnels carry traffic for published services between hosts.
func IngressMTU(self *cnm.Self) int {
	switch c := (host{self}); {
	case c.MTU == 0: // no cluster store, so no tunnels
		return netstate.DefaultMTU
	case len(c.WireGuard) > 0:
		return c.encryptedMTU() - overhead6
	default:
		return c.pathMTU() - overhead6
	}
}

// ingressLinkMTU returns the MTU of the tunnel that carries published services' traffic between hosts. It is at least
// the default Ethernet MTU, so that clients' packets fit even if the path to another host has a smaller MTU.
func (c host) ingressLinkMTU() int { return max(c.pathMTU(), netstate.DefaultMTU) }

// ingressParts returns the desired kernel state of one of this host's two ingress tunnels: the encrypted one or the
// unencrypted one. It returns nil if the host has no such tunnel.
func (d *Driver) ingressParts(c host, encrypted bool) []netstate.Part {
	for _, tunnel := range c.IngressTunnels {
		if tunnel.Encrypted == encrypted {
			return []netstate.Part{d.ingressPart(c, tunnel)}
		}
	}
	return nil
}

// warnLiberal is the warning that is logged once when we set nf_conntrack_tcp_be_liberal. That sysctl is needed because
// an address can move to another host and back. While the address is away, this host's conntrack misses TCP segments.
// Without the sysctl, it would then treat later segments as out of window and break the connections.
const warnLiberal = "enabled liberal TCP connection tracking on the host, so that connections survive a move between hosts"

// ingressPart returns the desired kernel state of an ingress tunnel: its VXLAN link, forwarding entries and firewall
// rules. The tunnel carries published services' traffic between hosts. Its link accepts full-size packets even if the
// path MTU is smaller, and relies on fragmentation. Rejecting them with an ICMP "too big" error would not work, because
// the error would name addresses that the sender does not know.
func (d *Driver) ingressPart(c host, h cnm.IngressTunnel) netstate.Part {
	link, local := h.Link(), c.Address
	if h.Encrypted {
		local = netip.IPv6Unspecified()
	}
	part := netstate.Part{
		Owner: cnm.ParentOwner(link),
		Links: []netstate.Link{{
			Name: link, Kind: netstate.VXLAN, MAC: h.MAC(c.ID), MTU: c.ingressLinkMTU(), NoIPv6: !h.IPv6,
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
	if h.Large() {
		part.Intents = append(part.Intents, netstate.Intent{Kind: netstate.Meter, Link: link})
	}
	if !h.IsOpen() { // drop all IP packets, but let ARP probes pass (a Bound rule without addresses)
		part.Intents = append(part.Intents, netstate.Intent{Kind: netstate.Bound, Link: link})
	}
	if h.Idle {
		return part
	}
	return d.routed(part, h)
}

// routed extends part, the desired state of an ingress tunnel, with the routes, neighbours, sysctls and firewall rules
// that published services need.
func (d *Driver) routed(part netstate.Part, h cnm.IngressTunnel) netstate.Part {
	link := h.Link()
	four, six := h.Prefixes()
	part.Routes = []netstate.Route{{Destination: four, Link: link}}
	part.Sysctls = append(part.Sysctls, netstate.Sysctl{Key: "net/netfilter/nf_conntrack_tcp_be_liberal", Value: "1", Optional: true, Warning: warnLiberal})
	// Replies are routed with the address that the client used as their source, which is one of this host's.
	part.Sysctls = append(part.Sysctls, netstate.Sysctl{Key: "net/ipv4/conf/" + link + "/accept_local", Value: "1", Made: link})
	// Accept the tunnel's traffic explicitly, since other programs' rules may drop unknown traffic.
	part.Intents = append(part.Intents,
		netstate.Intent{Kind: netstate.Inbound, Link: link, Policy: netstate.Everything},
		netstate.Intent{Kind: netstate.Inbound, Link: link, Policy: netstate.Everything, IPv6: true})
	if h.IPv6 {
		part.Routes = append(part.Routes, netstate.Route{Destination: six, Link: link})
	}
	if !d.NoForwarding {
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
			// Use a route with a gateway. With an on-link route, the kernel would resolve the neighbour from the
			// packet's destination address. By then the packet has its original destination again, instead of the other
			// host's tunnel address.
			hop := nextHop(address)
			part.Routes = append(part.Routes, netstate.Route{Destination: netip.PrefixFrom(address, address.BitLen()), Gateway: hop, Link: link})
			if !h.Wide {
				part.Routes = append(part.Routes, netstate.NarrowRoute(address, hop, link))
			}
			part.Neighbors = append(part.Neighbors, netstate.Neighbor{Link: link, IP: hop, MAC: mac})
		}
	}
	return part
}

// nextHop returns the gateway to use in a route to another host's tunnel address. For IPv4, the gateway is the tunnel
// address itself.
//
// For IPv6, the gateway is a separate address, derived from the tunnel address. Linux refuses an IPv6 gateway that is
// itself routed through a gateway. If the tunnel address were its own gateway, adding the route again for a second
// network would therefore fail.
func nextHop(host netip.Addr) netip.Addr {
	if host.Is4() {
		return host
	}
	bytes := host.As16()
	bytes[13] = 1 // keep the last two bytes, which hold the host's number
	return netip.AddrFrom16(bytes)
}
