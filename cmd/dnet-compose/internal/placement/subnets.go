package placement

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// requestedSubnets returns the valid subnets of a network that is to be created. The daemon reports the others.
func requestedSubnets(n httpapi.NetworkCreate) (out []netip.Prefix) {
	for _, config := range slices.Concat(n.IPv4Conf, n.IPv6Conf) {
		if prefix, err := netip.ParsePrefix(config.PreferredPool); err == nil {
			out = append(out, prefix.Masked())
		}
	}
	return out
}

// bridgeInterface returns the name of a bridge network's interface.
func (n Network) bridgeInterface() string {
	return cmp.Or(n.Options["com.docker.network.bridge.name"], "br-"+n.ID[:min(len(n.ID), 12)])
}

// routes returns the subnets that a host reaches. The subnets of Docker's bridges come from Docker's API, so they are known even for a host
// without shell access.
func (h *Facts) routes() (out []Route) {
	for _, n := range h.Networks {
		for _, config := range n.IPAM.Config {
			if prefix, err := netip.ParsePrefix(config.Subnet); err == nil && n.Driver == driverBridge {
				out = append(out, Route{Prefix: prefix, Link: n.bridgeInterface(), Connected: true})
			}
		}
	}
	return append(out, h.Routes...)
}

func (p *planner) clusterNetwork(name string) *httpapi.Network {
	if i := slices.IndexFunc(p.Cluster.Networks, func(n httpapi.Network) bool { return n.Name == name }); i >= 0 {
		return &p.Cluster.Networks[i]
	}
	return nil
}

// planNetworksAndPolicies checks the subnets on all hosts, creates the networks that must exist before Compose runs, adds the new policies,
// and removes the project's bridge networks. A network that reuses a bridge's subnet is created after that bridge is removed.
func (p *planner) planNetworksAndPolicies() {
	var all, late []httpapi.NetworkCreate
	var fixed []netip.Prefix
	withPolicies := p.policyNetworks()
	for _, key := range sortedKeys(p.overlays) {
		create, own := p.NetworkOf(key)
		if !own {
			continue
		}

		fixed = append(fixed, requestedSubnets(create)...)
		p.checkConversion(key, create)
		needsBridge := p.checkSubnets(key, create)
		leftToPlugin := len(requestedSubnets(create)) == 0 && !slices.Contains(withPolicies, create.Name) && len(p.bridges) == 0
		if p.clusterNetwork(create.Name) != nil || leftToPlugin {
			continue
		}

		all = append(all, create)
		if needsBridge {
			late = append(late, create)
		} else {
			p.addActions(CreateNetwork{NetworkCreate: create})
		}
	}

	lacksQuorum := func(h httpapi.Host) bool { return h.Self && h.Status == httpapi.HostNoQuorum }
	if len(all) > 0 && slices.ContainsFunc(p.Cluster.Hosts, lacksQuorum) {
		p.refuse("network %s cannot be created, because the cluster has no quorum; see: dnet doctor", all[0].Name)
	}

	p.planGateways(fixed)
	if len(late) == 0 {
		p.planNewPolicies(all)
		p.planBridgeRemovals()
		return
	}

	p.planBridgeRemovals()
	for _, create := range late {
		p.addActions(CreateNetwork{NetworkCreate: create})
	}
	p.planNewPolicies(all)
}

func (p *planner) planBridgeRemovals() {
	for _, h := range p.listedHosts() {
		if bridges := p.bridges[h.Name]; len(bridges) > 0 {
			p.planMoves(p.Present(h, p.All())) // after a failed copy, the old containers need their network
			p.addActions(RemoveBridgeNetworks{Host: h.Name, Services: p.Present(h, p.All()), Networks: bridges})
		}
	}
}

// checkSubnets refuses a subnet that is taken on a host of the network. It reports whether one of the project's bridges has it.
func (p *planner) checkSubnets(key string, create httpapi.NetworkCreate) (needsBridge bool) {
	existing := cmp.Or(p.clusterNetwork(create.Name), &httpapi.Network{})
	for _, subnet := range requestedSubnets(create) {
		for _, other := range p.Cluster.Networks {
			taken := slices.ContainsFunc(other.Subnets, func(s httpapi.Subnet) bool { return s.Pool.Overlaps(subnet) })
			if taken && existing.Name == "" {
				p.refuse("network %q: subnet %s overlaps that of dnet's network %s; choose another subnet", key, subnet, other.Name)
			}
		}

		for _, h := range p.listedHosts() {
			if has, _ := h.findNetwork(create.Name); has.Driver == driverPlugin {
				continue
			}
			if p.checkRoutes(h, key, subnet, existing.HostLinks) {
				needsBridge = true
			}
		}
	}
	return needsBridge
}

// checkRoutes is checkSubnets for one subnet and one host. ownLinks are the links that the network has already.
func (p *planner) checkRoutes(h *Facts, key string, subnet netip.Prefix, ownLinks []string) (needsBridge bool) {
	for _, route := range h.routes() {
		// A wider route, such as a VPN's, keeps working for the other addresses.
		isWider := route.Prefix.Bits() < subnet.Bits() && !route.Connected && !p.hasNetworkOption(key, cnm.OptOneInterface)
		if !route.Prefix.Overlaps(subnet) || isWider || slices.Contains(ownLinks, route.Link) {
			continue
		}

		switch {
		case slices.ContainsFunc(p.bridges[h.Name], func(n Network) bool { return n.bridgeInterface() == route.Link }):
			needsBridge = true
		case slices.Contains(p.hostsOnNetwork(key), h.Name):
			p.refuse("network %q: %s already reaches %s by its link %s%s; give the network another subnet than %s",
				key, h.Name, route.Prefix, route.Link, h.describeLinkOwner(route.Link), subnet)
		}
	}

	return needsBridge
}

func (h *Facts) describeLinkOwner(link string) string {
	for _, n := range h.Networks {
		if n.Driver == driverBridge && n.bridgeInterface() == link && n.Name != link {
			return " (Docker's network " + n.Name + ")"
		}
	}
	return ""
}

// planGateways has docker_gwbridge exist before the project's containers start. Docker does not know the subnets of overlays.
func (p *planner) planGateways(fixed []netip.Prefix) {
	if !slices.ContainsFunc(fixed, func(subnet netip.Prefix) bool { return subnet.Addr().Is4() }) {
		return
	}
	for _, h := range p.listedHosts() {
		if _, exists := h.findNetwork(cnm.GatewayNetwork); exists || len(p.ServicesOn(h.Name, p.All())) == 0 {
			continue
		}

		taken := slices.Clone(fixed)
		for _, route := range h.routes() {
			taken = append(taken, route.Prefix)
		}
		p.addActions(CreateGateway{Host: h.Name, Avoid: fixed, Spare: findSpareSubnet(taken)})
	}
}

// findSpareSubnet searches Docker's pool from the end that people choose least. The result is zero if all is taken.
func findSpareSubnet(taken []netip.Prefix) netip.Prefix {
	for second := byte(31); second >= 17; second-- {
		subnet := netip.PrefixFrom(netip.AddrFrom4([4]byte{172, second}), 16)
		if !slices.ContainsFunc(taken, subnet.Overlaps) {
			return subnet
		}
	}
	return netip.Prefix{}
}
