package netplan

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/netconfig"
)

// This file keeps a project from losing the options of Docker's bridge, which come from the Compose file or from dockerd's
// default-network-opts. Package override chooses which of them are applied to an overlay.

const optICC = project.BridgePrefix + "enable_icc"

// checkGatewayOptions compares an overlay's gateway options with the Compose file's. It plans a change of the trusted
// interfaces, and refuses any other difference.
func (p *Planner) checkGatewayOptions(key string) {
	declared, choice := p.project.Model.Networks[key], p.overrides.Interfaces[key]
	if declared.Internal || (choice.Exists && p.Kind == plan.Restore) { // a rollback leaves the networks as they are
		return
	}

	has, wants := p.overrides.Gateways[key], netconfig.GatewayOptions(declared.DriverOpts)
	if trusted := has[cnm.OptTrustedInterfaces]; trusted != "" && !choice.Exists {
		p.Note("network %q trusts %s, which reaches all ports of its containers, also the unpublished ones", key, trusted)
	}

	canUpdate := choice.Exists && choice.One && !p.AsksPreviousRelease()
	for _, option := range slices.Concat(lists.SortedKeys(wants), lists.SortedKeys(has)) {
		mayBeDefault := slices.ContainsFunc(p.Hosts, func(h *survey.Facts) bool { return h.DefaultsOf(declared.Name)[option] != "" })
		_, inFile := declared.DriverOpts[option]

		// An existing network may stay as it is if that is no more open than the file asks for.
		isOpen := has[option] != "" && !project.IsRestrictiveOption(option, has[option])
		mayStay := choice.Exists && !isOpen && !project.IsRestrictiveOption(option, wants[option])

		switch {
		case has[option] == wants[option], !inFile && mayBeDefault:
		case option == cnm.OptTrustedInterfaces && canUpdate:
			if p.Kind == plan.Deploy {
				lists.AddOnce(&p.updates, plan.TrustInterfaces{Network: declared.Name, Names: wants[option]})
			}
		default:
			p.WarnOrRefuse(mayStay, "network %q cannot get %s=%q, because %s", key, option, declared.DriverOpts[option], p.explainFixedOption(key))
		}
	}
}

// explainFixedOption says why an overlay cannot get another value of a gateway option, and what to do.
func (p *Planner) explainFixedOption(key string) string {
	switch {
	case !p.overrides.HasOneInterface(key):
		return fmt.Sprintf("it has two interfaces; remove that option; or add to %s: network %s: %s; "+
			"or, to keep a bridge on each host: network %[2]s: local", p.project.FileName(), key, cnm.OptOneInterface)
	case p.FindPreviousRelease() != "":
		return p.FindPreviousRelease() + " runs an earlier version of dnet; upgrade that host first"
	}
	return "it exists with another value, which cannot change while it is in use; first run: " + p.Command("down")
}

// checkBridgeDefaults refuses to turn a network into an overlay if the overlay would drop a restriction from a host's
// default-network-opts. If the network is an overlay already, it only warns.
func (p *Planner) checkBridgeDefaults(h *survey.Facts, key string) {
	declared := p.project.Model.Networks[key]
	existing, exists := h.FindNetwork(declared.Name)
	hostUsesNetwork := slices.Contains(p.project.HostsOnNetwork(key), h.Name)
	if h.BridgeDefaults == nil && !exists && hostUsesNetwork && declared.DriverOpts[optICC] == "" {
		p.WarnOrRefuse(p.isConverted(key), "%s: cannot read Docker's default-network-opts, whose restrictions an overlay would ignore; "+
			"give the login sudo there; or, if there are none, set %s to \"true\" in the driver_opts of network %q", h.Name, optICC, key)
	}

	options := h.DefaultsOf(declared.Name)
	for _, option := range lists.SortedKeys(options) {
		value := options[option]
		effective := netconfig.GatewayOptions(options)[option]
		isTaken := effective != "" && p.overrides.Gateways[key][option] == effective
		if _, inFile := declared.DriverOpts[option]; inFile || isTaken { // the file's value overrides the default
			continue
		}

		// A default address for ports is checked for each port. An internal network publishes none.
		switch {
		case effective == "" || declared.Internal:
		case option == cnm.OptHostBinding:
			p.checkDefaultBinding(h, key, value)
		case hostUsesNetwork && !project.IsRestrictiveOption(option, value):
			p.Note("network %q does not take the default %s=%s of Docker on %s; set it in the network's driver_opts", key, option, value, h.Name)
		}

		// Any other restriction applies to the whole network. It matters on a host that will use the network, or where it is a bridge now.
		unrestricted := unrestrictedValue(declared, option, value)
		affectsHost := hostUsesNetwork || existing.Driver == project.DriverBridge
		if unrestricted == "" || !affectsHost {
			continue
		}

		isConverted := existing.Driver == project.DriverPlugin
		p.WarnOrRefuse(isConverted, "network %q: Docker on %s has the default %s=%s, which this overlay cannot take; "+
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

// checkDefaultBinding refuses the ports on a network that specify no host address. The host's Docker binds them to the given default
// address, but this overlay would open them on all addresses. If they are open already, it only warns.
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
			"but this overlay cannot take that default; "+
			"give each of its ports an address, as in %q, or 0.0.0.0 to open it",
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
