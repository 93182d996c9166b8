package recorder

import (
	"context"
	"slices"
	"sync"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fanout"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/readiness"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/httpapi"
)

// findHealthy returns those of the command's services whose replicas all have the current version, and work. For a service
// that has been stopped, its last run counts.
func (r *Recorder) findHealthy(ctx context.Context) []string {
	alike := slices.DeleteFunc(slices.Clone(r.Request.Services), func(service string) bool {
		return !r.store.IsEverywhere(service, r.record.Of(service).Current) || r.Project.IsJob(service)
	})

	serving, failed := r.judgeServices(ctx, alike)

	return slices.DeleteFunc(alike, func(service string) bool {
		current := r.record.Of(service).Current
		return failed[service] || current.IsJob || (!serving[service] && !current.HasWorked)
	})
}

// judgeServices inspects the containers of some services once. It returns the set of the services with a container that
// serves, and the set of those with a container that has failed.
func (r *Recorder) judgeServices(ctx context.Context, services []string) (serving, failed map[string]bool) {
	listBalanced := sync.OnceValues(func() ([]httpapi.BalancedService, error) {
		return r.fleet.Daemon.BalancedServices(ctx, fleet.AllNetworks)
	})

	var mu sync.Mutex
	serving = map[string]bool{}
	failed = map[string]bool{}

	fleet.ForEachHost(r.fleet.Hosts, func(_ int, h *fleet.Host) error {
		fanout.Each(h.ContainersOf(r.Project, services...), fleet.MaxRequests, func(_ int, c survey.Container) error {
			balanced, balancedErr := listBalanced()
			latest, err := h.Inspect(ctx, c.ID)
			if err == nil && latest.State.IsStopped() {
				return nil
			}

			mu.Lock()
			defer mu.Unlock()

			isUnknown := err != nil || (balancedErr != nil && c.Labels[project.LabelService] != "")
			if !isUnknown && r.isServing(c, latest, balanced) {
				serving[c.Service(r.Project.Name)] = true
			} else {
				failed[c.Service(r.Project.Name)] = true
			}
			return nil
		})
		return nil
	})

	return serving, failed
}

// isServing reports whether an inspected container is ready. One that crashes again and again may be running at this moment,
// so a recent restart counts against it.
func (r *Recorder) isServing(c survey.Container, latest fleet.Details, balanced []httpapi.BalancedService) bool {
	progress, _ := r.Plan.Readiness.Progress(c, latest.State, balanced)
	isReady := progress == readiness.Done || progress == readiness.Running || progress == readiness.NotListening
	hasJustRestarted := latest.RestartCount > 0 && latest.Uptime < readiness.ProofTime

	return isReady && !hasJustRestarted
}
