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

// checkBridgeDefaults refuses to turn a network into an overlay if a host's default-network-opts restrict it, because
// the overlay would ignore them. If the network is an overlay already, it only warns.
func (p *planner) checkBridgeDefaults(h *Facts, key string) {
	declared := p.project.Networks[key]
	existing, exists := h.findNetwork(declared.Name)
	hostUsesNetwork := slices.Contains(p.hostsOnNetwork(key), h.Name)
	if h.BridgeDefaults == nil && !exists && hostUsesNetwork {
		p.warn("%s: cannot read Docker's default-network-opts; "+
			"if they restrict bridge networks, the overlay ignores that", h.Name)
	}

	// An existing bridge keeps the defaults from the time of its creation.
	options := map[string]string{}
	maps.Copy(options, h.BridgeDefaults)
	if existing.Driver == driverBridge {
		maps.Copy(options, existing.Options)
	}

	for _, option := range sortedKeys(options) {
		if _, inFile := declared.DriverOpts[option]; inFile { // the file's value overrides the default
			continue
		}

		// A default address for ports is checked for each port. An internal network publishes none.
		value := options[option]
		if option == optHostBinding && isRestrictiveOption(option, value) && !declared.Internal {
			p.checkDefaultBinding(h, key, value)
		}

		// Any other restriction concerns the whole network, on the hosts that will use it or have it as a bridge now.
		unrestricted := unrestrictedValue(declared, option, value)
		affectsHost := hostUsesNetwork || existing.Driver == driverBridge
		if unrestricted == "" || !affectsHost {
			continue
		}

		isConverted := existing.Driver == driverPlugin
		p.warnOrRefuse(isConverted, "network %q: Docker on %s has the default %s=%s, which an overlay cannot obey; "+
			"to do without it, set that option to %q in the network's driver_opts; "+
			"to keep a bridge on each host, add to %s: network %[1]s: local",
			key, h.Name, option, value, unrestricted, FileName)
	}
}

// warnOrRefuse reports a fault. It only warns if the deployed project has that fault already, and refuses otherwise.
func (p *planner) warnOrRefuse(isAlreadyDeployed bool, format string, args ...any) {
	if isAlreadyDeployed {
		p.warn(format, args...)
	} else {
		p.refuse(format, args...)
	}
}

// unrestrictedValue returns the value with which a bridge option does not restrict a network's traffic. It returns ""
// if the given value restricts nothing.
func unrestrictedValue(n types.NetworkConfig, option, value string) string {
	name := strings.TrimPrefix(option, bridgePrefix)
	isGatewayMode := (name == "gateway_mode_ipv4" && hasIPv4(n)) || (name == "gateway_mode_ipv6" && hasIPv6(n))
	isEnabled, _ := strconv.ParseBool(value)

	switch {
	case name == "enable_icc" && !isEnabled:
		return "true"
	case n.Internal: // the others concern traffic with the outside
		return ""
	case name == "enable_ip_masquerade" && !isEnabled:
		return "true"
	case name == "inhibit_ipv4" && isEnabled:
		return "false"
	case isGatewayMode && value == "routed":
		return "nat"
	}
	return ""
}

// checkDefaultBinding refuses the ports on a network that name no host address. The host's Docker binds them to the
// given default address, but an overlay would open them on all addresses. If they are open already, it only warns.
func (p *planner) checkDefaultBinding(h *Facts, key, address string) {
	for _, name := range p.Services {
		s := p.services[name]
		_, balancerPublishes := p.balancerOf(s)
		publishesOnAllHosts := balancerPublishes && p.publishesEverywhere(name)
		affectsHost := publishesOnAllHosts || p.IsPlacedOn(h.Name, name) || p.hasContainerOn(h, name)
		if !isOnNetwork(s, key) || !affectsHost {
			continue
		}

		withoutAddress := filter(s.Ports, func(port types.ServicePortConfig) bool { return port.HostIP == "" })
		newlyExposed := filter(withoutAddress, func(port types.ServicePortConfig) bool {
			return !p.isOpenAlready(name, hostPortOf(port))
		})
		if len(withoutAddress) == 0 {
			continue
		}

		// The message's example is a port that causes the refusal, if there is one.
		areAllOpen := len(newlyExposed) == 0
		first := withoutAddress[0]
		if !areAllOpen {
			first = newlyExposed[0]
		}

		hostSide := net.JoinHostPort(address, first.Published)
		example := fmt.Sprintf("%s:%d/%s", hostSide, first.Target, hostPortOf(first).protocol)
		p.warnOrRefuse(areAllOpen, "service %q: Docker on %s binds ports to %s by default, "+
			"but on an overlay they are open "+
			"on all addresses; give each of its ports an address, as in %q, or 0.0.0.0 to open it",
			name, h.Name, address, example)
	}
}

// isOpenAlready reports whether an earlier deployment on an overlay has published a service's port on all addresses. It
// assumes so if Docker's list of a container's ports cannot tell.
func (p *planner) isOpenAlready(service string, port hostPort) bool {
	if len(p.bridges) > 0 { // the project is not on an overlay yet
		return false
	}

	// Nothing binds the broadcast address, so it overlaps only a port that is bound to all addresses.
	port.address = "255.255.255.255"
	for _, h := range p.Hosts {
		for _, container := range p.containersOf(h, service) {
			dockerChoosesPort := port.port == 0
			cannotTell := dockerChoosesPort || container.State != "running" || h.publishesByPlugin(container)
			if cannotTell || port.isHeldBy(container) {
				return true
			}
		}
	}
	return false
}
