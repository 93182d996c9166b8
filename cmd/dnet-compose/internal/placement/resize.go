package placement

import (
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
)

// This file handles a service whose number of hosts changes. A service that has a VIP keeps it until "down", because
// clients such as nginx resolve a name only once. Its containers' labels are the memory of that.

// keptBalancer is a dnet service that an earlier deployment has given a Compose service.
type keptBalancer struct {
	// exists is false for a service without one.
	exists bool
	// publishesEverywhere is true if it has ports that are open on every host.
	publishesEverywhere bool
}

// LearnBalancers notes which services already have a dnet service. Overrides depend on that.
func (p *Placement) LearnBalancers(s Survey) {
	p.keptBalancers = map[string]keptBalancer{}

	for _, h := range s.listedHosts() {
		for _, c := range h.Containers {
			service, isInFile := p.services[c.Service(p.project.Name)]
			if !isInFile || !p.hasGeneratedBalancer(service, c) {
				continue
			}

			kept := p.keptBalancers[service.Name]
			kept.exists = true
			if c.Labels[LabelPublish] != "" && c.Labels[labelLocal] == "" {
				kept.publishesEverywhere = true
			}
			p.keptBalancers[service.Name] = kept
		}
	}
}

// hasGeneratedBalancer reports whether a container has labels of a dnet service from an override, and not only from the
// user's present or earlier Compose file.
func (p *Placement) hasGeneratedBalancer(s types.ServiceConfig, c Container) bool {
	if s.Labels[LabelService] != "" {
		return c.Labels[LabelPublish] != "" && s.Labels[LabelPublish] == ""
	}

	overlayKeys := filter(sortedKeys(s.Networks), func(key string) bool { return p.overlays[key] != "" })
	if c.Labels[LabelService] != p.chooseBalancerName(s.Name, overlayKeys) {
		return false
	}

	// An override would have taken these ports from Docker.
	_, kept := splitPorts(s.Ports)
	return c.Labels[LabelPublish] != "" || !slices.ContainsFunc(p.fixedPorts(s.Name), func(port hostPort) bool {
		byDocker, _ := c.holdsPort(port)
		return byDocker && !slices.Contains(selectFixedPorts(kept), port)
	})
}

// publishesEverywhere reports whether the ports of a service's dnet service, if it has any, are open on every host.
func (p *Placement) publishesEverywhere(service string) bool {
	return p.Replicated(service) || p.keptBalancers[service].publishesEverywhere
}

// hostsRunning returns the listed hosts on which a service has a running container.
func (p *planner) hostsRunning(service string) []*Facts {
	return filter(p.listedHosts(), func(h *Facts) bool {
		return slices.ContainsFunc(p.containersOf(h, service), Container.Running)
	})
}

// hasReplicas reports whether a service has backends on several hosts, whatever compose.hosts says now.
func (p *planner) hasReplicas(service string) bool {
	hosts := filter(p.listedHosts(), func(h *Facts) bool {
		return slices.ContainsFunc(p.containersOf(h, service), Container.isBackend)
	})

	return len(hosts) > 1
}

func (c Container) isBackend() bool {
	return c.Labels[LabelService] != "" || c.Labels[LabelPublish] != ""
}

// findLastHosts returns, for each service with several hosts that only one of them serves so far, that host. Its step
// comes last, so that another replica serves meanwhile. That also holds after a failed attempt to start one.
func (p *planner) findLastHosts(services []string) map[string]string {
	last := map[string]string{}
	if len(p.bridges) > 0 { // the project stops before the first step
		return last
	}

	signsOfOnlyHost := []func(Container) bool{
		func(c Container) bool { return !c.isBackend() && c.Running() },
		Container.LooksWell,
	}
	for _, service := range filter(services, p.Replicated) {
		for _, hasSign := range signsOfOnlyHost {
			hosts := filter(p.listedHosts(), func(h *Facts) bool { return slices.ContainsFunc(p.containersOf(h, service), hasSign) })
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
	if len(p.bridges) > 0 || p.NoRecreate {
		return
	}

	for _, name := range p.Services {
		switch {
		case p.Replicated(name):
			p.warnOfFirstBalancer(p.services[name])
		case p.keptBalancers[name].exists:
			p.checkKeptPorts(p.services[name])
		}
	}
}

// warnOfFirstBalancer warns of the outage that remains when a running container is replaced with a backend.
func (p *planner) warnOfFirstBalancer(s types.ServiceConfig) {
	if balancer, _ := p.balancerOf(s); balancer == "" || p.IsJob(s.Name) {
		return
	}

	for _, h := range p.hostsRunning(s.Name) {
		containers := p.containersOf(h, s.Name)
		hasDockerPort := slices.ContainsFunc(p.fixedPorts(s.Name), func(port hostPort) bool {
			byDocker, _ := containers[0].holdsPort(port)
			return byDocker && !slices.Contains(p.dockerPorts(s.Name), port)
		})

		if !slices.ContainsFunc(containers, Container.isBackend) {
			p.warn("service %q becomes load-balanced, which replaces its container on %s. That interrupts clients that "+
				"have resolved its name only once, as nginx does; restart them afterwards", s.Name, h.Name)
		}
		if hasDockerPort {
			p.warn("service %q: its ports on %s are closed for a moment, while they pass from Docker to dnet", s.Name, h.Name)
		}
	}
}

// checkKeptPorts checks the ports of a service on one host that keeps its dnet service. It notes that they are open on
// every host, when the service leaves a host or its ports change.
func (p *planner) checkKeptPorts(s types.ServiceConfig) {
	published, _ := splitPorts(s.Ports)
	if _, publishes := p.balancerOf(s); !publishes || len(published) == 0 {
		return
	}

	startAfresh := p.Command("down", s.Name) + " && " + p.Command("up", s.Name)
	if len(published) > maxPorts {
		p.refuse("service %q keeps its VIP, which publishes at most %d ports or ranges, counting IPv4 and IPv6 apart; "+
			"to have Docker publish them, run: %s", s.Name, maxPorts, startAfresh)
	}

	changes := slices.ContainsFunc(p.listedHosts(), func(h *Facts) bool {
		return slices.ContainsFunc(p.containersOf(h, s.Name), func(c Container) bool {
			return !p.IsPlacedOn(h.Name, s.Name) || c.Labels[LabelPublish] != strings.Join(published, ",")
		})
	})
	if changes && p.publishesEverywhere(s.Name) {
		p.note("service %q keeps its VIP, and its ports stay open on every host; to open them only on %s, run: %s",
			s.Name, p.hostsByService[s.Name][0], startAfresh)
	}
}

// noteMoveOutage notes that a service is down while it moves, because it stops before it starts on its new host.
func (p *planner) noteMoveOutage(service string) {
	running := p.hostsRunning(service)
	target := p.reachableHostsOf(service)

	if len(running) == 1 && len(target) == 1 && running[0] != target[0] && !p.IsJob(service) {
		p.note("service %q is down while it moves from %s to %s", service, running[0].Name, target[0].Name)
	}
}
