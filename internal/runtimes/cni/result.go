package cni

import (
	"net"
	"net/netip"
	"slices"

	"github.com/containernetworking/cni/pkg/types"
	types100 "github.com/containernetworking/cni/pkg/types/100"

	"github.com/docker/libnetwork/httpapi"
)

// resolver is the address of the daemon's DNS server in each container.
const resolver = "127.0.0.11"

// resolverNdots is the resolv.conf option that makes libc look up a name unchanged before it appends the search
// domains. It is needed because container names have no dots.
const resolverNdots = "ndots:0"

// result converts an endpoint to a CNI result, appended to the result of the previous plugins.
func (c *configuration) result(made httpapi.Endpoint) *types100.Result {
	out := &types100.Result{CNIVersion: types100.ImplementedSpecVersion}
	if c.previous != nil {
		out.Interfaces, out.IPs, out.Routes, out.DNS = c.previous.Interfaces, c.previous.IPs, c.previous.Routes, c.previous.DNS
	}
	for _, name := range slices.Concat(made.NetworkLinks, made.HostLinks) {
		link := &types100.Interface{Name: name}
		if len(made.HostLinks) > 0 {
			link.Mtu = made.MTU // the MTU applies to a veth and its bridge, but not to a macvlan or ipvlan parent
		}
		out.Interfaces = append(out.Interfaces, link)
	}
	inside := len(out.Interfaces)
	out.Interfaces = append(out.Interfaces, &types100.Interface{
		Name: c.attachment.ifname, Mac: made.MAC, Mtu: made.MTU, Sandbox: c.attachment.netns,
	})
	for _, address := range made.Addresses {
		ip := &types100.IPConfig{Interface: types100.Int(inside), Address: ipNet(address)}
		sameFamily := func(gateway netip.Addr) bool { return gateway.Is4() == address.Addr().Is4() }
		// An unspecified gateway address (0.0.0.0 or ::) means that all destinations are on-link.
		if i := slices.IndexFunc(made.Gateways, sameFamily); i >= 0 && !made.Gateways[i].IsUnspecified() {
			ip.Gateway = made.Gateways[i].AsSlice()
		}
		out.IPs = append(out.IPs, ip)
	}
	for _, gateway := range made.Gateways {
		defaults := netip.PrefixFrom(netip.IPv4Unspecified(), 0)
		if gateway.Is6() {
			defaults = netip.PrefixFrom(netip.IPv6Unspecified(), 0)
		}
		out.Routes = append(out.Routes, routeTo(defaults, gateway))
	}
	for _, r := range made.Routes {
		out.Routes = append(out.Routes, routeTo(r.Destination, r.NextHop))
	}
	c.addDNS(&out.DNS)
	return out
}

func routeTo(destination netip.Prefix, gateway netip.Addr) *types.Route {
	r := &types.Route{Dst: ipNet(destination)}
	if gateway.IsValid() && !gateway.IsUnspecified() {
		r.GW = gateway.AsSlice()
	}
	return r
}

func ipNet(p netip.Prefix) net.IPNet {
	return net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}

// addDNS fills in the empty DNS fields of a CNI result. It uses the container's own DNS settings if there are any, and
// otherwise the ones in the CNI configuration. If the plugin uses a dnet daemon, the name server is the daemon's embedded
// resolver instead, which forwards to the configured servers.
func (c *configuration) addDNS(out *types.DNS) {
	wanted := c.nameResolution()
	if len(out.Nameservers) == 0 {
		out.Nameservers = wanted.Nameservers
		if c.socket != "" {
			out.Nameservers = []string{resolver}
			wanted.Options = append(wanted.Options, resolverNdots)
		}
	}
	if out.Domain == "" {
		out.Domain = wanted.Domain
	}
	if len(out.Search) == 0 {
		out.Search = wanted.Search
	}
	if len(out.Options) == 0 {
		out.Options = wanted.Options
	}
}

// nameResolution returns the DNS settings requested for the container, or else the configuration's settings.
func (c *configuration) nameResolution() types.DNS {
	out := c.dns
	if asked := c.attachment.dns; !asked.IsEmpty() {
		out = types.DNS{Nameservers: asked.Nameservers, Domain: asked.Domain, Search: asked.Search, Options: asked.Options}
		if len(out.Nameservers) == 0 {
			out.Nameservers = c.dns.Nameservers
		}
	}
	return *out.Copy()
}
