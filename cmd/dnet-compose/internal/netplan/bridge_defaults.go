package netplan

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// Docker's setting default-network-opts can restrict all bridge networks of a host, and it does not apply to overlays.
// This file keeps a project from losing those restrictions.

const optHostBinding, optICC = project.BridgePrefix + "host_binding_ipv4", project.BridgePrefix + "enable_icc"

// checkBridgeDefaults refuses to turn a network into an overlay if a host's default-network-opts restrict it, because
// the overlay would ignore them. If the network is an overlay already, it only warns.
func (p *Planner) checkBridgeDefaults(h *survey.Facts, key string) {
	declared := p.project.Model.Networks[key]
	existing, exists := h.FindNetwork(declared.Name)
	hostUsesNetwork := slices.Contains(p.project.HostsOnNetwork(key), h.Name)
	if h.BridgeDefaults == nil && !exists && hostUsesNetwork && declared.DriverOpts[optICC] == "" {
		p.WarnOrRefuse(p.isConverted(key), "%s: cannot read Docker's default-network-opts, whose restrictions an overlay would ignore; "+
			"give the login sudo there; or, if there are none, set %s to \"true\" in the driver_opts of network %q", h.Name, optICC, key)
	}

	// An existing bridge keeps the defaults from the time of its creation.
	options := map[string]string{}
	maps.Copy(options, h.BridgeDefaults)
	if existing.Driver == project.DriverBridge {
		maps.Copy(options, existing.Options)
	}

	for _, option := range lists.SortedKeys(options) {
		if _, inFile := declared.DriverOpts[option]; inFile { // the file's value overrides the default
			continue
		}

		// A default address for ports is checked for each port. An internal network publishes none.
		value := options[option]
		if option == optHostBinding && project.IsRestrictiveOption(option, value) && !declared.Internal {
			p.checkDefaultBinding(h, key, value)
		}

		// Any other restriction concerns the whole network, on the hosts that will use it or have it as a bridge now.
		unrestricted := unrestrictedValue(declared, option, value)
		affectsHost := hostUsesNetwork || existing.Driver == project.DriverBridge
		if unrestricted == "" || !affectsHost {
			continue
		}

		isConverted := existing.Driver == project.DriverPlugin
		p.WarnOrRefuse(isConverted, "network %q: Docker on %s has the default %s=%s, which an overlay cannot obey; "+
			"to do without it, set that option to %q in the network's driver_opts; "+
			"to keep a bridge on each host, add to %s: network %[1]s: local",
			key, h.Name, option, value, unrestricted, p.project.FileName())
	}
}

// unrestrictedValue returns the value with which a bridge option does not restrict a network's traffic. It returns ""
// if the given value restricts nothing.
func unrestrictedValue(n types.NetworkConfig, option, value string) string {
	name := strings.TrimPrefix(option, project.BridgePrefix)
	isGatewayMode := (name == "gateway_mode_ipv4" && project.HasIPv4(n)) || (name == "gateway_mode_ipv6" && project.HasIPv6(n))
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
func (p *Planner) checkDefaultBinding(h *survey.Facts, key, address string) {
	for _, name := range p.Services {
		s := p.project.Services[name]
		_, balancerPublishes := p.overrides.BalancerOf(s)
		publishesOnAllHosts := balancerPublishes && !h.Unlisted && p.overrides.PublishesEverywhere(name)
		affectsHost := publishesOnAllHosts || p.project.IsPlacedOn(h.Name, name) || h.HasContainerOn(p.project, name)
		if !project.IsOnNetwork(s, key) || !affectsHost {
			continue
		}

		withoutAddress := lists.Filter(s.Ports, func(port types.ServicePortConfig) bool { return port.HostIP == "" })
		newlyExposed := lists.Filter(withoutAddress, func(port types.ServicePortConfig) bool {
			return !p.isOpenAlready(name, project.HostPortOf(port))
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
		example := fmt.Sprintf("%s:%d/%s", hostSide, first.Target, project.HostPortOf(first).Protocol)
		p.WarnOrRefuse(areAllOpen, "service %q: Docker on %s binds ports to %s by default, "+
			"but on an overlay they are open "+
			"on all addresses; give each of its ports an address, as in %q, or 0.0.0.0 to open it",
			name, h.Name, address, example)
	}
}

// isOpenAlready reports whether an earlier deployment on an overlay has published a service's port on all addresses. It
// assumes so if Docker's list of a container's ports cannot tell.
func (p *Planner) isOpenAlready(service string, port project.HostPort) bool {
	if len(p.Bridges) > 0 { // the project is not on an overlay yet
		return false
	}

	// Nothing binds the broadcast address, so it overlaps only a port that is bound to all addresses.
	port.Address = "255.255.255.255"
	for _, h := range p.Hosts {
		for _, container := range h.ContainersOf(p.project, service) {
			dockerChoosesPort := port.Port == 0
			cannotTell := dockerChoosesPort || container.State != "running" || h.PublishesByPlugin(container)
			if cannotTell || container.HasPort(port) {
				return true
			}
		}
	}
	return false
}
