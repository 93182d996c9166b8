package placement

import (
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// planRollout plans the steps of "up", and the removal of services from the hosts that they leave.
//
// A single-host service leaves before the steps: it must never run twice, and its ports must be free. If it waits for
// a job, or its data moves, it serves until its own step. Replicated and start-first services leave after the steps, unless another
// service needs one of their ports.
func (p *planner) planRollout(steps []Step) {
	var leaveFirst, leaveAtStep, leaveLast []string
	for _, name := range p.Services {
		switch {
		case p.blocksPort(name):
			leaveFirst = append(leaveFirst, name)
		case p.Replicated(name), p.updatesStartFirst(name) && p.findDataMove(name) == nil:
			leaveLast = append(leaveLast, name)
		case (p.waitsForJob(name) || p.findDataMove(name) != nil) && !p.holdsWantedPort(name):
			leaveAtStep = append(leaveAtStep, name)
		default:
			leaveFirst = append(leaveFirst, name)
		}
	}

	p.planRemovals(leaveFirst)
	p.planOrphansWithPorts()

	visited := map[string]bool{}
	for _, step := range steps {
		p.planDependencies(step, "up")
		p.planRemovals(intersect(step.Services, leaveAtStep))

		if !visited[step.Host] {
			p.planOrphans(p.findHost(step.Host))
			visited[step.Host] = true
		}

		p.planHealthOfReplicas(step)
		p.planStep(step, "up")
	}

	p.planRemovals(leaveLast)
	p.planIdleHosts()
}

// orderSteps returns the steps in which "up" starts some services on the hosts that have answered.
func (p *planner) orderSteps(services []string) []Step {
	precedence := Precedence{After: p.portHolders, NotBefore: p.findImplicitDependencies(services)}

	steps, err := p.Order(services, precedence)
	if err != nil {
		steps, err = p.Order(services, Precedence{After: p.portHolders})
	}
	if err != nil { // depends_on wins over a port
		steps, err = p.Order(services, Precedence{})
	}
	if err != nil {
		p.refuseAs(cnm.KindOf(err), "%w", err)
	}

	reachable := filter(steps, func(step Step) bool { return p.findHost(step.Host) != nil })

	return Split(p.withoutUntouched(reachable), p.stepKeyOf)
}

// stepKeyOf returns a key that is the same for services that may share one run of Compose.
func (p *planner) stepKeyOf(service string) string {
	switch {
	case p.updatesStartFirst(service), p.IsJob(service), p.findDataMove(service) != nil:
		return "only " + service
	case p.recreatesByName() && slices.Contains(p.Named, service):
		return "named"
	default:
		return "others"
	}
}

// planHealthOfReplicas waits for the replicas that have had their steps, before a step can stop others of them.
func (p *planner) planHealthOfReplicas(step Step) {
	h := p.findHost(step.Host)
	serving := filter(step.Services, func(name string) bool {
		return slices.ContainsFunc(p.containersOf(h, name), Container.Running)
	})

	p.planAwaitHealth(serving)
}

// planAwaitHealth waits for those of the services that have had a step on some host.
func (p *planner) planAwaitHealth(services []string) {
	started := filter(services, func(name string) bool { return len(p.hostsWithStep(name)) > 0 })
	if len(started) > 0 {
		p.addActions(AwaitHealth{Services: started})
	}
}

// hostsWithStep returns the hosts on which the actions so far start a service.
func (p *planner) hostsWithStep(service string) []string {
	var hosts []string
	for _, action := range p.Actions {
		if start, is := action.(Start); is && slices.Contains(start.Services, service) {
			hosts = append(hosts, start.Host)
		}
	}

	return hosts
}

// planStep plans one run of Compose with the verb up, start or restart.
func (p *planner) planStep(step Step, verb string) {
	h := p.findHost(step.Host)
	p.checkStepHasContainers(step)

	var isUnfinished bool
	for _, service := range step.Services {
		for _, cleanUp := range p.findUnfinishedUpdates(h, service) {
			p.addActions(cleanUp)
			isUnfinished = true
		}
	}
	p.planInstallFiles(step)

	start := Start{Step: step, Verb: verb}
	start.SkipComposeDryRun = len(p.bridges) > 0 || p.skipsComposeDryRun[step.Host] || isUnfinished
	if verb == "up" {
		start.KeepOld = len(step.Services) == 1 && p.updatesStartFirst(step.Services[0]) && p.checkCanKeepOld(h, step.Services[0])
	}
	for _, service := range step.Services {
		start.Changes = append(start.Changes, p.forecast(h, service, start)...)
	}

	p.addActions(start)
}

// findLeavingServices returns the given services that have containers on a host but are no longer placed there. It omits a service
// while none of the service's new hosts can take over.
func (p *planner) findLeavingServices(h *Facts, services []string) []string {
	return filter(p.Present(h, services), func(name string) bool {
		return !p.Runs(h.Name, name) && len(p.reachableHostsOf(name)) > 0
	})
}

// holdsWantedPort reports whether a container of a service has a host port that another service is to get.
func (p *planner) holdsWantedPort(service string) bool {
	var wanted []hostPort
	for _, other := range p.Services {
		if other != service {
			wanted = append(wanted, p.fixedPorts(other)...)
		}
	}

	for _, h := range p.listedHosts() {
		for _, container := range p.containersOf(h, service) {
			for _, port := range wanted {
				if byDocker, byService := container.holdsPort(port); byDocker || byService {
					return true
				}
			}
		}
	}

	return false
}

func (p *planner) planRemovals(services []string) {
	p.planMoves(services)

	for _, h := range slices.Backward(p.listedHosts()) {
		if moved := p.findLeavingServices(h, services); len(moved) > 0 {
			p.planAwaitHealth(moved)
			p.addActions(Remove{Host: h.Name, Services: moved})
		}
	}
}

// planIdleHosts cleans up the hosts that have no step. If no service is placed on such a host, the user can then
// delete it from compose.hosts.
func (p *planner) planIdleHosts() {
	for _, h := range p.listedHosts() {
		if len(p.ServicesOn(h.Name, p.Services)) > 0 {
			continue
		}

		p.planOrphans(h)

		isRetired := len(p.Named) == 0 && len(p.ServicesOn(h.Name, p.All())) == 0
		if isRetired {
			p.planClear(h)
		}
	}
}

// planClear removes the project's networks from a retired host, unless containers stay there.
func (p *planner) planClear(h *Facts) {
	moved := p.findLeavingServices(h, p.Services)
	staying := filter(h.Services(p.project.Name), func(name string) bool {
		_, isInFile := p.services[name]
		return !slices.Contains(moved, name) && (isInFile || !p.RemoveOrphans)
	})
	if len(staying) > 0 {
		p.warn("%s still has containers of %s; --remove-orphans or their profile removes them", h.Name, joinWithCommas(staying))
		return
	}

	hasNetworks := slices.ContainsFunc(h.Networks, func(n Network) bool {
		return p.OwnsNetwork(n) && !slices.ContainsFunc(p.bridges[h.Name], n.hasSameName)
	})
	if hasNetworks {
		p.addActions(Clear{Host: h.Name})
	}
}

// planOrphans carries out --remove-orphans on a host. Orphans that blocked a port are gone by then.
func (p *planner) planOrphans(h *Facts) {
	orphans := filter(h.Containers, func(container Container) bool {
		return p.isFinishedOneOff(container) || (p.isOrphan(container) && !p.blocksPort(container.Service(p.project.Name)))
	})
	if !p.RemoveOrphans || len(orphans) == 0 {
		return
	}

	p.planRemovalOfOrphans(h, orphans)
}

func (p *planner) planRemovalOfOrphans(h *Facts, orphans []Container) {
	removal := RemoveOrphans{Host: h.Name, Containers: orphans}
	if slices.ContainsFunc(orphans, Container.Running) {
		removal.Successors = filter(p.Services, func(name string) bool { return !p.runsAnywhere(name) && !p.IsJob(name) })
	}

	p.planAwaitHealth(removal.Successors)
	p.addActions(removal)
}

func (p *Placement) isOrphan(c Container) bool {
	name := c.Service(p.project.Name)
	_, known := p.services[name]

	return name != "" && !known
}

// isFinishedOneOff reports whether "run" has left a container behind. Compose counts it as an orphan.
func (p *Placement) isFinishedOneOff(c Container) bool {
	return c.Labels[LabelProject] == p.project.Name && c.Labels["com.docker.compose.oneoff"] == "True" && c.State == "exited"
}

func (p *planner) runsAnywhere(service string) bool {
	return slices.ContainsFunc(p.Hosts, func(h *Facts) bool {
		return slices.ContainsFunc(p.containersOf(h, service), Container.Running)
	})
}
