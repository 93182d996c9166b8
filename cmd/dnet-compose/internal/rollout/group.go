package rollout

import (
	"context"
	"errors"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fanout"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/planner"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// runGroup runs a step, at once with the following steps of its group, and hands their containers to the watcher, even
// if Compose fails. Only a start-first service has groups of several steps. Such a service's group also waits for the
// new containers, and then removes either all old or all new ones. Other steps leave the wait to a later action.
func (e *Executor) runGroup(ctx context.Context, first plan.Start) error {
	var steps []plan.Start
	steps, e.remaining = plan.SplitGroup(slices.Concat([]plan.Action{first}, e.remaining))

	// Go no further if a container from an earlier step has failed since it was found ready.
	if err := e.watcher.Recheck(ctx); err != nil {
		return err
	}

	runs, err := e.prepareRuns(ctx, steps)
	if err != nil {
		return err
	}

	failure := e.runAndWatch(ctx, runs)

	service := first.Services[0] // a start-first step has only one
	updates := lists.Map(runs, func(run *stepRun) startFirstUpdate {
		return startFirstUpdate{host: run.host, service: service, before: run.before, replaced: run.replaced}
	})
	if slices.ContainsFunc(runs, func(run *stepRun) bool { return len(run.replaced) > 0 }) {
		return e.finishStartFirst(ctx, updates, failure)
	}

	oldStillServes := slices.ContainsFunc(runs, func(run *stepRun) bool {
		return run.KeepOld && len(survey.SelectRunning(run.before)) > 0
	})
	if failure != nil && oldStillServes { // Compose could not even create the new container
		e.KeptOld = service
	}

	return failure
}

// prepareRuns reads the present state of a group's hosts, and finds out what each step changes.
func (e *Executor) prepareRuns(ctx context.Context, steps []plan.Start) ([]*stepRun, error) {
	if err := e.readHosts(ctx, steps); err != nil {
		return nil, err
	}

	var runs []*stepRun
	for _, step := range steps {
		h := e.Fleet.FindHost(step.Host)
		e.markMovedAsRecreated(h, step)

		runs = append(runs, &stepRun{
			Start:        step,
			host:         h,
			before:       h.ContainersOf(e.Project, step.Services...),
			named:        e.findServicesToName(step, e.recreated),
			protected:    e.findProtected(step),
			sharesOutput: len(steps) > 1,
			install:      e.awaitingStop[h.ID],
		})
		delete(e.awaitingStop, h.ID)
	}

	return runs, nil
}

// findServicesToName returns the services for a step's heading: those that it may change. It returns none if the step
// needs no run of Compose. recreated lists the replicas that earlier steps have replaced.
func (e *Executor) findServicesToName(step plan.Start, recreated []project.Replica) []string {
	facts := &e.Fleet.FindHost(step.Host).Facts

	changing := planner.FindChanging(e.Project, e.overrides, facts, e.Options.Request, step, recreated)
	if len(changing) == 0 && planner.NeedsComposeAnyway(e.Project, facts, step) {
		return step.Services
	}

	return changing
}

// findProtected returns the services of a step that Compose must not recreate.
func (e *Executor) findProtected(step plan.Start) planner.Protection {
	return planner.FindProtected(e.Project, e.overrides, &e.Fleet.FindHost(step.Host).Facts, e.Options.Request, step, e.recreated)
}

// runAndWatch runs Compose on a group's hosts at once, and hands the containers to the watcher.
func (e *Executor) runAndWatch(ctx context.Context, runs []*stepRun) error {
	e.announceGroup(runs)

	status := e.BeginWait()
	if len(runs) > 1 { // otherwise Compose draws on the terminal itself
		status.Show("docker compose is starting " + runs[0].Services[0])
	}
	errs := fanout.Each(runs, len(runs), func(_ int, run *stepRun) error { return e.runStep(ctx, run) })
	status.End()

	stopped := e.watcher.ForgetStopped()
	var changed bool
	for i, run := range runs {
		e.noteInstalled(run)
		changed = e.watchStep(run, stopped) || changed
		if errs[i] != nil {
			e.HasFailedStep = e.HasFailedStep || !run.isUnread
			e.watcher.ShowFailedLogs(ctx, run.host, run.Services)
		}
	}

	if err := errors.Join(errs...); err != nil || !changed {
		return err
	}

	return e.publishChanges(ctx)
}

// announceGroup prints a group's position in the rollout, and a heading for each of its runs of Compose.
func (e *Executor) announceGroup(runs []*stepRun) {
	if !slices.ContainsFunc(runs, (*stepRun).runsCompose) {
		return
	}

	e.position++
	if e.position > e.lastPosition { // at the first group, or if a container has stopped since
		e.lastPosition = e.position + e.countLaterGroups(runs)
	}
	e.Notef("step %d of %d\n", e.position, e.lastPosition)

	for _, run := range runs {
		if run.runsCompose() {
			e.Compose.PrintHeading(run.host, run.Verb, run.named)
		}
	}
}

// countLaterGroups predicts how many groups will run Compose after the current one.
func (e *Executor) countLaterGroups(current []*stepRun) (count int) {
	recreated := slices.Clone(e.recreated)
	addRecreated := func(host string, services []string) {
		for _, service := range services {
			recreated = append(recreated, project.Replica{Host: host, Service: service})
		}
	}
	for _, run := range current {
		addRecreated(run.Host, run.named)
	}

	var groupRunsCompose bool
	for _, action := range e.remaining {
		step, isStep := action.(plan.Start)
		if !isStep {
			continue
		}

		named := e.findServicesToName(step, recreated)
		addRecreated(step.Host, named)

		groupRunsCompose = groupRunsCompose || len(named) > 0
		if groupRunsCompose && !step.RunsWithNext {
			count++
			groupRunsCompose = false
		}
	}

	return count
}
