package placement

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// This file compares the project's networks with those that each host's Docker has.

// checkNetworks compares each of the project's networks with the one in a host's Docker. It refuses changes that cannot
// be made in place, and adds the bridges that must be replaced to p.bridges. services are those that start on the host.
func (p *planner) checkNetworks(h *Facts, services []string) {
	for _, key := range sortedKeys(p.project.Networks) {
		declared := p.project.Networks[key]
		existing, exists := h.findNetwork(declared.Name)
		switch {
		case bool(declared.External):
			p.checkExternalNetwork(h, key, services)
		case !p.convertsToOverlay(key):
			if p.hasNetworkOption(key, optLocal) && existing.Driver == driverPlugin {
				// An overlay that is to be a bridge again.
				p.refuseNetworkChange(h, existing)
			}
		case !exists: // it is created as an overlay
			p.warnOfIgnoredOptions(key)
		case existing.Driver == driverBridge:
			p.warnOfIgnoredOptions(key)
			p.markBridgeForReplacement(h, existing)
		case !p.matchesOverride(key, existing): // it is no bridge, and Compose cannot use it as it is
			p.refuseNetworkChange(h, existing)
		}
	}
}

// refuseNetworkChange keeps Compose from replacing a network. It would reconnect the containers without their aliases.
func (p *planner) refuseNetworkChange(h *Facts, n Network) {
	p.refuse("%s: network %s exists with other settings, which cannot change while it is in use; first run: %s",
		h.Name, n.Name, p.Command("down"))
}

// withoutPrefixed returns labels or options without those that have a prefix.
func withoutPrefixed(prefix string, m map[string]string) map[string]string {
	m = maps.Clone(m)
	maps.DeleteFunc(m, func(name, _ string) bool { return strings.HasPrefix(name, prefix) })
	return m
}

// matchesOverride reports whether an existing Docker network has the settings that the override gives to a network of
// the project, so that Compose would not recreate it.
func (p *Placement) matchesOverride(key string, existing Network) bool {
	declared := p.project.Networks[key]
	if existing.Labels[LabelProject] != p.project.Name { // Compose uses such a network as it is
		return existing.overlayName() == declared.Name
	}

	sameFlags := existing.Internal == declared.Internal && existing.EnableIPv6 == hasIPv6(declared)
	// Docker and Compose add options and labels of their own.
	sameOptions := maps.Equal(withoutPrefixed("com.docker.network.", existing.Options), p.pluginOptions(key))
	sameLabels := maps.Equal(withoutPrefixed("com.docker.compose.", existing.Labels), declared.Labels)

	return existing.Driver == driverPlugin && sameFlags && sameOptions && sameLabels
}

// warnOfIgnoredOptions names the settings that a bridge network loses when it becomes an overlay.
func (p *planner) warnOfIgnoredOptions(key string) {
	n := p.project.Networks[key]
	ignored := slices.Concat(sortedKeys(n.DriverOpts), sortedKeys(n.Ipam.Options))
	if cmp.Or(n.Ipam.Driver, "default") != "default" {
		ignored = append(ignored, "IPAM driver "+n.Ipam.Driver)
	}
	for _, pool := range n.Ipam.Config {
		// An overlay has a gateway only with one_interface.
		if pool.Gateway != "" && !p.hasNetworkOption(key, cnm.OptOneInterface) {
			ignored = append(ignored, "gateway "+pool.Gateway)
		}
	}

	if len(ignored) > 0 {
		p.warn("network %q becomes an overlay, without: %s", key, joinWithCommas(ignored))
	}
}

// markBridgeForReplacement adds a bridge network to p.bridges. It refuses the command if a running container outside
// the project's services would keep Docker from removing that network.
func (p *planner) markBridgeForReplacement(h *Facts, n Network) {
	p.bridges[h.Name] = append(p.bridges[h.Name], n)
	for _, container := range h.Containers {
		_, attached := container.NetworkSettings.Networks[n.Name]
		_, isProjectService := p.services[container.Service(p.project.Name)]
		if attached && !isProjectService && container.Running() {
			p.refuse("%s: network %s has to be replaced, and container %s uses it too; stop that first",
				h.Name, n.Name, container.Name())
		}
	}
}

// checkExternalNetwork checks an external network, if one of the services on a host uses it. The host must have the
// network. It must not be a bridge where it has to connect hosts, unless compose.hosts marks it as local.
func (p *planner) checkExternalNetwork(h *Facts, key string, services []string) {
	if !slices.ContainsFunc(services, func(name string) bool { return isOnNetwork(p.services[name], key) }) {
		return
	}

	name := p.project.Networks[key].Name
	spansHosts := !p.hasNetworkOption(key, optLocal)

	// The refusals below advise this command.
	create := shellcmd.New("docker network create", name)
	if spansHosts {
		create = create.Flag("-d", driverPlugin).Flag("--ipam-driver", "null").
			Flag("-o", "driver=overlay", "network="+cmp.Or(p.overlays[key], name))
	}

	// Check every host: a service joins an external network to reach other projects' containers, which may run
	// anywhere.
	for _, other := range p.Hosts {
		if spansHosts && other != h && p.usesBridge(other, name) {
			p.refuse("on %s, the external network %s is a bridge, so services on %s cannot reach its containers; "+
				"replace it on each host by: %s\nif each host is to have a bridge of its own, "+
				"add to %s: network %s: local",
				other.Name, name, h.Name, create, FileName, key)
			return
		}
	}

	switch existing, exists := h.findNetwork(name); {
	case !exists:
		p.refuse("%s lacks the external network %s; run there: %s", h.Name, name, create)
	case existing.Driver == driverBridge && len(p.hostsOnNetwork(key)) > 1 && spansHosts:
		p.refuse("%s: the external network %s is a bridge, which reaches no other host; remove it there, and run: %s",
			h.Name, name, create)
	}
}

// usesBridge reports whether a host's network is a bridge with a running container that stays on that host.
func (p *planner) usesBridge(h *Facts, name string) bool {
	if n, _ := h.findNetwork(name); n.Driver != driverBridge {
		return false
	}

	leaving := p.findLeavingServices(h, p.All())
	return slices.ContainsFunc(h.Containers, func(container Container) bool {
		_, attached := container.NetworkSettings.Networks[name]
		return attached && container.Running() && !slices.Contains(leaving, container.Service(p.project.Name))
	})
}

// checkConversion finds what a project would lose if one of its bridge networks became the given overlay.
func (p *planner) checkConversion(key string, create httpapi.NetworkCreate) {
	if !p.convertsToOverlay(key) {
		return
	}

	for _, h := range p.Hosts {
		p.checkBridgeDefaults(h, key)
	}
	p.warnOfIPv6(key)
	p.warnOfSubnets(key, create)
}
