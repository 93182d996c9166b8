package placement

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
)

// Docker's setting default-network-opts can restrict all bridge networks of a host, and it does not apply to overlays.
// This file keeps a project from losing those restrictions.

const (
	bridgePrefix   = "com.docker.network.bridge."
	optHostBinding = bridgePrefix + "host_binding_ipv4"
)

// checkBridgeDefaults refuses to drop a restriction that a host's Docker gives to a network. If an earlier deployment
// has dropped it already, that is a warning.
func (p *planner) checkBridgeDefaults(h *Facts, key string) {
	want := p.project.Networks[key]
	has, exists := h.findNetwork(want.Name)
	isMember := slices.Contains(p.hostsOnNetwork(key), h.Name)
	if h.BridgeDefaults == nil && !exists && isMember {
		p.warn("%s: cannot read Docker's default-network-opts; if they restrict bridge networks, the overlay ignores that", h.Name)
	}

	options := map[string]string{}
	maps.Copy(options, h.BridgeDefaults)
	if has.Driver == driverBridge {
		maps.Copy(options, has.Options)
	}

	for _, option := range sortedKeys(options) {
		if _, inFile := want.DriverOpts[option]; inFile {
			continue
		}

		value := options[option]
		if option == optHostBinding && isRestrictiveOption(option, value) && !want.Internal {
			p.checkDefaultBinding(h, key, value)
		}

		open := unrestrictedValue(want, option, value)
		if open == "" || (!isMember && has.Driver != driverBridge) {
			continue
		}
		p.warnOrRefuse(has.Driver == driverPlugin)("network %q: Docker on %s has the default %s=%s, which an overlay cannot obey; "+
			"to do without it, set that option to %q in the network's driver_opts; "+
			"to keep a bridge on each host, add to %s: network %[1]s: local", key, h.Name, option, value, open, FileName)
	}
}

// warnOrRefuse returns warn for a fault that the deployed project has already, and otherwise refuse.
func (p *planner) warnOrRefuse(deployed bool) func(format string, args ...any) {
	if deployed {
		return p.warn
	}
	return p.refuse
}

// unrestrictedValue returns the value that lifts a bridge option's restriction of a network's traffic, or "" if there is none.
func unrestrictedValue(n types.NetworkConfig, option, value string) string {
	name := strings.TrimPrefix(option, bridgePrefix)
	isGatewayMode := (name == "gateway_mode_ipv4" && hasIPv4(n)) || (name == "gateway_mode_ipv6" && hasIPv6(n))
	on, _ := strconv.ParseBool(value)

	switch {
	case name == "enable_icc" && !on:
		return "true"
	case n.Internal: // the others concern traffic with the outside
		return ""
	case name == "enable_ip_masquerade" && !on:
		return "true"
	case name == "inhibit_ipv4" && on:
		return "false"
	case isGatewayMode && value == "routed":
		return "nat"
	}
	return ""
}

// checkDefaultBinding reports the ports without an address, which a host's Docker would bind to the given one.
func (p *planner) checkDefaultBinding(h *Facts, key, address string) {
	for _, name := range p.Services {
		s := p.services[name]
		_, byService := p.balancerOf(s)
		everywhere := byService && p.Replicated(name)
		if !isOnNetwork(s, key) || (!everywhere && !p.Runs(h.Name, name) && !p.hasContainerOn(h, name)) {
			continue
		}

		unbound := filter(s.Ports, func(port types.ServicePortConfig) bool { return port.HostIP == "" })
		closed := filter(unbound, func(port types.ServicePortConfig) bool { return !p.isOpenAlready(name, hostPortOf(port)) })
		if len(unbound) == 0 {
			continue
		}

		first := slices.Concat(closed, unbound)[0]
		example := fmt.Sprintf("%s:%d/%s", net.JoinHostPort(address, first.Published), first.Target, hostPortOf(first).protocol)
		p.warnOrRefuse(len(closed) == 0)("service %q: Docker on %s binds ports to %s by default, but on an overlay they are open "+
			"on all addresses; give each of its ports an address, as in %q, or 0.0.0.0 to open it", name, h.Name, address, example)
	}
}

// isOpenAlready reports whether an earlier deployment has published a service's port on all addresses.
func (p *planner) isOpenAlready(service string, port hostPort) bool {
	if len(p.bridges) > 0 {
		return false
	}

	port.address = "255.255.255.255" // which overlaps only a port on all addresses
	for _, h := range p.Hosts {
		for _, container := range p.containersOf(h, service) {
			unknown := port.port == 0 || container.State != "running" || h.publishesByPlugin(container)
			if unknown || port.isHeldBy(container) {
				return true
			}
		}
	}
	return false
}
