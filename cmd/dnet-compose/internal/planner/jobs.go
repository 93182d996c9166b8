package planner

import (
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// planStopsForJob plans to stop the old versions that would otherwise write to a job's data while it runs. A migration would miss
// those writes. The other services that wait for the job keep serving.
func (p *planner) planStopsForJob(jobHost, job string) {
	if !p.project.IsJob(job) || p.NoStart {
		return
	}

	for _, h := range p.ListedHosts() {
		services := lists.Filter(p.project.ServicesOn(h.Name, p.changing), func(name string) bool {
			if p.project.IsJob(name) || !p.needs.comesAfter(name, job) || !p.isReplacedOn(h, name) {
				return false
			}

			// A volume that is not on the host's disk, such as one on NFS, may be the same on all hosts.
			paths, err := h.ListDataSharedWith(p.project, name, job)
			sharesData := err != nil || (len(paths) > 0 && h.Name == jobHost)

			return sharesData && slices.ContainsFunc(h.ContainersOf(p.project, name), survey.Container.Running)
		})

		if len(services) > 0 {
			p.planAwaitServers(services)
			p.Add(plan.StopForJob{Host: h.Name, Job: job, Services: services})
		}
	}
}

// isReplacedOn reports whether "up" may recreate a container of a service on a host.
func (p *planner) isReplacedOn(h *survey.Facts, service string) bool {
	return slices.ContainsFunc(p.forecast(h, service, plan.Start{Verb: "up"}), func(f plan.Forecast) bool { return f.Outcome == plan.Recreated })
}

// checkJobsCanRun refuses to replace a container that requires a job if all of that job's hosts are skipped. The new version would
// start without its migration.
func (p *planner) checkJobsCanRun() {
	for _, name := range p.Services {
		job := p.findLeftOutJob(name)
		isReplaced := func(h *survey.Facts) bool { return p.isReplacedOn(h, name) }

		if job != "" && p.Kind == plan.Deploy && !p.project.IsJob(name) && slices.ContainsFunc(p.reachableHostsOf(name), isReplaced) {
			p.Refuse("service %q requires the job %q, whose host is left out; in %s, move the job to another host, or to deploy without the job, run: %s",
				name, job, p.project.FileName(), p.Command(slices.Concat([]string{"up", "--no-deps"}, plan.RepeatFlag("--without", p.Without), []string{name})...))
		}
	}
}

// findLeftOutJob returns a job of the command that a service requires, directly or through other jobs, and that cannot run because
// none of its hosts is reachable. It returns "" if there is none.
func (p *planner) findLeftOutJob(service string) string {
	dependsOn := p.project.Services[service].DependsOn

	for _, job := range lists.Intersect(p.Services, lists.SortedKeys(dependsOn)) {
		if !dependsOn[job].Required || dependsOn[job].Condition != types.ServiceConditionCompletedSuccessfully {
			continue
		}
		if len(p.reachableHostsOf(job)) == 0 {
			return job
		}
		if earlier := p.findLeftOutJob(job); earlier != "" {
			return earlier
		}
	}

	return ""
}
