package planner

import (
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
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

// checkScaleOfNamed refuses several containers on a host for a service with OptNamed, because they would share a name.
func (p *planner) checkScaleOfNamed() {
	for _, name := range p.Services {
		if p.project.HasServiceOption(name, project.OptNamed) && p.ScaleOf(p.project.Services[name]) > 1 {
			p.Refuse("service %q is named, so it can have only one container on each host; remove its scale", name)
		}
	}
}
