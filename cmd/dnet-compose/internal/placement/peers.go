package placement

import (
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
)

// This file keeps the instances of one program from being down at the same time. They are the replicas of one service,
// or peers: services such as db1 and db2, whose images come from one repository. Other services are not waited for,
// because a change such as a new password may need both sides replaced before either is healthy.

// ArePeers reports whether two different long-running services have their images from the same repository.
func (p *Placement) ArePeers(service, other string) bool {
	image := p.ImageOf(service)

	return service != other && image != "" && images.Repository(image) == images.Repository(p.ImageOf(other)) &&
		!p.IsJob(service) && !p.IsJob(other)
}

// planHealthOfInstances plans a wait before a group of steps that may stop running containers, until the replicas and
// peers that earlier steps have started are ready.
func (p *planner) planHealthOfInstances(group []Start) {
	var wait AwaitHealth

	for _, step := range group {
		h := p.findHost(step.Host)

		for _, change := range step.Changes {
			containers := p.containersOf(h, change.Service)
			if slices.ContainsFunc(containers, Container.Running) && len(p.hostsWithStep(change.Service)) > 0 {
				addOnce(&wait.Services, change.Service)
			}
			if i := slices.IndexFunc(containers, Container.LooksWell); i >= 0 && change.Stops() {
				p.addReplacedPeers(&wait, step.Host, containers[i])
			}
		}
	}

	if len(wait.Services) > 0 {
		p.addActions(wait)
	}
}

// addReplacedPeers adds to a wait the peers that earlier hosts have replaced, before a healthy container stops on a
// host. A peer that is newer than that container counts too: an earlier command has replaced it, and may have failed.
func (p *planner) addReplacedPeers(wait *AwaitHealth, host string, healthy Container) {
	service := healthy.Service(p.project.Name)
	isNewer := func(c Container) bool { return c.Created > healthy.Created }

	for _, action := range p.Actions {
		earlier, _ := action.(Start) // other actions have no changes

		for _, change := range earlier.Changes {
			if earlier.Host == host || !p.ArePeers(service, change.Service) {
				continue
			}

			wasReplacedBefore := slices.ContainsFunc(p.containersOf(p.findHost(earlier.Host), change.Service), isNewer)
			if change.Stops() || change.Moves || wasReplacedBefore {
				addOnce(&wait.Services, change.Service)
			}
			if wasReplacedBefore {
				addOnce(&wait.MustRecover, change.Service)
			}
		}
	}
}
