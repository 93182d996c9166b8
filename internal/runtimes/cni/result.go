package cni

import (
	"net"
	"net/netip"
	"slices"

	"github.com/containernetworking/cni/pkg/types"
	types100 "github.com/containernetworking/cni/pkg/types/100"

	"github.com/docker/libnetwork/httpapi"
)

// resolver is where the daemon's DNS server of each container is.
const resolver = "127.0.0.11"

// resolverNdots makes names without a dot be asked as they are first: names of containers
// have none.
const resolverNdots = "ndots:0"

// result puts an attachment into the form of the specification, behind what plugins before this one
// have made.
func (c *configuration) result(made httpapi.Endpoint) *types100.Result {
	out := &types100.Result{CNIVersion: types100.ImplementedSpecVersion}
	if c.previous != nil {
		out.Interfaces, out.IPs, out.Routes, out.DNS = c.previous.Interfaces, c.previous.IPs, c.previous.Routes, c.previous.DNS
	}
	for _, name := range slices.Concat(made.NetworkLinks, made.HostLinks) {
		link := &types100.Interface{Name: name}
		if len(made.HostLinks) > 0 {
			link.Mtu = made.MTU // of a pair and its bridge; a parent has its own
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
		// An unspecified gateway means that everything is on the link.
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

// addDNS fills in what is empty: the server that a daemon has in the container, which asks those that
// are configured; else what was asked for this container; else what the configuration has.
func (c *configuration) addDNS(out *types.DNS) {
	wanted := c.nameResolution()
	if len(out.Nameservers) == 0 {
		if out.Nameservers = wanted.Nameservers; c.socket != "" {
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

// nameResolution is what was asked for the container, over what the configuration has.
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
