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
	overlayKeys := filter(sortedKeys(s.Networks), func(key string) bool { return p.overlays[key] != "" })
	needsBalancer := p.Replicated(s.Name) || p.startsFirst(s) || p.keptBalancers[s.Name].exists
	if !needsBalancer || len(overlayKeys) == 0 { // only the user's own label counts
		return name, false
	}

	if name == "" {
		name = p.chooseBalancerName(s.Name, overlayKeys)
	}
	isReachableFromOutside := slices.ContainsFunc(overlayKeys, func(key string) bool {
		return !p.project.Networks[key].Internal
	})

	userPublishes := s.Labels[LabelPublish] != ""

	return name, isReachableFromOutside && !userPublishes
}

// chooseBalancerName names the dnet service of a Compose service on some overlay networks. It avoids the plain name on
// an external network, where another project's containers of the same name would become backends too.
func (p *Placement) chooseBalancerName(service string, overlayKeys []string) string {
	isExternal := func(key string) bool { return bool(p.project.Networks[key].External) }
	if !slices.ContainsFunc(overlayKeys, isExternal) {
		return service
	}

	// SERVICE.NETWORK limits the dnet service to one of the project's own networks.
	for _, key := range overlayKeys {
		isOwnAndReachable := !p.project.Networks[key].Internal && !isExternal(key)
		if isOwnAndReachable && !strings.Contains(p.overlays[key], ".") {
			return service + "." + p.overlays[key]
		}
	}

	// No network can limit it, so make the name unique to the project.
	return p.project.Name + "-" + service
}

// Declares reports whether the containers of a Compose service are labelled as backends of the dnet service called
// balancer on an overlay network.
func (p *Placement) Declares(service, balancer, network string) bool {
	s := p.services[service]
	label, _ := p.balancerOf(s)
	isLabelled := label == balancer || label == balancer+"."+network

	return isLabelled &&
		slices.ContainsFunc(sortedKeys(s.Networks), func(key string) bool { return p.overlays[key] == network })
}

// Conflicts returns the warnings about the published ports of the dnet services that the project declares.
func (p *Placement) Conflicts(services []httpapi.BalancedService) (out []string) {
	for _, s := range p.BalancersWithWarnings(services) {
		out = append(out, s.Warnings...)
	}
	return out
}

// BalancersWithWarnings returns the project's dnet services that have a warning about their published ports, as when
// they wait for a port that is taken.
func (p *Placement) BalancersWithWarnings(services []httpapi.BalancedService) []httpapi.BalancedService {
	return filter(services, func(s httpapi.BalancedService) bool {
		declares := func(name string) bool { return p.Declares(name, s.Name, s.Network) }
		return len(s.Warnings) > 0 && slices.ContainsFunc(p.All(), declares)
	})
}

// splitPorts divides a service's ports. published has the ports that a dnet service can publish on every host, in the
// syntax of LabelPublish, with consecutive ports merged into ranges. kept has the ports that Docker must publish for
// each container.
func splitPorts(ports []types.ServicePortConfig) (published []string, kept []types.ServicePortConfig) {
	for len(ports) > 0 {
		first := ports[0]
		hostPortNumber, err := strconv.Atoi(first.Published)
		address := strings.Trim(first.HostIP, "[]")
		dockerChooses := err != nil || hostPortNumber == 0 // no host port, or a range to choose from
		if dockerChooses || first.Mode == "host" || address == "::1" {
			first.Extensions = nil // the port is written to the override, which needs no x- keys
			kept = append(kept, first)
			ports = ports[1:]
			continue
		}

		count := countRange(ports, hostPortNumber)
		ports = ports[count:]

		protocol := cmp.Or(first.Protocol, "tcp")
		text := portRange(hostPortNumber, count) + ":" + portRange(int(first.Target), count) + "/" + protocol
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

// countRange returns how many ports at the start of the list are consecutive. Compose's loader expands a range such as
// 8000-8009 into single ports. firstHostPort is the published port of ports[0].
func countRange(ports []types.ServicePortConfig, firstHostPort int) int {
	first := ports[0]

	count := 1
	for _, next := range ports[1:] {
		isAlike := next.HostIP == first.HostIP && next.Protocol == first.Protocol && next.Mode == first.Mode
		follows := next.Published == strconv.Itoa(firstHostPort+count) && next.Target == first.Target+uint32(count)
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
	if _, balancerPublishes := p.balancerOf(s); !balancerPublishes || !p.hasIPv6DefaultRoute(h, s) {
		return
	}

	published, _ := splitPorts(s.Ports)
	ipv4Only, _ := splitPorts(filter(s.Ports, func(port types.ServicePortConfig) bool {
		return port.HostIP == anyIPv4
	}))
	for _, text := range ipv4Only {
		// If the file lists the port for IPv6 as well, the user wants it open there.
		if !slices.Contains(published, "[::]:"+text) {
			p.refuse("service %q: port %s:%s would be open for IPv6 too; "+
				"publish it at [::] as well, or give it mode: host",
				s.Name, anyIPv4, text)
		}
	}
}

// hasIPv6DefaultRoute reports whether a service's containers on a host reach the outside over IPv6, through
// docker_gwbridge or through the gateway of one of their networks.
func (p *planner) hasIPv6DefaultRoute(h *Facts, s types.ServiceConfig) bool {
	if gateway, _ := h.findNetwork(cnm.GatewayNetwork); gateway.EnableIPv6 {
		return true
	}

	return slices.ContainsFunc(sortedKeys(s.Networks), func(key string) bool {
		declared := p.project.Networks[key]
		existing, _ := h.findNetwork(declared.Name)

		isOverlay := p.overlays[key] != ""
		hasOneInterface := p.hasNetworkOption(key, cnm.OptOneInterface) ||
			declared.DriverOpts[cnm.OptOneInterface] != "" || existing.Options[cnm.OptOneInterface] != ""
		hasOwnGateway := !declared.Internal && (!isOverlay || hasOneInterface)

		return hasOwnGateway && (hasIPv6(declared) || existing.EnableIPv6)
	})
}

func portRange(first, count int) string {
	if count == 1 {
		return strconv.Itoa(first)
	}
	return fmt.Sprintf("%d-%d", first, first+count-1)
}
