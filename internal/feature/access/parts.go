package access

import (
	"cmp"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/linkoption"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/netstate/firewall"
)

const (
	// peerNumbers is the number of /30 peer subnets in 198.19.0.0/17, part of the benchmarking range (RFC 2544), which
	// no LAN uses.
	peerNumbers = 1 << 13
	// peerMTU is WireGuard's usual MTU for a path MTU of 1500 bytes.
	peerMTU = 1420
)

// gatewayOf returns the IPv4 and IPv6 addresses that an access sandbox has on the link to its client (the host or a
// WireGuard peer). The client's own addresses on that link are these addresses plus one.
func gatewayOf(a cnm.Access) (four, six netip.Prefix) {
	four, six = netstate.HostGateway()
	if a.Kind == cnm.AccessHost {
		return four, six
	}
	high, low := byte(a.Number>>6), byte(a.Number<<2)+1
	address := six.Addr().As16()
	address[7], address[14], address[15] = 1, high, low
	return netip.PrefixFrom(netip.AddrFrom4([4]byte{198, 19, high, low}), four.Bits()), netip.PrefixFrom(netip.AddrFrom16(address), six.Bits())
}

// clientLink returns the name of the link, inside an access sandbox, that connects it to its client.
func clientLink(sb *cnm.Sandbox) string {
	if sb.Access.Kind == cnm.AccessHost {
		return "host0"
	}
	return netstate.WireGuardPrefix + sb.ID[:12]
}

// hostLink returns the name of the host's end of the veth pair to the host access sandbox.
func hostLink(sb *cnm.Sandbox) string { return netstate.VethPrefix + sb.ID[:11] }

// reach summarizes the networks that a client can reach through its access sandbox: their subnets, whether any has IPv6,
// and the lowest MTU.
type reach struct {
	subnets []netip.Prefix
	ipv6    bool
	mtu     int
}

func (f *Feature) reachOf(v *cnm.View, sb *cnm.Sandbox) (reach, error) {
	r := reach{mtu: netstate.DefaultMTU}
	if sb.Access.Kind == cnm.AccessPeer {
		r.mtu = peerMTU
	}
	for _, ep := range v.Members(sb.ID) {
		if n := v.Network(ep.NetworkID); n != nil {
			r.subnets, r.ipv6 = append(r.subnets, routedPrefixes(n)...), r.ipv6 || n.EnableIPv6
		}
	}
	parts, err := f.Attach.Sandbox(v, sb)
	for _, part := range parts {
		for _, link := range part.Links {
			r.mtu = min(r.mtu, cmp.Or(link.MTU, netstate.DefaultMTU))
		}
	}
	r.mtu = max(r.mtu, netstate.LeastIPv6MTU) // if the real path MTU is smaller, the sandbox reports it to the client
	return r, err
}

// Parts returns the desired kernel state for each access sandbox that the change affects: the links, addresses and
// routes that connect the sandbox to the host or to a WireGuard peer. It adds the routes that bypass the host's sandbox.
func (f *Feature) Parts(v *cnm.View, c *cnm.Change) (out []netstate.Part, err error) {
	out = localRoutes(v, c)
	for _, id := range c.SandboxIDs() {
		sb := v.Sandbox(id)
		if sb == nil || sb.Access.Kind == "" {
			continue
		}
		r, err := f.reachOf(v, sb)
		if err != nil {
			return nil, err
		}
		out = append(out, r.inside(sb))
		if sb.Access.Kind == cnm.AccessHost {
			out = append(out, r.onHost(sb))
		}
	}
	return out, nil
}

// gateways returns the addresses that an access sandbox has on the link to its client. The IPv4 address is always
// included, because DNS needs it. The IPv6 address is included only if one of the sandbox's networks has IPv6.
func (r reach) gateways(sb *cnm.Sandbox) []netip.Prefix {
	four, six := gatewayOf(sb.Access)
	if r.ipv6 {
		return []netip.Prefix{four, six}
	}
	return []netip.Prefix{four}
}

func (r reach) inside(sb *cnm.Sandbox) netstate.Part {
	link := netstate.Link{Name: clientLink(sb), Kind: netstate.Veth, MTU: r.mtu}
	if sb.Access.Kind == cnm.AccessPeer {
		link.Kind, link.NoIPv6 = netstate.WireGuard, true
	}
	part := netstate.Part{
		Owner: sb.Owner(), Namespace: sb.Namespace.Path, Links: []netstate.Link{link},
		Sysctls: append(linkoption.Sysctls(link.Name, r.ipv6),
			netstate.Sysctl{Key: netstate.Forwarding4, Value: "1"},
			// The sandbox's DNS server listens on a loopback address, so allow routing to 127.0.0.0/8 from this link.
			netstate.Sysctl{Key: "net/ipv4/conf/" + link.Name + "/route_localnet", Value: "1"}),
	}
	if r.ipv6 {
		part.Sysctls = append(part.Sysctls, netstate.Sysctl{Key: netstate.Forwarding6, Value: "1"})
	}
	for _, gateway := range r.gateways(sb) {
		part.Addrs = append(part.Addrs, netstate.Addr{Link: link.Name, Prefix: gateway})
	}
	return part
}

// onHost returns the desired kernel state of the host's namespace for host access: the host end of the veth pair to the
// access sandbox, and routes to the networks' subnets through that veth. Firewall rules block forwarding to the veth,
// so neither the LAN nor other containers can use these routes.
func (r reach) onHost(sb *cnm.Sandbox) netstate.Part {
	link := hostLink(sb)
	part := netstate.Part{
		Owner:   sb.Owner(),
		Links:   []netstate.Link{{Name: link, Kind: netstate.Veth, MTU: r.mtu, Peer: netstate.Peer{Namespace: sb.Namespace.Path, Name: clientLink(sb)}}},
		Sysctls: linkoption.HostSysctls(link, r.ipv6),
		Intents: firewall.Network{Bridge: link, Internal: true}.Intents(),
	}
	for _, gateway := range r.gateways(sb) {
		part.Addrs = append(part.Addrs, netstate.Addr{Link: link, Prefix: netip.PrefixFrom(gateway.Addr().Next(), gateway.Bits())})
		for _, subnet := range r.subnets {
			if subnet.Addr().Is4() == gateway.Addr().Is4() {
				part.Routes = append(part.Routes, netstate.Route{Destination: subnet, Gateway: gateway.Addr(), Link: link})
			}
		}
	}
	return part
}
