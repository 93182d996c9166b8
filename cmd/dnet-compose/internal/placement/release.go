package placement

import (
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// This file compares a command with what was running before it.

// LearnServers notes which services were serving before the command, according to their containers or the record. A
// second attempt at a failed update thus still knows that of a service whose container has ended.
func (p *Placement) LearnServers(s Survey) {
	p.servers = filter(p.All(), func(name string) bool {
		past := s.Record.Of(name)
		if past.Current != nil && past.Current.IsJob {
			return false
		}

		isRunning := slices.ContainsFunc(s.Hosts, func(h *Facts) bool {
			return slices.ContainsFunc(p.containersOf(h, name), Container.Running)
		})
		return isRunning || past.Previous != nil || (past.Current != nil && past.Current.HasWorked)
	})
}

// mustKeepRunning reports whether a container fails by ending, even with exit code 0. That is so for a backend with
// published ports, and for a service that was serving and still has ports or a health check.
func (p *Placement) mustKeepRunning(c Container, state State) bool {
	s := p.services[c.Service(p.project.Name)]

	hasOwnCheck := s.HealthCheck != nil && !s.HealthCheck.Disable && len(s.HealthCheck.Test) > 0 && s.HealthCheck.Test[0] != "NONE"
	looksLikeServer := len(s.Ports) > 0 || hasOwnCheck || state.Health.Status != ""

	return c.Labels[LabelPublish] != "" || (looksLikeServer && slices.Contains(p.servers, s.Name))
}

// IsStopped reports whether a container has exited as after "docker stop": with code 0, or by SIGTERM or SIGKILL.
func (s State) IsStopped() bool {
	const bySIGKILL, bySIGTERM = 128 + 9, 128 + 15

	return s.Status == "exited" && slices.Contains([]int{0, bySIGKILL, bySIGTERM}, s.ExitCode)
}

// IsRolledBack reports whether a rollback has created one of a service's containers.
func (p *Placement) IsRolledBack(s Survey, service string) bool {
	return slices.ContainsFunc(s.listedHosts(), func(h *Facts) bool {
		return slices.ContainsFunc(p.containersOf(h, service), func(c Container) bool { return c.Labels[versions.LabelRolledBack] != "" })
	})
}

// CreatesContainer reports whether one of the actions gives a service a further container.
func CreatesContainer(actions []Action) bool {
	return slices.ContainsFunc(actions, func(action Action) bool {
		start, _ := action.(Start) // other actions have no changes
		return slices.ContainsFunc(start.Changes, func(c Change) bool { return c.Outcome == Created })
	})
}

// ListServicesWithNewFiles returns the services whose existing containers get other mounted files from some actions,
// secrets included. On the local host, the user has put these files in place already.
func (p *Placement) ListServicesWithNewFiles(s Survey, actions []Action) []string {
	var services []string
	for _, action := range actions {
		install, isInstall := action.(InstallFiles)
		if !isInstall {
			continue
		}

		h := s.findHost(install.Host)
		for _, name := range p.ServicesWithContainers(h, install.Services) {
			if slices.Contains(install.Changed, name) || p.runsWithOldFile(h, name) {
				addOnce(&services, name)
			}
		}
	}

	return services
}

// runsWithOldFile reports whether a running container of a service has started with another version of a mounted file
// than the host has now.
func (p *Placement) runsWithOldFile(h *Facts, service string) bool {
	for _, c := range p.containersOf(h, service) {
		if _, isRunning := h.Mounts.Started[c.ID]; !isRunning {
			continue
		}

		for _, root := range p.WatchedMounts(service) {
			labelMatches := !p.hasOldMounts(h, service, c)
			if present, exists := h.Mounts.Entries[root]; exists && h.Mounts.holdsOldSource(c.ID, root, present, labelMatches) {
				return true
			}
		}
	}

	return false
}

// planRestartsAfterRollback plans to restart the running services that depend with "restart: true" on a service that
// the rollback recreates, as the deployment has done. They keep their versions and their files.
func (p *planner) planRestartsAfterRollback() {
	if p.Rollback == nil {
		return
	}

	recreated := filter(p.Services, func(name string) bool {
		return slices.ContainsFunc(p.Actions, func(action Action) bool {
			start, _ := action.(Start) // other actions have no changes
			return slices.ContainsFunc(start.Changes, func(c Change) bool { return c.Service == name && c.Outcome == Recreated })
		})
	})
	dependents := filter(p.WithRestarted(recreated), func(name string) bool { return !slices.Contains(p.Services, name) })

	steps, _ := p.Order(dependents, Precedence{JobsShareSteps: true}) // the deployment has had an order
	for _, step := range p.narrowToExisting(steps) {
		step.Services = filter(step.Services, func(name string) bool {
			return slices.ContainsFunc(p.containersOf(p.findHost(step.Host), name), Container.Running)
		})
		if len(step.Services) == 0 {
			continue
		}

		start := p.buildStart(step, "restart")
		p.planAwaitHealth(recreated)
		p.planHealthOfInstances([]Start{start})
		p.addActions(start)
	}
}
