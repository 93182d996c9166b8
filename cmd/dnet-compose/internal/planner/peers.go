package planner

import (
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// This file keeps the instances of one program from being down at the same time. They are the replicas of one service,
// or peers: services such as db1 and db2, whose images come from one repository. Other services are not waited for,
// because a change such as a new password may need both sides replaced before either is healthy.

// planHealthOfInstances plans a wait before a group of steps that may stop running containers, until the replicas and
// peers that earlier steps have started are ready.
func (p *planner) planHealthOfInstances(group []plan.Start) {
	var wait plan.AwaitHealth

	for _, step := range group {
		h := p.FindHost(step.Host)

		for _, change := range step.Forecasts {
			containers := h.ContainersOf(p.project, change.Service)
			if slices.ContainsFunc(containers, survey.Container.Running) && len(p.hostsWithStep(change.Service)) > 0 {
				lists.AddOnce(&wait.Services, change.Service)
			}
			if i := slices.IndexFunc(containers, survey.Container.LooksWell); i >= 0 && change.Stops() {
				p.addReplacedPeers(&wait, step.Host, containers[i])
			}
		}
	}

	if len(wait.Services) > 0 {
		p.Add(wait)
	}
}

// addReplacedPeers adds to a wait the peers that earlier hosts have replaced, before a healthy container stops on a
// host. A peer that is newer than that container counts too: an earlier command has replaced it, and may have failed.
func (p *planner) addReplacedPeers(wait *plan.AwaitHealth, host string, healthy survey.Container) {
	service := healthy.Service(p.project.Name)
	isNewer := func(c survey.Container) bool { return c.Created > healthy.Created }

	for _, action := range p.Actions {
		earlier, _ := action.(plan.Start) // other actions have no changes

		for _, change := range earlier.Forecasts {
			if earlier.Host == host || !p.project.ArePeers(service, change.Service) {
				continue
			}

			wasReplacedBefore := slices.ContainsFunc(p.FindHost(earlier.Host).ContainersOf(p.project, change.Service), isNewer)
			if change.Stops() || change.Moves || wasReplacedBefore {
				lists.AddOnce(&wait.Services, change.Service)
			}
			if wasReplacedBefore {
				lists.AddOnce(&wait.MustRecover, change.Service)
			}
		}
	}
}
