package rollout

import (
	"context"
	"errors"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fanout"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/internal/cnm"
)

// Most steps of a deployment change nothing, and only confirm that their containers are healthy. One after another, they would cost
// several round trips for each host, so consecutive ones are checked at once.

// idleActions is a series of steps that need no run of Compose, with the actions between them.
type idleActions struct {
	// count is the number of all these actions.
	count    int
	steps    []plan.Start
	installs []plan.InstallFiles
	// healthWaits and dependencies are the waits between the steps.
	healthWaits  []plan.AwaitHealth
	dependencies []plan.Dependency
}

// findIdle returns the leading remaining actions that change nothing, judged by the containers as they were last read. The result ends
// with a whole group of steps.
func (e *Executor) findIdle() (idle idleActions) {
	// A container that is still starting can take long, and the hosts must be read again after that wait.
	mayWait := !e.watcher.HasStarting()

	var seen idleActions
	for _, action := range e.remaining {
		seen.count++

		switch a := action.(type) {
		case plan.InstallFiles:
			if len(a.Changes)+len(a.Changed) > 0 {
				return idle
			}
			seen.installs = append(seen.installs, a)
		case plan.Start:
			if len(e.findServicesToName(a, e.recreated)) > 0 || slices.ContainsFunc(a.Forecasts, func(f plan.Forecast) bool { return f.Moves }) {
				return idle
			}
			if seen.steps = append(seen.steps, a); !a.RunsWithNext {
				idle = seen
			}
		case plan.AwaitHealth:
			if !mayWait || len(seen.steps) == 0 {
				return idle
			}
			seen.healthWaits = append(seen.healthWaits, a)
		case plan.AwaitDependencies:
			if !mayWait || len(seen.steps) == 0 {
				return idle
			}
			seen.dependencies = append(seen.dependencies, a.Dependencies...)
		default:
			return idle
		}
	}

	return idle
}

// runIdle carries out the first of the remaining actions if they change nothing, and reports whether there were any.
func (e *Executor) runIdle(ctx context.Context) (hasRun bool, _ error) {
	planned := e.findIdle()
	if len(planned.steps) < 2 || e.Options.DryRun {
		return false, nil
	}

	if err := e.watcher.Recheck(ctx); err != nil {
		return false, err
	}
	if err := e.readHosts(ctx, planned.steps); err != nil {
		return false, err
	}

	idle := e.findIdle() // a container may have stopped since it was last read
	if idle.count == 0 || idle.count > planned.count {
		return false, nil
	}
	e.remaining = e.remaining[idle.count:]

	if err := e.installUnchanged(ctx, idle.installs); err != nil {
		return true, err
	}
	for _, step := range idle.steps {
		h := e.Fleet.FindHost(step.Host)
		e.watchStep(&stepRun{Start: step, host: h, before: h.ContainersOf(e.Project, step.Services...)}, nil)
	}

	return true, e.awaitAfterIdle(ctx, idle)
}

// installUnchanged makes the hosts record the present state of mounts that get no new files.
func (e *Executor) installUnchanged(ctx context.Context, installs []plan.InstallFiles) error {
	hosts := e.Fleet.FindHosts(lists.SortUnique(lists.Map(installs, func(a plan.InstallFiles) string { return a.Host })))

	errs := fleet.ForEachHost(hosts, func(_ int, h *fleet.Host) error {
		own := lists.Filter(installs, func(a plan.InstallFiles) bool { return a.Host == h.Name })
		return e.installMounts(ctx, h, lists.SortUnique(lists.FlatMap(own, func(a plan.InstallFiles) []string { return a.Roots })))
	})
	if err := errors.Join(errs...); err != nil {
		return err
	}

	for _, install := range installs {
		id := e.Fleet.FindHost(install.Host).ID
		e.gotFiles[id] = append(e.gotFiles[id], install.Services...)
	}

	return nil
}

// awaitAfterIdle does the waits between some idle steps, each only once.
func (e *Executor) awaitAfterIdle(ctx context.Context, idle idleActions) error {
	var wait plan.AwaitHealth
	for _, a := range idle.healthWaits {
		lists.AddOnce(&wait.Services, a.Services...)
		lists.AddOnce(&wait.Optional, a.Optional...)
		lists.AddOnce(&wait.MustRecover, a.MustRecover...)
	}
	if err := e.awaitHealth(ctx, wait); err != nil {
		return err
	}

	var dependencies []plan.Dependency
	for _, dependency := range idle.dependencies {
		if !slices.ContainsFunc(dependencies, dependency.Equal) {
			dependencies = append(dependencies, dependency)
		}
	}

	return e.watcher.AwaitDependencies(ctx, dependencies)
}

// readHosts reads the project's containers on the hosts of some steps, and checks that the tags of their images have not moved.
func (e *Executor) readHosts(ctx context.Context, steps []plan.Start) error {
	hosts := e.Fleet.FindHosts(lists.SortUnique(lists.Map(steps, func(step plan.Start) string { return step.Host })))

	return errors.Join(fleet.ForEachHost(hosts, func(_ int, h *fleet.Host) error {
		// start and restart create no container, so the tags do not matter to them.
		creating := lists.Filter(steps, func(step plan.Start) bool { return step.Host == h.Name && step.Verb == "up" })
		services := lists.FlatMap(creating, func(step plan.Start) []string { return step.Services })

		return fanout.Run(
			func() error { return e.Images.CheckTags(ctx, h, services) },
			func() error { return cnm.Wrap(h.Name, h.RefreshProject(ctx)) },
		)
	})...)
}
