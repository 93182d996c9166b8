package placement

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// This file turns a Compose service with replicas into a dnet service.

const anyIPv4 = "0.0.0.0"

// balancerOf returns the name of the dnet service that balances over a Compose service's containers (their label
// "dnet.service"), or "". publishes is true if the dnet service takes over their published ports from Docker.
func (p *Placement) balancerOf(s types.ServiceConfig) (name string, publishes bool) {
	name = s.Labels[LabelService]
	keys := filter(sortedKeys(s.Networks), func(key string) bool { return p.overlays[key] != "" })
	if (!p.Replicated(s.Name) && !p.startsFirst(s)) || len(keys) == 0 {
		return name, false
	}

	if name == "" {
		name = p.chooseBalancerName(s.Name, keys)
	}
	reachable := slices.ContainsFunc(keys, func(key string) bool { return !p.project.Networks[key].Internal })

	return name, reachable && s.Labels[LabelPublish] == ""
}

// chooseBalancerName names the dnet service of a Compose service on some overlay networks. It avoids the plain name on
// an external network, where another project's containers of the same name would become backends too.
func (p *Placement) chooseBalancerName(service string, keys []string) string {
	isExternal := func(key string) bool { return bool(p.project.Networks[key].External) }
	if !slices.ContainsFunc(keys, isExternal) {
		return service
	}

	for _, key := range keys {
		if !p.project.Networks[key].Internal && !isExternal(key) && !strings.Contains(p.overlays[key], ".") {
			return service + "." + p.overlays[key]
		}
	}

	return p.project.Name + "-" + service
}

// Declares reports whether the labels of one of the project's services declare a dnet service.
func (p *Placement) Declares(service, name, network string) bool {
	s := p.services[service]
	label, _ := p.balancerOf(s)
	return (label == name || label == name+"."+network) &&
		slices.ContainsFunc(sortedKeys(s.Networks), func(key string) bool { return p.overlays[key] == network })
}

// Conflicts returns the warnings about the published ports of the dnet services that the project declares.
func (p *Placement) Conflicts(services []httpapi.BalancedService) (out []string) {
	for _, s := range p.Waiting(services) {
		out = append(out, s.Warnings...)
	}
	return out
}

// Waiting returns those of the project's dnet services that have a warning about their published ports.
func (p *Placement) Waiting(services []httpapi.BalancedService) []httpapi.BalancedService {
	return filter(services, func(s httpapi.BalancedService) bool {
		declares := func(name string) bool { return p.Declares(name, s.Name, s.Network) }
		return len(s.Warnings) > 0 && slices.ContainsFunc(p.All(), declares)
	})
}

// splitPorts returns the ports that every host can publish, in the label's syntax, and those that stay with each container.
func splitPorts(ports []types.ServicePortConfig) (published []string, kept []types.ServicePortConfig) {
	for len(ports) > 0 {
		first := ports[0]
		outer, err := strconv.Atoi(first.Published)
		address := strings.Trim(first.HostIP, "[]")
		dockerChooses := err != nil || outer == 0
		if dockerChooses || first.Mode == "host" || address == "::1" {
			first.Extensions = nil
			kept = append(kept, first)
			ports = ports[1:]
			continue
		}

		count := countRange(ports, outer)
		ports = ports[count:]

		text := portRange(outer, count) + ":" + portRange(int(first.Target), count) + "/" + cmp.Or(first.Protocol, "tcp")
		switch address {
		case "": // Docker relays IPv6 clients to an IPv4 container, and dnet does so at [::]
			published = append(published, text, "[::]:"+text)
		case anyIPv4: // the daemon refuses this address; see checkIPv4Only
			published = append(published, text)
		default:
			published = append(published, net.JoinHostPort(address, text))
		}
	}
	return published, kept
}

// countRange returns how many of the first ports form a range, which the loader has expanded. outer is the host's port
// of the first.
func countRange(ports []types.ServicePortConfig, outer int) int {
	first := ports[0]

	count := 1
	for _, next := range ports[1:] {
		isAlike := next.HostIP == first.HostIP && next.Protocol == first.Protocol && next.Mode == first.Mode
		follows := next.Published == strconv.Itoa(outer+count) && next.Target == first.Target+uint32(count)
		if !isAlike || !follows {
			break
		}
		count++
	}

	return count
}

// checkIPv4Only refuses a port at 0.0.0.0 that its dnet service would open for IPv6 too. That happens if the containers
// on a host have an IPv6 default route.
func (p *planner) checkIPv4Only(h *Facts, s types.ServiceConfig) {
	gateway, _ := h.findNetwork(cnm.GatewayNetwork)
	routesIPv6 := gateway.EnableIPv6 || slices.ContainsFunc(sortedKeys(s.Networks), func(key string) bool {
		n := p.project.Networks[key]
		has, _ := h.findNetwork(n.Name)
		ownGateway := p.overlays[key] == "" || p.hasNetworkOption(key, cnm.OptOneInterface) ||
			n.DriverOpts[cnm.OptOneInterface] != "" || has.Options[cnm.OptOneInterface] != ""
		return (hasIPv6(n) || has.EnableIPv6) && !n.Internal && ownGateway
	})
	if _, byService := p.balancerOf(s); !byService || !routesIPv6 {
		return
	}

	published, _ := splitPorts(s.Ports)
	ipv4Only, _ := splitPorts(filter(s.Ports, func(port types.ServicePortConfig) bool { return port.HostIP == anyIPv4 }))
	for _, text := range ipv4Only {
		if !slices.Contains(published, "[::]:"+text) {
			p.refuse("service %q: port %s:%s would be open for IPv6 too; publish it at [::] as well, or give it mode: host",
				s.Name, anyIPv4, text)
		}
	}
}

func portRange(first, count int) string {
	if count == 1 {
		return strconv.Itoa(first)
	}
	return fmt.Sprintf("%d-%d", first, first+count-1)
}
