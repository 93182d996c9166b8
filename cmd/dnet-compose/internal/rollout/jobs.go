package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/health"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/planner"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// This file stops the old version of a service before a job that shares its data, and starts it again if the deployment fails.

// stoppedForJob is a container that was stopped before a job.
type stoppedForJob struct {
	host      *fleet.Host
	container survey.Container
	// until says when the container may start again.
	until agent.JobGuard
}

// stopForJob stops those of an action's services that the command will replace, together with their sidecars. It selects them only
// now, because that may depend on the result of a build or a pull.
func (e *Executor) stopForJob(ctx context.Context, h *fleet.Host, action plan.StopForJob) error {
	step := plan.Start{Step: project.Step{Host: h.Name, Services: action.Services}, Verb: "up"}
	if err := errors.Join(e.watcher.Recheck(ctx), e.readHosts(ctx, []plan.Start{step})); err != nil {
		return err
	}

	var services []string
	for _, replaced := range planner.FindChanging(e.Project, e.overrides, &h.Facts, e.Options.Request, step, nil) {
		unit := e.Project.WithSidecars([]string{replaced})
		until := e.describeJobGuard(h, unit)

		for _, service := range unit {
			for _, c := range survey.SelectRunning(h.ContainersOf(e.Project, service)) {
				lists.AddOnce(&services, service)
				h.Gate.GuardUntil(service, until)
				e.stoppedForJob = append(e.stoppedForJob, stoppedForJob{host: h, container: c, until: until})
			}
		}
	}
	if len(services) == 0 {
		return nil
	}

	e.markChanged(h)

	return errors.Join(e.Compose.Run(ctx, h, "stop", e.Options.TimeoutFlag(), services), h.RefreshProject(ctx))
}

// describeJobGuard returns the condition on which some services may start again on a host.
func (e *Executor) describeJobGuard(h *fleet.Host, services []string) agent.JobGuard {
	until := agent.JobGuard{Jobs: lists.Filter(e.Project.All(), e.Project.IsJob)}

	for _, service := range services {
		for _, job := range until.Jobs {
			paths, err := h.ListDataSharedWith(e.Project, service, job)
			lists.AddOnce(&until.Paths, paths...)
			until.CannotCheck = until.CannotCheck || err != nil
		}
	}

	return until
}

// resumeAfterJob runs after a failure. It starts the containers that were stopped for a job and have not been replaced. Like the
// hosts' guards, it does so only if JobGuard.Check passes. The result is text to add to the command's error.
func (e *Executor) resumeAfterJob(ctx context.Context) (outcome error) {
	if ctx.Err() != nil {
		return nil //nolint:nilerr // after an interruption, the guards take over
	}

	var resumed []string
	for _, old := range e.stoppedForJob {
		h, service := old.host, old.container.Service(e.Project.Name)

		details, err := h.Inspect(ctx, old.container.ID)
		if !slices.Contains(survey.ListIDs(h.Containers), old.container.ID) || details.State.Status == "running" {
			continue
		}

		if err == nil {
			err = old.until.Check(ctx, h.Link.Docker, h.Link.Agent, e.Project.Name, details.State.FinishedAt)
		}
		if err == nil {
			err = startAgain(ctx, h, []survey.Container{old.container})
		}
		if err != nil {
			outcome = errors.Join(outcome, fmt.Errorf("%s: %s stays stopped: %w\nto start its old version anyway, run: %s", h.Name, service, err, e.formatResumeCommand(service)))
			continue
		}

		resumed = append(resumed, service)
		e.markChanged(h, service) // the rollback restores its files, if the job's step has replaced them
		outcome = errors.Join(outcome, fmt.Errorf("%s: the old version of %s runs again, because its data is unchanged", h.Name, service))
		e.watcher.ForgetStopped()
		e.watcher.Watch(&health.Watched{Host: h, Container: old.container, Started: true, MustSucceed: true})
	}
	e.stoppedForJob = nil

	if len(resumed) == 0 {
		return outcome
	}

	return errors.Join(outcome, e.watcher.AwaitServices(ctx, resumed)) // the command must not end while connections are held
}

// formatResumeCommand returns the command that starts the old version of a service without running its jobs.
func (e *Executor) formatResumeCommand(service string) string {
	if e.recorder != nil && e.recorder.FindRollbackTarget(service) != nil {
		return e.Options.RollbackCommand(service)
	}

	return e.Options.Command("restart", "--no-deps", service)
}
