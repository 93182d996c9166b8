package planner

import (
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// This file handles a service whose number of hosts changes. A service that has a VIP keeps it until "down", because
// clients such as nginx resolve a name only once. Its containers' labels are the memory of that.

// hostsRunning returns the listed hosts on which a service has a running container.
func (p *planner) hostsRunning(service string) []*survey.Facts {
	return lists.Filter(p.ListedHosts(), func(h *survey.Facts) bool {
		return slices.ContainsFunc(h.ContainersOf(p.project, service), survey.Container.Running)
	})
}

// hasReplicas reports whether a service has backends on several hosts, whatever compose.hosts says now.
func (p *planner) hasReplicas(service string) bool {
	hosts := lists.Filter(p.ListedHosts(), func(h *survey.Facts) bool {
		return slices.ContainsFunc(h.ContainersOf(p.project, service), survey.Container.IsBackend)
	})

	return len(hosts) > 1
}

// findLastHosts returns, for each service with several hosts that only one of them serves so far, that host. Its step
// comes last, so that another replica serves meanwhile. That also holds after a failed attempt to start one.
func (p *planner) findLastHosts(services []string) map[string]string {
	last := map[string]string{}
	if len(p.networks.Bridges) > 0 { // the project stops before the first step
		return last
	}

	signsOfOnlyHost := []func(survey.Container) bool{
		func(c survey.Container) bool { return !c.IsBackend() && c.Running() },
		survey.Container.LooksWell,
	}
	for _, service := range lists.Filter(services, p.project.Replicated) {
		for _, hasSign := range signsOfOnlyHost {
			hosts := lists.Filter(p.ListedHosts(), func(h *survey.Facts) bool { return slices.ContainsFunc(h.ContainersOf(p.project, service), hasSign) })
			if len(hosts) == 1 {
				last[service] = hosts[0].Name
				break
			}
		}
	}

	return last
}

// checkResizes says what clients notice of the services whose hosts change.
func (p *planner) checkResizes() {
	if len(p.networks.Bridges) > 0 || p.NoRecreate {
		return
	}

	for _, name := range p.Services {
		if !p.project.Replicated(name) && p.overrides.KeepsBalancer(name) {
			p.checkKeptPorts(p.project.Services[name])
		}
	}
}

// checkKeptPorts checks the ports of a service on one host that keeps its dnet service.
func (p *planner) checkKeptPorts(s types.ServiceConfig) {
	published, _ := project.SplitPorts(s.Ports)
	if _, publishes := p.overrides.BalancerOf(s); !publishes || len(published) == 0 {
		return
	}

	if len(published) > project.MaxPorts {
		startAfresh := p.Command("down", s.Name) + " && " + p.Command("up", s.Name)
		p.Refuse("service %q keeps its VIP, which publishes at most %d ports or ranges, counting IPv4 and IPv6 separately; "+
			"to have Docker publish them, run: %s", s.Name, project.MaxPorts, startAfresh)
	}
}

// noteMoveOutage notes that a service has no container while it moves, because it stops before it starts on its new host.
func (p *planner) noteMoveOutage(service string) {
	running := p.hostsRunning(service)
	target := p.reachableHostsOf(service)

	if len(running) == 1 && len(target) == 1 && running[0] != target[0] && !p.project.IsJob(service) {
		p.Note("service %q has no container while it moves from %s to %s; its clients wait", service, running[0].Name, target[0].Name)
	}
}
