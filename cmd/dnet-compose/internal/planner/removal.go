package planner

import (
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// holdsWantedPort reports whether a container of a service has a host port that another service is to get.
func (p *planner) holdsWantedPort(service string) bool {
	others := lists.Filter(p.Services, func(other string) bool { return other != service })
	wanted := lists.FlatMap(others, p.project.FixedPorts)

	for _, h := range p.ListedHosts() {
		for _, container := range h.ContainersOf(p.project, service) {
			if slices.ContainsFunc(wanted, container.HasPort) {
				return true
			}
		}
	}

	return false
}

// planRemovals plans to remove some services from the hosts where they are no longer placed. Their data moves first,
// and any new containers must be ready.
func (p *planner) planRemovals(services []string) {
	p.planMoves(services)

	for _, h := range slices.Backward(p.ListedHosts()) {
		if leaving := p.FindLeavingServices(p.project, h, services); len(leaving) > 0 {
			p.planAwaitHealth(leaving)
			p.Add(plan.Remove{Host: h.Name, Services: leaving, Left: p.files.ListLeftMounts(h, leaving)})
		}
	}
}

// planIdleHosts cleans up the hosts that have no step. If no service is placed on such a host, the user can then
// delete it from compose.hosts.
func (p *planner) planIdleHosts() {
	for _, h := range p.ListedHosts() {
		if len(p.project.ServicesOn(h.Name, p.Services)) > 0 {
			continue
		}

		p.planOrphans(h)

		deploysWholeProject := len(p.Named) == 0
		isRetired := len(p.project.ServicesOn(h.Name, p.project.All())) == 0
		if deploysWholeProject && isRetired {
			p.planClear(h)
		}
	}
}

// planClear removes the project's networks from a retired host, unless containers stay there.
func (p *planner) planClear(h *survey.Facts) {
	leaving := p.FindLeavingServices(p.project, h, p.Services)
	staying := lists.Filter(h.Services(p.project.Name), func(name string) bool {
		_, isInFile := p.project.Services[name]
		isRemovedAsOrphan := !isInFile && p.RemoveOrphans
		return !slices.Contains(leaving, name) && !isRemovedAsOrphan
	})
	if len(staying) > 0 {
		p.Warn("%s still has containers of %s; --remove-orphans or their profile removes them",
			h.Name, lists.Join(staying))
		return
	}

	// RemoveBridgeNetworks has removed the bridges by then.
	hasNetworks := slices.ContainsFunc(h.ListOwnNetworks(p.project), func(n survey.Network) bool {
		return !slices.ContainsFunc(p.networks.Bridges[h.Name], n.HasSameName)
	})
	if hasNetworks {
		p.Add(plan.Clear{Host: h.Name})
	}
}

// planOrphans carries out --remove-orphans on a host. Orphans that blocked a port are gone by then.
func (p *planner) planOrphans(h *survey.Facts) {
	orphans := lists.Filter(h.Containers, func(container survey.Container) bool {
		isRemovedEarlier := p.blocksPort(container.Service(p.project.Name))
		return container.IsFinishedOneOff(p.project) || (container.IsOrphan(p.project) && !isRemovedEarlier)
	})
	if !p.RemoveOrphans || len(orphans) == 0 {
		return
	}

	p.planRemovalOfOrphans(h, orphans)
}

// planRemovalOfOrphans plans to remove orphans from a host. A running orphan may be a service that was renamed, so each
// service that runs nowhere yet counts as a possible successor. The removal waits for the successors that earlier steps
// start.
func (p *planner) planRemovalOfOrphans(h *survey.Facts, orphans []survey.Container) {
	removal := plan.RemoveOrphans{Host: h.Name, Containers: orphans}
	if slices.ContainsFunc(orphans, survey.Container.Running) {
		removal.Successors = lists.Filter(p.Services, func(name string) bool {
			return !p.RunsAnywhere(p.project, name) && !p.project.IsJob(name)
		})
	}

	p.planAwaitHealth(removal.Successors)
	p.Add(removal)
}
