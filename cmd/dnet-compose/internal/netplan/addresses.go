package netplan

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// This file says how the move to an overlay changes the addresses that an application sees.

const (
	// usualBridge is the subnet that Docker gives to a host's first project.
	usualBridge = "172.18.0.0/16"
	// usualPool and usualPool6 contain an overlay's subnets, if none of the preferred ones is free.
	usualPool, usualPool6 = "10.64.0.0/12", "fd00::/8"
)

// addressText matches what may be an IPv4 or IPv6 address, or a subnet.
var addressText = regexp.MustCompile(`(\d+(\.\d+){3}|\b[[:xdigit:]]{4}(:[[:xdigit:]]*){2,}|::/0)(/\d+)?`)

// checkIPv6 refuses a new overlay whose containers could not reach the outside over IPv6, unless compose.hosts asks for its two
// interfaces. It only warns when a host gets an existing one.
//
// Outbound traffic of an overlay goes through docker_gwbridge (cnm.GatewayNetwork), which may lack IPv6. With
// one_interface, it goes through a gateway on the overlay itself.
func (p *Planner) checkIPv6(key string) {
	n := p.project.Model.Networks[key]
	if !project.HasIPv6(n) || n.Internal || p.overrides.HasOneInterface(key) || p.project.HasNetworkOption(key, project.OptTwoInterfaces) {
		return
	}

	var hosts []string
	for _, h := range p.ListedHosts() {
		existing, _ := h.FindNetwork(n.Name)
		gateway, _ := h.FindNetwork(cnm.GatewayNetwork)
		isConverted := existing.Driver == project.DriverPlugin
		if !isConverted && !gateway.EnableIPv6 && slices.Contains(p.project.HostsOnNetwork(key), h.Name) {
			hosts = append(hosts, h.Name)
		}
	}

	if len(hosts) > 0 {
		p.WarnOrRefuse(p.isConverted(key), "network %q: its containers on %s lose outbound IPv6; "+
			"to keep it, add to %s: network %[1]s: one_interface; to do without it: network %[1]s: %[4]s",
			key, lists.Join(hosts), p.project.FileName(), project.OptTwoInterfaces)
	}
}

// bridgeSubnets returns the subnets of the bridges that an overlay replaces.
func (p *Planner) bridgeSubnets(name string) (subnets []netip.Prefix) {
	for _, host := range lists.SortedKeys(p.Bridges) {
		for _, n := range lists.Filter(p.Bridges[host], func(n survey.Network) bool { return n.Name == name }) {
			for _, pool := range n.IPAM.Config {
				if subnet, err := netip.ParsePrefix(pool.Subnet); err == nil && !slices.Contains(subnets, subnet) {
					subnets = append(subnets, subnet)
				}
			}
		}
	}
	return subnets
}

// checkSubnetChange tells the user which subnets change when a bridge network becomes an overlay, and checks the environment
// variables that name the old ones.
func (p *Planner) checkSubnetChange(key string, create httpapi.NetworkCreate) {
	newSubnets := expectedSubnets(create)
	existing := p.clusterNetwork(create.Name)
	if existing != nil {
		newSubnets = poolsOf(*existing)
	}

	oldSubnets := p.bridgeSubnets(create.Name)
	isAutomatic := existing == nil && len(requestedSubnets(create)) == 0
	if isAutomatic && len(oldSubnets) == 0 {
		oldSubnets = p.Record.SubnetsOf(create.Name)
	}
	if isAutomatic && len(oldSubnets) == 0 { // the file may have been written for Docker's bridge
		to, _ := predictSubnet(newSubnets, true)
		p.checkTrustedRanges(key, netip.MustParsePrefix(usualBridge), to)
	}

	for _, from := range oldSubnets {
		if slices.Contains(newSubnets, from) {
			continue
		}

		to, description := predictSubnet(newSubnets, from.Addr().Is4())
		detail := fmt.Sprintf("; to keep its subnet, give it in the Compose file: ipam: {config: [{subnet: %q}]}", from)
		if host := p.FindHostWithRoute(p.project, from); host != "" {
			detail = ", because " + host + " has another route to that subnet"
		}
		p.Note("network %q moves from %s to %s%s", key, from, description, detail)
		if len(requestedSubnets(create)) == 0 { // otherwise the user has chosen the new subnet
			p.checkTrustedRanges(key, from, to)
		}
	}
}

// predictSubnet picks the IPv4 or IPv6 subnet from an overlay's subnets. If there is none yet, it returns the default
// pool from which the daemon will allocate one. The string describes the result for a message.
func predictSubnet(subnets []netip.Prefix, ipv4 bool) (netip.Prefix, string) {
	for _, subnet := range subnets {
		if subnet.Addr().Is4() == ipv4 {
			return subnet, subnet.String()
		}
	}

	pool := usualPool6
	if ipv4 {
		pool = usualPool
	}
	return netip.MustParsePrefix(pool), "a subnet of the cluster's pool, by default " + pool
}

// poolsOf returns the subnets of a dnet network.
func poolsOf(n httpapi.Network) []netip.Prefix {
	return lists.Map(n.Subnets, func(subnet httpapi.Subnet) netip.Prefix { return subnet.Pool })
}

// checkTrustedRanges refuses environment variables, such as a list of trusted proxies, that name addresses in a
// network's old subnet but do not cover its new one. It prints no other part of a value, which may be a secret.
func (p *Planner) checkTrustedRanges(key string, oldSubnet, newSubnet netip.Prefix) {
	coversNew := func(r netip.Prefix) bool { return r.Bits() <= newSubnet.Bits() && r.Contains(newSubnet.Addr()) }

	for _, name := range p.project.All() {
		if !project.IsOnNetwork(p.project.Services[name], key) {
			continue
		}

		environment := p.project.EnvironmentOf(name)
		for _, variable := range lists.SortedKeys(environment) {
			value := environment[variable]
			if value == nil { // the variable is listed, but not set
				continue
			}

			ranges := findRanges(*value)
			i := slices.IndexFunc(ranges, oldSubnet.Overlaps)
			if i >= 0 && !slices.ContainsFunc(ranges, coversNew) {
				p.WarnOrRefuse(p.isConverted(key), "service %q: %s names %s, but on the overlay its neighbours have addresses in %s; "+
					"add that range, or give network %q a subnet", name, variable, ranges[i], newSubnet, key)
			}
		}
	}
}

// findRanges returns the subnets and addresses in a text.
func findRanges(text string) (out []netip.Prefix) {
	for _, word := range addressText.FindAllString(text, -1) {
		host, _, _ := strings.Cut(word, "/")
		if subnet, err := netip.ParsePrefix(word); err == nil {
			out = append(out, subnet)
		} else if address, err := netip.ParseAddr(host); err == nil {
			out = append(out, netip.PrefixFrom(address, address.BitLen()))
		}
	}
	return out
}
