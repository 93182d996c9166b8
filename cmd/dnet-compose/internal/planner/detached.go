package planner

import (
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// This file handles the containers that Docker runs on an overlay, but that dnet no longer knows, as after their host has left
// the cluster and joined it again. Only a restart gives them new endpoints.

// listDetached returns those of some services' containers on a host that have lost an endpoint.
func (p *planner) listDetached(h *survey.Facts, services ...string) []survey.Container {
	placed := p.project.ServicesOn(h.Name, services)

	return lists.Filter(h.ContainersOf(p.project, placed...), func(c survey.Container) bool { return h.Detached[c.ID] })
}

// planReconnects plans to restart the detached containers of the command's services. It precedes the steps, which would wait
// in vain for such a container to become a backend.
func (p *planner) planReconnects() {
	if p.NoStart {
		return
	}

	for _, h := range p.ListedHosts() {
		action := plan.Reconnect{Host: h.Name}
		for _, c := range p.listDetached(h, p.Services...) {
			action.Containers = append(action.Containers, plan.HostContainer{Host: h.Name, ID: c.ID, Name: c.Name()})
		}
		if len(action.Containers) > 0 {
			p.Add(action)
		}
	}
}

func (p *planner) noteDetached(h *survey.Facts, service string) {
	for _, c := range p.listDetached(h, service) {
		p.Note("container %q on %s has lost its endpoint, so other containers cannot reach it; to restart it, run: %s",
			c.Name(), h.Name, p.Command("up"))
	}
}
