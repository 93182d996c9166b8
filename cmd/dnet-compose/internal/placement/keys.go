package placement

import (
	"slices"
	"strings"
)

// This file has the checks for keys of the Compose format that no other part of the plan reads. keys_test.go lists all
// keys.

// checkScheduledJobs refuses the top-level jobs that have a schedule, which every host would register.
func (p *planner) checkScheduledJobs() {
	for _, name := range sortedKeys(p.project.Jobs) {
		if triggers := p.project.Jobs[name].Triggers; triggers != nil && len(triggers.Schedule) > 0 {
			p.refuse("job %q has a schedule, which dnet compose does not support, since every host would run it; "+
				"make it a service with a profile, and start it from cron with: %s", name, p.Command("run", "--rm", name))
		}
	}
}

// checkNotJob returns an error if a name is that of a top-level job, which has no host.
func (p *Placement) checkNotJob(name string) error {
	if _, isJob := p.project.AllJobs()[name]; isJob {
		return invalid("%q is under jobs, which dnet compose does not support; make it a service with a profile", name)
	}

	return nil
}

// warnOfExternalLinks warns of an alias for a container of another host. Docker resolves it only on that host.
func (p *planner) warnOfExternalLinks(h *Facts, services []string) {
	for _, name := range services {
		for _, link := range p.services[name].ExternalLinks {
			target, alias, _ := strings.Cut(link, ":")
			hasTarget := func(other *Facts) bool {
				return slices.ContainsFunc(other.Containers, func(c Container) bool { return c.Name() == target })
			}

			if alias != "" && alias != target && !hasTarget(h) && slices.ContainsFunc(p.Hosts, hasTarget) {
				p.warn("service %q: %s lacks container %s, so the alias %q of external_links does not resolve there; "+
					"give that container a network alias", name, h.Name, target, alias)
			}
		}
	}
}
