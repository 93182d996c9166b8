package rollout

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/datamove"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/internal/cnm"
)

// An earlier version of a service can safely return to data that no later version has changed. This file records when a
// deployment first starts a container on that data, and lets a rollback check that nothing was written since.

// WrittenError says why a service's data may have changed.
type WrittenError struct{ Service, Reason string }

func (e *WrittenError) Error() string { return e.Service + " does not go back: " + e.Reason }

// FindWrite returns "" if a service's data on a host is known to be as it was at some time. Otherwise it returns a clause that
// completes "its new version may have converted its data, ".
func FindWrite(ctx context.Context, p *project.Project, h *fleet.Host, service string, since time.Time) string {
	paths, err := h.ListDataOf(p, service)

	var written string
	if err == nil && len(paths) > 0 && since.IsZero() {
		err = errors.New("the time of its first start is unknown")
	}
	if err == nil && len(paths) > 0 {
		written, err = h.Link.Agent.FindWritten(ctx, datamove.WriteQuery{Paths: paths, Since: since})
	}

	switch {
	case err != nil:
		return fmt.Sprintf("which %s cannot check: %v", h.Name, err)
	case written != "":
		return fmt.Sprintf("because %q on %s has changed", written, h.Name)
	default:
		return ""
	}
}

// stopIfUnwritten stops the containers that a rollback may replace only if their data is unchanged, and then checks that data. It
// stops them first because a database may write its new format only as it shuts down. If the check fails, the containers start again.
func (e *Executor) stopIfUnwritten(ctx context.Context, actions []plan.Action) error {
	for _, action := range actions {
		step, _ := action.(plan.Start) // other actions have no services

		for _, service := range step.Services {
			since, mustCheck := e.UnwrittenSince[project.Replica{Host: step.Host, Service: service}]
			if !mustCheck {
				continue
			}
			if err := e.stopAndCheck(ctx, e.Fleet.FindHost(step.Host), service, since); err != nil {
				return err
			}
		}
	}

	return nil
}

func (e *Executor) stopAndCheck(ctx context.Context, h *fleet.Host, service string, since time.Time) error {
	running := survey.ListIDs(survey.SelectRunning(h.ContainersOf(e.Project, service)))

	err := cnm.Wrap(h.Name, e.stopContainers(ctx, h, running))
	if err == nil {
		reason := FindWrite(ctx, e.Project, h, service, since)
		if reason == "" {
			return nil
		}
		err = &WrittenError{service, "its new version may have converted its data, " + reason}
	}

	for _, id := range running {
		if startErr := h.Do(ctx, http.MethodPost, fleet.ContainerPath(id)+"/start", nil); startErr != nil {
			return fmt.Errorf("%v\n%s: start %s again: %w", err, h.Name, service, startErr) //nolint:errorlint // not wrapped, so callers give up
		}
	}

	return err
}

// listFirstStarts returns the value for versions.Outcome.FirstStarts. A service's time is when the command first started one of its
// containers, or another container that uses its data, such as a migration job.
func (e *Executor) listFirstStarts() map[string]map[string]time.Time {
	starts := map[string]map[string]time.Time{}

	for _, h := range e.Fleet.Hosts {
		for _, service := range h.Services(e.Project.Name) {
			own, _ := h.ListDataOf(e.Project, service) // FindWrite reports that

			var times []time.Time
			for _, c := range h.ContainersOf(e.Project, h.Services(e.Project.Name)...) {
				other, _ := h.ListDataOf(e.Project, c.Service(e.Project.Name))
				if at := h.Gate.FindFirstStart(c.ID); !at.IsZero() && (c.Service(e.Project.Name) == service || overlap(own, other)) {
					times = append(times, at)
				}
			}
			if len(times) == 0 {
				continue
			}

			if starts[service] == nil {
				starts[service] = map[string]time.Time{}
			}
			starts[service][h.ID] = slices.MinFunc(times, time.Time.Compare)
		}
	}

	return starts
}

// overlap reports whether a path of one list contains a path of the other.
func overlap(some, others []string) bool {
	return slices.ContainsFunc(some, func(one string) bool {
		return slices.ContainsFunc(others, func(other string) bool { return project.PathsOverlap(one, other) })
	})
}
