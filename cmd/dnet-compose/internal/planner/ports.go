package planner

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/override"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/httpapi"
)

// This file checks the host ports, and orders the updates when a port moves from one service to another. Docker cannot publish a port
// that a dnet service uses, and a dnet service keeps its ports on all hosts until its last backend is gone.

// findPortHolders returns the containers on a host that block a service. They belong to another of the project's services, whose dnet
// service publishes a port that Docker must publish for this one.
func (p *planner) findPortHolders(h *survey.Facts, service string) (holders []survey.Container) {
	ports := p.overrides.DockerPorts(service)
	for _, container := range h.Containers {
		name := container.Service(p.project.Name)
		blocks := slices.ContainsFunc(ports, func(port project.HostPort) bool {
			_, byService := container.HoldsPort(port)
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
	p.checkDockerPortSettings(p.Services)

	for _, name := range p.Services {
		if problem := p.describeInternalPorts(name); problem != "" {
			p.Warn("%s", problem)
		}
		for _, h := range p.reachableHostsOf(name) {
			p.checkPortsAreFree(h, p.project.Services[name])
			p.checkIPv4Only(h, p.project.Services[name])
		}

		// A backend on any host keeps its dnet service, and so the port, in use.
		for _, h := range p.ListedHosts() {
			for _, holder := range p.findPortHolders(h, name) {
				p.portHolders[name] = append(p.portHolders[name], holder.Service(p.project.Name))
				if holder.IsOrphan(p.project) && !p.RemoveOrphans {
					p.Refuse("service %q needs a port of service %q, which the project no longer has; "+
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
	for _, h := range p.ListedHosts() {
		orphans := lists.Filter(h.Containers, func(container survey.Container) bool {
			return container.IsOrphan(p.project) && p.blocksPort(container.Service(p.project.Name))
		})
		if len(orphans) > 0 {
			p.planRemovalOfOrphans(h, orphans)
		}
	}
}

// describeInternalPorts returns a message if a service declares ports, but all its networks are internal. Docker then silently opens
// none of the ports. It returns "" otherwise.
func (p *planner) describeInternalPorts(service string) string {
	s := p.project.Services[service]
	if len(s.Ports) == 0 || len(s.Networks) == 0 {
		return ""
	}

	for key := range s.Networks {
		if !p.isInternal(service, key) {
			return ""
		}
	}
	return fmt.Sprintf("service %q has ports, but they are not published, because its networks are all internal (%s); "+
		"add a network that is not, or remove the ports", service, lists.Join(lists.SortedKeys(s.Networks)))
}

// isInternal reports whether the network with a key is internal. For an external network, it looks at the service's first host.
func (p *planner) isInternal(service, key string) bool {
	declared := p.project.Model.Networks[key]
	hosts := p.HostsOf(p.project, service)
	if !bool(declared.External) || len(hosts) == 0 {
		return declared.Internal
	}

	existing, _ := hosts[0].FindNetwork(declared.Name)
	return existing.Internal
}

// checkEntryHosts refuses to close the project's ports on a host that compose.hosts does not list, unless the user says so. A
// load balancer or a DNS record may point at that host.
func (p *planner) checkEntryHosts() {
	if p.ClosePorts || !p.Cluster.IsWritable() {
		return
	}

	var names, lines, services []string
	for _, want := range p.overrides.ListReservations(p.Services) {
		for _, member := range p.Cluster.Hosts {
			if !p.isInEffect(want) && p.closesPortsOn(member, want) {
				lists.AddOnce(&names, member.Name)
				lists.AddOnce(&lines, cmp.Or(member.Login, member.Name))
				lists.AddOnce(&services, want.Service)
			}
		}
	}

	if len(names) > 0 {
		p.Refuse("the ports of %s are open on %s, which %s does not list, and to which clients may connect\n"+
			"to close them there, run: %s\nto keep them open, add to %[3]s:\n%[5]s",
			lists.Join(services), lists.Join(names), p.project.FileName(), p.UpCommandWith("--close-ports"), strings.Join(lines, "\n"))
	}
}

// closesPortsOn reports whether a host now publishes the ports of a dnet service, and would not under a new reservation.
func (p *planner) closesPortsOn(member httpapi.Host, want override.Reservation) bool {
	s := lists.Find(p.Cluster.Balanced, want.IsFor)
	if len(s.IngressPorts) == 0 || len(want.Hosts) == 0 || slices.Contains(want.Hosts, member.ID) {
		return false
	}
	if member.Status == httpapi.HostDown || p.isReinstalled(member) {
		return false
	}

	if have := p.overrides.FindReservation(s); have != nil && len(have.Hosts) > 0 {
		return slices.Contains(have.Hosts, member.ID) && slices.Contains(s.IngressHosts, member.Name)
	}

	return len(s.IngressHosts) == 0 // a host list that the user has set stays in effect
}
