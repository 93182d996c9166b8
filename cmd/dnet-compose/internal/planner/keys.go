package planner

import (
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// This file has the checks for keys of the Compose format that no other part of the plan reads. keys_test.go lists all
// keys.

// checkScheduledJobs refuses the top-level jobs that have a schedule, which every host would register.
func (p *planner) checkScheduledJobs() {
	for _, name := range lists.SortedKeys(p.project.Model.Jobs) {
		if triggers := p.project.Model.Jobs[name].Triggers; triggers != nil && len(triggers.Schedule) > 0 {
			p.Refuse("job %q has a schedule, which dnet compose does not support, since every host would run it; "+
				"make it a service with a profile, and start it from cron with: %s", name, p.Command("run", "--rm", name))
		}
	}
}

// warnOfExternalLinks warns of an alias for a container of another host. Docker resolves it only on that host.
func (p *planner) warnOfExternalLinks(h *survey.Facts, services []string) {
	for _, name := range services {
		for _, link := range p.project.Services[name].ExternalLinks {
			target, alias, _ := strings.Cut(link, ":")
			hasTarget := func(other *survey.Facts) bool {
				return slices.ContainsFunc(other.Containers, func(c survey.Container) bool { return c.Name() == target })
			}

			if alias != "" && alias != target && !hasTarget(h) && slices.ContainsFunc(p.Hosts, hasTarget) {
				p.Warn("service %q: %s lacks container %s, so the alias %q of external_links does not resolve there; "+
					"give that container a network alias", name, h.Name, target, alias)
			}
		}
	}
}

// checkScaleOfNamed refuses several containers on a host for a service with OptNamed, because they would share a name.
func (p *planner) checkScaleOfNamed() {
	for _, name := range p.Services {
		if p.project.HasServiceOption(name, project.OptNamed) && p.ScaleOf(p.project.Services[name]) > 1 {
			p.Refuse("service %q is named, so it can have only one container on each host; remove its scale", name)
		}
	}
}
