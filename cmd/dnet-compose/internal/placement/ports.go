package placement

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/httpapi"
)

// This file handles host ports that move from one service to another. Docker cannot publish a port that a dnet service
// holds, and a dnet service holds its ports on all hosts until its last backend is gone.

// hostPort is a fixed port of a host. An empty address stands for all.
type hostPort struct {
	address, protocol string
	port              int
}

// hostPortOf returns the host's side of an entry of "ports". Its number is zero if Docker chooses it.
func hostPortOf(port types.ServicePortConfig) hostPort {
	number, _ := strconv.Atoi(port.Published)
	return hostPort{address: strings.Trim(port.HostIP, "[]"), protocol: cmp.Or(port.Protocol, "tcp"), port: number}
}

func (p hostPort) overlaps(other hostPort) bool {
	isAny := func(address string) bool {
		parsed, err := netip.ParseAddr(address)
		return err != nil || parsed.IsUnspecified()
	}
	sameAddress := isAny(p.address) || isAny(other.address) || p.address == other.address
	return p.port == other.port && p.protocol == other.protocol && sameAddress
}

// fixedPorts returns the fixed host ports that a service lists under "ports" in the Compose file.
func (p *Placement) fixedPorts(service string) []hostPort {
	return selectFixedPorts(p.services[service].Ports)
}

// selectFixedPorts returns the host ports that are given as a number, and not left for Docker to choose.
func selectFixedPorts(ports []types.ServicePortConfig) (fixed []hostPort) {
	for _, port := range ports {
		if hostPortOf(port).port > 0 {
			fixed = append(fixed, hostPortOf(port))
		}
	}
	return fixed
}

// dockerPorts returns the fixed ports of a service that Docker publishes, without the ports of its dnet service.
func (p *Placement) dockerPorts(service string) []hostPort {
	ports := p.services[service].Ports
	if _, publishes := p.balancerOf(p.services[service]); publishes {
		_, ports = splitPorts(ports)
	}

	return selectFixedPorts(ports)
}

// holdsPort reports whether a running container occupies a host port: byDocker if Docker publishes it, and byService if
// the container's dnet service does.
func (c Container) holdsPort(port hostPort) (byDocker, byService bool) {
	if !c.Running() {
		return false, false
	}

	byDocker = slices.ContainsFunc(c.Ports, func(p Port) bool {
		return port.overlaps(hostPort{address: p.IP, protocol: p.Type, port: p.PublicPort})
	})

	for text := range strings.SplitSeq(c.Labels[LabelPublish], ",") {
		mapping, err := httpapi.ParsePortMapping(text)
		if err != nil { // as for the empty text of a container without the label
			continue
		}

		// A mapping may give its range of ports on the host's side, or only on the container's.
		first := int(mapping.HostPort)
		extraPorts := max(int(mapping.ContainerPortEnd)-int(mapping.ContainerPort), 0)
		last := max(int(mapping.HostPortEnd), first+extraPorts)
		if port.port < first || port.port > last {
			continue
		}

		held := hostPort{address: mapping.HostIP.String(), protocol: cmp.Or(mapping.Protocol, "tcp"), port: port.port}
		byService = byService || port.overlaps(held)
	}
	return byDocker, byService
}

// findPortHolders returns the containers of the project's other services on a host that block the given service: their
// dnet service publishes a port that Docker is to publish for it.
func (p *planner) findPortHolders(h *Facts, service string) (holders []Container) {
	ports := p.dockerPorts(service)
	for _, container := range h.Containers {
		name := container.Service(p.project.Name)
		blocks := slices.ContainsFunc(ports, func(port hostPort) bool {
			_, byService := container.holdsPort(port)
			return byService
		})
		if name != "" && name != service && blocks {
			holders = append(holders, container)
		}
	}
	return holders
}

// blocksPort reports whether another service waits for a port of this one.
func (p *planner) blocksPort(service string) bool {
	for _, holders := range p.portHolders {
		if slices.Contains(holders, service) {
			return true
		}
	}
	return false
}

// checkPorts refuses a port that Docker or dnet would refuse only after the old container has stopped. It also fills
// p.portHolders, so that a service which gives up a port is updated before the one that takes it.
func (p *planner) checkPorts() {
	for _, name := range p.Services {
		for _, h := range p.reachableHostsOf(name) {
			p.checkPortsAreFree(h, p.services[name])
			p.checkIPv4Only(h, p.services[name])
		}

		// A backend on any host keeps its dnet service, and so the port, in use.
		for _, h := range p.listedHosts() {
			for _, holder := range p.findPortHolders(h, name) {
				p.portHolders[name] = append(p.portHolders[name], holder.Service(p.project.Name))
				if p.isOrphan(holder) && !p.RemoveOrphans {
					p.refuse("service %q needs a port of service %q, which the project no longer has; "+
						"add --remove-orphans",
						name, holder.Service(p.project.Name))
				}
			}
		}
	}
}

// planOrphansWithPorts removes early the orphans whose ports Docker needs. Compose would remove them only in each
// host's step.
func (p *planner) planOrphansWithPorts() {
	for _, h := range p.listedHosts() {
		orphans := filter(h.Containers, func(container Container) bool {
			return p.isOrphan(container) && p.blocksPort(container.Service(p.project.Name))
		})
		if len(orphans) > 0 {
			p.planRemovalOfOrphans(h, orphans)
		}
	}
}
