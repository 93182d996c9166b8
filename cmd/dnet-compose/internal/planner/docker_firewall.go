package planner

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// If dockerd has iptables off, docker-proxy serves the published ports, and the host's input rules decide who connects. dnet
// publishes ports with DNAT, which those rules do not see. This file keeps a deployment from opening such a port unasked.

// takenPort is a port that dnet publishes on a host in Docker's place, in one IP family.
type takenPort struct {
	project.HostPort
	ipv6 bool
	// network is the key of the network on which dnet publishes all of a container's ports. It is empty if the port
	// belongs to the dnet service.
	network string
	// isNew is false if dnet already publishes the port there.
	isNew bool
}

func (t takenPort) String() string {
	if t.Port == 0 {
		return "a " + t.Protocol + " port that it chooses"
	}
	return fmt.Sprintf("port %d/%s", t.Port, t.Protocol)
}

// checkDockerPortSettings refuses the ports of some services that dnet would open wider than the hosts' dockerd does.
func (p *planner) checkDockerPortSettings(services []string) {
	for _, name := range services {
		s := p.project.Services[name]
		if p.ScaleOf(s) == 0 || p.project.HasServiceOption(name, project.OptBypassFirewall) {
			continue
		}

		for _, h := range p.Hosts {
			taken := p.findTakenPorts(h, s)
			p.checkFirewallOff(h, name, taken)
			p.checkIPv6Clients(h, s, taken)
			p.checkSettingsAreKnown(h, name, taken)
		}
	}
}

// checkSettingsAreKnown refuses a new port on a host whose dockerd may have its firewall rules or its proxy turned off.
func (p *planner) checkSettingsAreKnown(h *survey.Facts, service string, taken []takenPort) {
	i := slices.IndexFunc(taken, func(t takenPort) bool { return t.isNew })
	if !h.PortSettings.Known && !h.Unlisted && i >= 0 {
		p.Refuse("service %q: cannot read whether Docker on %s has iptables or userland-proxy off, in which case %s would be open to more "+
			"clients than with Docker; let the login read dockerd's command line and configuration file, or, to open the port anyway, "+
			"add to %s: service %[1]s: %[5]s", service, h.Name, taken[i], p.project.FileName(), project.OptBypassFirewall)
	}
}

// checkFirewallOff refuses the ports that a host's input rules would no longer cover. If dnet already publishes them all,
// it only warns.
func (p *planner) checkFirewallOff(h *survey.Facts, service string, taken []takenPort) {
	exposed := lists.Filter(taken, func(t takenPort) bool { return h.PortSettings.FirewallOff(t.ipv6) != "" })
	added := lists.Filter(exposed, func(t takenPort) bool { return t.isNew })
	if len(added) > 0 {
		exposed = added
	}
	if len(exposed) == 0 {
		return
	}

	var ports []string
	advice := "give the ports mode: host"
	for _, t := range exposed {
		lists.AddOnce(&ports, t.String())
		if t.network != "" {
			advice = fmt.Sprintf("use an overlay with two interfaces instead of network %q, on which dnet publishes all ports, and give replicas' ports mode: host", t.network)
		}
	}
	const mostPorts = 5 // a range has an entry for each port
	if len(ports) > mostPorts {
		ports = append(ports[:mostPorts], fmt.Sprint(len(ports)-mostPorts, " more"))
	}

	p.WarnOrRefuse(len(added) == 0, "service %q: Docker on %s has %s off, so that the host's firewall decides about its ports, "+
		"but dnet's DNAT for %s bypasses that firewall; to leave them to Docker, %s; to open them, add to %s: service %[1]s: %[7]s",
		service, h.Name, h.PortSettings.FirewallOff(exposed[0].ipv6), lists.Join(ports), advice, p.project.FileName(), project.OptBypassFirewall)
}

// checkIPv6Clients refuses a port that would get IPv6 clients for the first time. Without docker-proxy, Docker has none for a
// container that lacks IPv6.
func (p *planner) checkIPv6Clients(h *survey.Facts, s types.ServiceConfig, taken []takenPort) {
	i := slices.IndexFunc(taken, func(t takenPort) bool { return t.isNew && t.ipv6 && t.Address == "" })
	if h.PortSettings.NoProxy && i >= 0 && !p.hasIPv6DefaultRoute(h, s) {
		p.Refuse("service %q: Docker on %s has userland-proxy off, so it serves no IPv6 clients, but %s would get them from dnet; "+
			"to keep them out, publish the port at %s; to let them in, add to %s: service %[1]s: %[6]s",
			s.Name, h.Name, taken[i], project.AnyIPv4, p.project.FileName(), project.OptBypassFirewall)
	}
}

// findTakenPorts returns the ports of a service that dnet publishes on a host, and that other machines could reach.
func (p *planner) findTakenPorts(h *survey.Facts, s types.ServiceConfig) (taken []takenPort) {
	_, balancerPublishes := p.overrides.BalancerOf(s)
	isPlacedHere := !h.Unlisted && p.project.IsPlacedOn(h.Name, s.Name)
	network := p.findPublishingNetwork(h, s)

	for _, entry := range s.Ports {
		_, kept := project.SplitPorts([]types.ServicePortConfig{entry})
		port := takenPort{HostPort: project.HostPortOf(entry)}
		if balancerPublishes && len(kept) == 0 {
			if !isPlacedHere && (h.Unlisted || !p.overrides.PublishesEverywhere(s.Name)) {
				continue
			}
		} else if port.network = network; !isPlacedHere || network == "" {
			continue
		}

		address, _ := netip.ParseAddr(port.Address) // zero for a port on all addresses
		for _, ipv6 := range []bool{false, true} {
			if address.IsLoopback() || (address.IsValid() && address.Is6() != ipv6) {
				continue
			}
			port.ipv6 = ipv6
			port.isNew = !p.isPublishedByService(h, s.Name, port) && !p.isPublishedByPlugin(h, s.Name, port)
			taken = append(taken, port)
		}
	}
	return taken
}

// findPublishingNetwork returns the key of a service's network on which dnet publishes the ports of each container, or "".
// Such a network has one_interface, or is a local one with the driver dnet.
func (p *planner) findPublishingNetwork(h *survey.Facts, s types.ServiceConfig) string {
	for _, key := range lists.SortedKeys(s.Networks) {
		declared := p.project.Model.Networks[key]
		n := survey.Network{Driver: declared.Driver, Internal: declared.Internal, Options: declared.DriverOpts}
		if declared.External { // the file does not have its settings
			n, _ = h.FindNetwork(declared.Name)
		}

		isLocalBridge := n.Driver == project.DriverPlugin && n.OverlayName() == "" && cmp.Or(n.Options["driver"], "bridge") == "bridge"
		hasOneInterface := p.overrides.HasOneInterface(key) || n.Options[cnm.OptOneInterface] != ""
		if !n.Internal && (isLocalBridge || hasOneInterface) {
			return key
		}
	}
	return ""
}

// isPublishedByService reports whether an earlier deployment has given a port on a host to a service's dnet service.
func (p *planner) isPublishedByService(h *survey.Facts, service string, port takenPort) bool {
	for _, other := range p.Hosts {
		for _, container := range other.ContainersOf(p.project, service) {
			opensHere := other == h || container.Labels[project.LabelLocal] == ""
			if opensHere && slices.ContainsFunc(strings.Split(container.Labels[project.LabelPublish], ","), port.isCoveredBy) {
				return true
			}
		}
	}
	return false
}

// isCoveredBy reports whether an entry of project.LabelPublish opens the port for all of its clients.
func (t takenPort) isCoveredBy(entry string) bool {
	mapping, err := httpapi.ParsePortMapping(entry)
	if err != nil { // as for the empty text of a container without the label
		return false
	}

	address, _ := netip.ParseAddr(t.Address)
	isOnAllAddresses := !mapping.HostIP.IsValid() || mapping.HostIP.IsUnspecified()
	coversAddress := mapping.HostIP.Is6() == t.ipv6 && (isOnAllAddresses || mapping.HostIP == address)
	coversNumber := int(mapping.HostPort) <= t.Port && t.Port <= int(max(mapping.HostPort, mapping.HostPortEnd))
	return coversAddress && coversNumber && cmp.Or(mapping.Protocol, "tcp") == t.Protocol
}

// isPublishedByPlugin reports whether dnet already publishes a port for one of a service's containers on a host. Docker does
// not list such ports, but dnet holds a socket for each. The sockets cannot tell for a stopped container, or for a port that dnet
// chooses. Such a port counts as published only if the service's settings are unchanged.
func (p *planner) isPublishedByPlugin(h *survey.Facts, service string, port takenPort) bool {
	isHeld := slices.ContainsFunc(h.Sockets, func(socket agent.Socket) bool {
		bound := socket.Address.Addr()
		coversAddress := bound.IsUnspecified() || bound.String() == port.Address
		return coversAddress && socket.Protocol == port.Protocol && int(socket.Address.Port()) == port.Port
	})
	return slices.ContainsFunc(h.ContainersOf(p.project, service), func(container survey.Container) bool {
		isUnseen := port.Port == 0 || !container.Running()
		return h.PublishesByPlugin(container) && (isHeld || (isUnseen && p.overrides.CompareSettings(h, service, container) == survey.Unchanged))
	})
}
