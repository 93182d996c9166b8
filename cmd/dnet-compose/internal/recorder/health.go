package recorder

import (
	"context"
	"maps"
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
			if !isUnknown && r.isServing(c, latest, balanced) && !r.lacksPort(h, c, latest) {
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

// lacksPort reports whether a failed deployment has left a container without a health check that does not listen as its
// predecessor did.
func (r *Recorder) lacksPort(h *fleet.Host, c survey.Container, latest fleet.Details) bool {
	expected := r.Plan.Readiness.Expect(&h.Facts, c.Service(r.Project.Name))
	ports, isKnown := h.Listening[c.ID]

	return expected.IsOwed && isKnown && latest.State.Health.Status == "" && expected.FindMissing(ports, latest.Config.ExposedPorts) != ""
}

// noteListening records where the command's services listen, for the next command if this one fails.
func (r *Recorder) noteListening() {
	for _, service := range r.Request.Services {
		listening := map[string][]string{}
		maps.Copy(listening, r.record.Of(service).Listening)

		for _, h := range r.Survey.HostsOf(r.Project, service) {
			if expected := r.Plan.Readiness.Expect(h, service); expected.MustListen() {
				listening[h.ID] = expected.Former
			}
		}
		r.record.Of(service).Listening = listening
	}
}

func (r *Recorder) forgetListening() {
	for _, service := range r.Request.Services {
		r.record.Of(service).Listening = nil
	}
}
