package placement

import (
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// planRollout plans the steps of "up", and the removal of services from the hosts that they leave.
//
// A single-host service leaves before the steps: it must never run twice, and its ports must be free. If it waits for
// a job, or its data moves, it serves until its own step. Replicas, also those of a service that shrinks to one host,
// and start-first services leave after the steps, unless another service needs one of their ports.
func (p *planner) planRollout(steps []Step) {
	var leaveFirst, leaveAtStep, leaveLast []string
	for _, name := range p.Services {
		movesData := p.findDataMove(name) != nil

		switch {
		case p.blocksPort(name):
			leaveFirst = append(leaveFirst, name)
		case p.Replicated(name), (p.hasReplicas(name) || p.updatesStartFirst(name)) && !movesData:
			leaveLast = append(leaveLast, name)
		case (p.waitsForJob(name) || movesData) && !p.holdsWantedPort(name):
			leaveAtStep = append(leaveAtStep, name)
		default:
			leaveFirst = append(leaveFirst, name)
		}
	}

	for _, name := range slices.Concat(leaveFirst, leaveAtStep) {
		p.noteMoveOutage(name)
	}

	p.planRemovals(leaveFirst)
	p.planOrphansWithPorts()

	visited := map[string]bool{}
	for _, group := range p.groupSteps(steps) {
		// All steps of a group have the same services.
		p.planDependencies(group[0], "up")
		p.planRemovals(intersect(group[0].Services, leaveAtStep))

		for _, step := range group {
			if !visited[step.Host] { // a host's orphans go before its first step
				p.planOrphans(p.findHost(step.Host))
				visited[step.Host] = true
			}
		}

		p.planGroup(group, "up")
	}

	p.planRemovals(leaveLast)
	p.planIdleHosts()
}

// orderSteps returns the steps in which "up" starts some services on the hosts that have answered.
func (p *planner) orderSteps(services []string) []Step {
	precedence := Precedence{
		After:     p.portHolders,
		NotBefore: p.findImplicitDependencies(services),
		LastHosts: p.findLastHosts(services),
		Grouped:   filter(services, p.updatesInGroups),
	}

	// If the rules form a cycle, drop the implicit dependencies, and then the order for ports. depends_on always holds.
	steps, err := p.Order(services, precedence)
	if err != nil {
		precedence.NotBefore = nil
		steps, err = p.Order(services, precedence)
	}
	if err != nil {
		precedence.After = nil
		steps, err = p.Order(services, precedence)
	}
	if err != nil {
		p.refuseAs(cnm.KindOf(err), "%w", err)
	}

	reachable := filter(steps, func(step Step) bool { return p.findHost(step.Host) != nil })

	// A rollback gives no step to the replicas that it leaves untouched.
	return Split(p.withoutUntouched(reachable), p.stepKeyOf)
}

// stepKeyOf returns a key that is the same for services that may share one run of Compose. A start-first service, a job
// and a service whose data moves each run alone. So does a service that may be restarted after its run, if others would
// otherwise start before that. If a flag forces recreation, the named services run apart from their dependencies.
func (p *planner) stepKeyOf(service string) string {
	switch {
	case p.updatesStartFirst(service), p.IsJob(service), p.findDataMove(service) != nil:
		return "only " + service
	case p.hasDependents(service) && p.mayRestartAfterRun(service):
		return "only " + service
	case p.recreatesByName() && slices.Contains(p.Named, service):
		return "named"
	default:
		return "others"
	}
}

// hasDependents reports whether one of the command's services has a service in its depends_on.
func (p *planner) hasDependents(service string) bool {
	return slices.ContainsFunc(p.Services, func(other string) bool {
		_, dependsOnIt := p.services[other].DependsOn[service]
		return dependsOnIt
	})
}

// mayRestartAfterRun reports whether a service has a dependency with "restart: true" that an earlier run of Compose may
// recreate. Compose does not see that, so the service is restarted after its own run.
func (p *planner) mayRestartAfterRun(service string) bool {
	for dependency, rule := range p.services[service].DependsOn {
		if !rule.Restart || !slices.Contains(p.Services, dependency) {
			continue
		}

		lacksDependency := func(host string) bool { return !p.IsPlacedOn(host, dependency) }
		runsAlone := p.stepKeyOf(dependency) == "only "+dependency
		if runsAlone || slices.ContainsFunc(p.hostsByService[service], lacksDependency) {
			return true
		}
	}

	return false
}

// planAwaitHealth plans a wait until some services are ready. It skips the services that no planned step has started
// yet.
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
		if start, isStart := action.(Start); isStart && slices.Contains(start.Services, service) {
			hosts = append(hosts, start.Host)
		}
	}

	return hosts
}

// planGroup plans some steps that run at once, after a wait for the containers that must be ready first.
func (p *planner) planGroup(steps []Step, verb string) {
	var group []Start
	for _, step := range steps {
		group = append(group, p.buildStart(step, verb))
	}

	p.planHealthOfInstances(group)
	p.planStarts(group)
}

// planStep plans a step that stops no container, and therefore waits for none.
func (p *planner) planStep(step Step, verb string) {
	p.planStarts([]Start{p.buildStart(step, verb)})
}

// planStarts plans the runs of Compose of a group, after the clean-up and the files of all its hosts.
func (p *planner) planStarts(group []Start) {
	for _, start := range group {
		p.checkStepHasContainers(start.Step)

		for _, service := range start.Services {
			for _, cleanUp := range p.findUnfinishedUpdates(p.findHost(start.Host), service) {
				p.addActions(cleanUp)
			}
		}
		p.planInstallFiles(start.Step)
	}

	for i, start := range group {
		start.RunsWithNext = i < len(group)-1
		p.addActions(start)
	}
}

// buildStart returns the action for one run of Compose with the verb up, start or restart.
func (p *planner) buildStart(step Step, verb string) Start {
	h := p.findHost(step.Host)
	isUnfinished := slices.ContainsFunc(step.Services, func(service string) bool {
		return len(p.findUnfinishedUpdates(h, service)) > 0
	})

	start := Start{Step: step, Verb: verb}
	// Compose cannot preview a step that needs the networks, images or clean-up of earlier actions.
	start.SkipComposeDryRun = len(p.bridges) > 0 || p.skipsComposeDryRun[step.Host] || isUnfinished
	if verb == "up" && len(step.Services) == 1 { // a start-first service has a step of its own
		service := step.Services[0]
		start.KeepOld = p.updatesStartFirst(service) && p.checkCanKeepOld(h, service)
	}
	for _, service := range step.Services {
		start.Changes = append(start.Changes, p.forecast(h, service, start)...)
	}

	return start
}

// findLeavingServices returns the given services that have containers on a host but are no longer placed there. It
// omits a service while none of the service's new hosts can take over.
func (p *planner) findLeavingServices(h *Facts, services []string) []string {
	return filter(p.ServicesWithContainers(h, services), func(name string) bool {
		return !p.IsPlacedOn(h.Name, name) && len(p.reachableHostsOf(name)) > 0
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
				if port.isHeldBy(container) {
					return true
				}
			}
		}
	}

	return false
}

// planRemovals plans to remove some services from the hosts where they are no longer placed. Their data moves first,
// and any new containers must be ready.
func (p *planner) planRemovals(services []string) {
	p.planMoves(services)

	for _, h := range slices.Backward(p.listedHosts()) {
		if leaving := p.findLeavingServices(h, services); len(leaving) > 0 {
			p.planAwaitHealth(leaving)
			p.addActions(Remove{Host: h.Name, Services: leaving})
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

		deploysWholeProject := len(p.Named) == 0
		isRetired := len(p.ServicesOn(h.Name, p.All())) == 0
		if deploysWholeProject && isRetired {
			p.planClear(h)
		}
	}
}

// planClear removes the project's networks from a retired host, unless containers stay there.
func (p *planner) planClear(h *Facts) {
	leaving := p.findLeavingServices(h, p.Services)
	staying := filter(h.Services(p.project.Name), func(name string) bool {
		_, isInFile := p.services[name]
		isRemovedAsOrphan := !isInFile && p.RemoveOrphans
		return !slices.Contains(leaving, name) && !isRemovedAsOrphan
	})
	if len(staying) > 0 {
		p.warn("%s still has containers of %s; --remove-orphans or their profile removes them",
			h.Name, joinWithCommas(staying))
		return
	}

	// RemoveBridgeNetworks has removed the bridges by then.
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
		isRemovedEarlier := p.blocksPort(container.Service(p.project.Name))
		return p.isFinishedOneOff(container) || (p.isOrphan(container) && !isRemovedEarlier)
	})
	if !p.RemoveOrphans || len(orphans) == 0 {
		return
	}

	p.planRemovalOfOrphans(h, orphans)
}

// planRemovalOfOrphans plans to remove orphans from a host. A running orphan may be a service that was renamed, so each
// service that runs nowhere yet counts as a possible successor. The removal waits for the successors that earlier steps
// start.
func (p *planner) planRemovalOfOrphans(h *Facts, orphans []Container) {
	removal := RemoveOrphans{Host: h.Name, Containers: orphans}
	if slices.ContainsFunc(orphans, Container.Running) {
		removal.Successors = filter(p.Services, func(name string) bool {
			return !p.runsAnywhere(name) && !p.IsJob(name)
		})
	}

	p.planAwaitHealth(removal.Successors)
	p.addActions(removal)
}

// isOrphan reports whether a container belongs to a service that the project no longer has.
func (p *Placement) isOrphan(c Container) bool {
	name := c.Service(p.project.Name)
	_, isInFile := p.services[name]

	return name != "" && !isInFile
}

// isFinishedOneOff reports whether "run" has left a container behind. Compose counts it as an orphan.
func (p *Placement) isFinishedOneOff(c Container) bool {
	return c.Labels[LabelProject] == p.project.Name && c.Labels["com.docker.compose.oneoff"] == "True" &&
		c.State == "exited"
}

func (p *planner) runsAnywhere(service string) bool {
	return slices.ContainsFunc(p.Hosts, func(h *Facts) bool {
		return slices.ContainsFunc(p.containersOf(h, service), Container.Running)
	})
}
