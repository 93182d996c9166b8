package planner

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/internal/cnm"
)

// This file ends a refusal for a lost host with all steps back to a working project, so that no further refusal follows.

// obstacles is what the checks have found to stand between the command and a working project.
type obstacles struct {
	// silentHosts do not answer, and --without does not name them.
	silentHosts []string
	// withoutData lists the services that would start without their data.
	withoutData []string
	// hostsToRemove are the members that would run a moved service a second time on their return.
	hostsToRemove []string
	needsQuorum   bool
}

// checkData includes the checks of package dataplan.
func (p *planner) checkData() {
	p.Include(p.data.CheckData())
	lists.AddOnce(&p.obstacles.withoutData, p.data.WithoutData...)
}

// refuseWithoutQuorum refuses a command that must change the cluster store.
func (p *planner) refuseWithoutQuorum() {
	if !p.obstacles.needsQuorum {
		p.RefuseAs(cnm.Unavailable, "the cluster has no quorum, which this deployment needs; start the hosts that are down, if you can")
	}

	p.obstacles.needsQuorum = true
}

// checkQuorum refuses to add a container to an overlay network without quorum. A host has only a few spare addresses, so the
// rollout would stop halfway.
func (p *planner) checkQuorum() {
	for _, name := range p.Services {
		getsContainer := slices.ContainsFunc(p.listForecasts(name), func(f plan.Forecast) bool { return f.Outcome == plan.Created })

		if getsContainer && p.hasOverlay(name) && p.Cluster.LacksQuorum() {
			p.refuseWithoutQuorum()
		}
	}
}

// listForecasts returns what the actions so far do to the containers of a service.
func (p *planner) listForecasts(service string) []plan.Forecast {
	return lists.FlatMap(p.Actions, func(action plan.Action) []plan.Forecast {
		start, _ := action.(plan.Start) // other actions have no forecasts

		return lists.Filter(start.Forecasts, func(f plan.Forecast) bool { return f.Service == service })
	})
}

// adviseRecovery adds the last refusal, if the checks have found an obstacle.
func (p *planner) adviseRecovery() {
	found := p.obstacles
	if len(found.silentHosts)+len(found.withoutData)+len(found.hostsToRemove) == 0 && !found.needsQuorum {
		return
	}

	retry := *p
	retry.Without = slices.Concat(p.Without, found.silentHosts)

	// A rollback places no service anew.
	var stranded []string
	if p.Kind != plan.Restore {
		stranded = lists.Filter(p.Services, func(name string) bool { return len(found.silentHosts) > 0 && len(p.reachableHostsOf(name)) == 0 })
	}

	withoutData := lists.Filter(p.project.All(), func(name string) bool {
		isLost := slices.Contains(p.Services, name) && p.Kind != plan.Restore && p.data.HasLostData(name)
		willStart := len(p.reachableHostsOf(name)) > 0 || slices.Contains(stranded, name)

		return slices.Contains(found.withoutData, name) || (isLost && willStart)
	})

	if len(found.silentHosts) > 0 && !p.Cluster.LacksQuorum() && len(lists.Intersect(withoutData, stranded)) == len(withoutData) {
		p.Refuse("to deploy to the other hosts, run: %s", retry.repeatCommand())
		if len(stranded) == 0 {
			return
		}
	}

	var steps []string
	if p.Cluster.LacksQuorum() {
		steps = append(steps, p.Cluster.Command("cluster recover"))
	}
	if hosts := lists.SortUnique(slices.Concat(found.hostsToRemove, lists.FlatMap(stranded, p.listHostsToRemove))); len(hosts) > 0 {
		steps = append(steps, p.Cluster.Command("cluster rm --force", hosts...))
	}
	if len(stranded) > 0 {
		steps = append(steps, fmt.Sprintf("in %s, move %s to the line of another host, and keep the lost host's line", p.project.FileName(), lists.Join(stranded)))
	}
	if len(withoutData) > 0 {
		steps = append(steps, retry.ListRestoreSteps(withoutData, p.project.SelectStartingClients(withoutData))...)
	} else {
		steps = append(steps, retry.repeatCommand())
	}

	lost := "the data"
	if len(withoutData) == 0 || len(found.silentHosts) > 0 {
		lost = cmp.Or(lists.Join(retry.Without), "a host")
	}
	p.Refuse("if %s is lost for good:\n%s", lost, plan.Numbered(steps))
}

// repeatCommand returns the refused deployment or rollback.
func (p *planner) repeatCommand() string {
	if p.Kind == plan.Restore {
		return p.RollbackCommand(p.project.Rollback.Services...)
	}

	return p.UpCommand("--without")
}
