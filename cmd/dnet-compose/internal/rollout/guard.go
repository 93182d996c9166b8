package rollout

import (
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// guardServices has the hosts start the services again that some actions stop, if the command does not get to its end. Jobs
// are left out, and so is a service that leaves one host while it runs on another.
func (e *Executor) guardServices(actions []plan.Action) {
	guard := func(host string, services []string, stays bool) {
		for _, service := range services {
			if !e.Project.IsJob(service) && !e.Options.NoStart {
				e.Fleet.FindHost(host).Gate.Guard(service, stays)
			}
		}
	}

	for _, action := range actions {
		switch a := action.(type) {
		case plan.Start:
			guard(a.Host, a.Services, true)
		case plan.MoveData:
			guard(a.From, a.Services, false)
		case plan.Remove:
			guard(a.Host, lists.Filter(a.Services, func(service string) bool { return !e.runsElsewhere(service, a.Host) }), false)
		}
	}
}

func (e *Executor) runsElsewhere(service, host string) bool {
	return slices.ContainsFunc(e.Fleet.Hosts, func(h *fleet.Host) bool {
		return h.Name != host && len(survey.SelectRunning(h.ContainersOf(e.Project, service))) > 0
	})
}

// endGuards undoes guardServices, unless a second signal has cut the actions short.
func (e *Executor) endGuards() {
	if e.Signals.Abort.Err() != nil {
		return
	}

	// A host that no longer answers is right to start its services.
	fleet.ForEachHost(e.Fleet.Hosts, func(_ int, h *fleet.Host) error { return h.Gate.EndGuard(e.Signals.Abort) })
}
