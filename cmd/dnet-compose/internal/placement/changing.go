package placement

import (
	"slices"
)

// FindChanging returns the services of a step whose containers Compose may change. Unlike the plan's forecast, it is
// meant for the time of the step, when h has its images. recreated lists the replicas that earlier steps have replaced.
func (p *Placement) FindChanging(h *Facts, r Request, step Start, recreated []Replica) []string {
	if step.Verb != "up" {
		return step.Services
	}

	planner := p.newPlanner(Survey{}, r)
	causes := slices.Clone(recreated)

	var changing []string
	for _, service := range step.Services {
		replica := Replica{Host: step.Host, Service: service}
		follows := func(cause Replica) bool {
			sharesWithIt := cause.Host == step.Host && slices.Contains(sharedServicesOf(p.services[service]), cause.Service)
			return sharesWithIt || p.RestartsAfter(replica, cause)
		}

		if !planner.isUpToDate(h, service) || slices.ContainsFunc(causes, follows) {
			changing = append(changing, service)
			causes = append(causes, replica)
		}
	}

	return changing
}

// isUpToDate reports whether it is certain that a service on a host runs as the command wants it.
func (p *planner) isUpToDate(h *Facts, service string) bool {
	containers := p.containersOf(h, service)
	if len(containers) == 0 || len(containers) != p.scaleOf(service) {
		return false
	}

	for _, c := range containers {
		if c.State != "running" || (!p.NoRecreate && p.mayBeOutdated(h, service, c)) {
			return false
		}
	}

	return true
}

// mayBeOutdated reports whether Compose may recreate a container, given the images that its host has now.
func (p *planner) mayBeOutdated(h *Facts, service string, c Container) bool {
	hasOldImage := slices.ContainsFunc(p.ImageUses([]string{service}), func(use ImageUse) bool {
		image := h.Images.Find(use.Name)
		if use.Mount != "" {
			return !use.IsHook() && !isDeployed(h, use.Use, image)
		}
		return !c.HasImage(image)
	})

	return hasOldImage || p.ForcesRecreation(service) || p.forecastSettings(h, service, c) != unchanged ||
		p.hasOldMounts(h, service, c) || p.hasOldNetworkOrVolume(h, p.services[service], c)
}

// NeedsComposeAnyway reports whether Compose has something to say about a step that changes no container: a container
// that is not healthy may fail a condition of depends_on, and Compose warns of orphans.
func (p *Placement) NeedsComposeAnyway(h *Facts, step Start) bool {
	return slices.ContainsFunc(h.Containers, func(c Container) bool {
		isInStep := slices.Contains(step.Services, c.Service(p.project.Name))
		return (isInStep && !c.LooksWell()) || p.isOrphan(c)
	})
}
