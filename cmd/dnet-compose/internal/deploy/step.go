package deploy

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/internal/cnm"
)

// stepRun is a step that is being carried out.
type stepRun struct {
	placement.Start
	host *host
	// before has the step's containers as it found them.
	before []placement.Container
	// named lists the services in the step's heading. Without any, the step needs no run of Compose.
	named []string
	// sharesOutput is true if other steps run at the same time.
	sharesOutput bool

	// replaced has the IDs of the old containers that still run, though Compose believes them removed.
	replaced []string
	// ended is when Compose had finished.
	ended time.Time
	// isUnread is true if the host's containers could not be read after the run.
	isUnread bool
}

func (run *stepRun) runsCompose() bool { return len(run.named) > 0 }

// runStep runs Compose for some services on one host, and reads the host's containers again, also after a failure. After
// a successful "up", it restarts the containers whose dependencies were recreated. The steps of a group call it
// concurrently, so it changes only run and its host.
func (e *executor) runStep(ctx context.Context, run *stepRun) error {
	if !run.runsCompose() {
		return nil
	}

	// In a start-first step, the host's gate fakes the removal of the running containers.
	if run.KeepOld {
		run.host.spareServing(run.before)
	}
	defer func() {
		run.replaced = run.host.gate.endSparing()
		run.ended = time.Now()
	}()

	if err := e.runCompose(ctx, run, e.options.stepFlags(run.Start)); err != nil {
		return err
	}
	if run.Verb != "up" || e.options.NoStart {
		return nil
	}

	return e.restartDependents(ctx, run)
}

// markMovedAsRecreated adds the services that a step brings from another host to e.recreated, so that their dependents
// restart as after any other replacement.
func (e *executor) markMovedAsRecreated(h *host, step placement.Start) {
	for _, change := range step.Changes {
		if change.Moves && !e.options.NoRecreate {
			e.recreated = append(e.recreated, placement.Replica{Host: h.Name, Service: change.Service})
		}
	}
}

// runCompose runs a step's verb with some flags, and reads the host's containers again, also after a failure.
func (e *executor) runCompose(ctx context.Context, run *stepRun, flags []string) error {
	runVerb := e.compose.runWithoutHeading
	if run.sharesOutput {
		runVerb = e.compose.runWithHostPrefix
	}
	err := runVerb(ctx, run.host, run.Verb, flags, run.Services)

	refreshErr := run.host.refreshContainers(ctx)
	run.isUnread = refreshErr != nil

	return cmp.Or(err, cnm.Wrap(run.host.Name, refreshErr))
}

// restartDependents implements "restart: true" of depends_on across steps; within one step, Compose does that itself.
// It restarts the step's services that have kept running although an earlier step has recreated a dependency of theirs.
func (e *executor) restartDependents(ctx context.Context, run *stepRun) error {
	h := run.host

	var toRestart []string
	for _, c := range selectRunning(run.before) {
		replica := placement.Replica{Host: h.Name, Service: c.Service(e.project.Name)}
		restartsAfter := func(dependency placement.Replica) bool {
			return e.project.placement.RestartsAfter(replica, dependency)
		}

		// A container that this step has stopped or replaced needs no further restart.
		if slices.ContainsFunc(e.recreated, restartsAfter) && !h.gate.wasAskedToStop(c.ID) {
			toRestart = append(toRestart, replica.Service)
		}
	}
	if len(toRestart) == 0 {
		return nil
	}

	if run.KeepOld { // a restart would leave the service without a container for a moment
		return e.runCompose(ctx, run, append(e.options.stepFlags(run.Start), "--force-recreate"))
	}

	return e.compose.run(ctx, h, "restart", append(e.options.timeoutFlag(), "--no-deps"), sortUnique(toRestart))
}

// watchStep compares a step's containers with those from before it. It records which services have changed or were
// recreated, hands the containers to the watcher, and reports whether any has changed. stopped has the IDs of the
// containers that the step's group has stopped. The old containers that a start-first step has kept are not watched.
func (e *executor) watchStep(run *stepRun, stopped []string) (changed bool) {
	h := run.host
	before := run.before
	after := e.project.containersOn(h, run.Services...)
	wasRunning := listIDs(selectRunning(before))

	if run.isUnread { // it may have changed
		e.markChanged(h)
	}

	var changedServices []string
	for _, c := range before {
		if isRemoved := !slices.Contains(listIDs(after), c.ID); isRemoved {
			changedServices = append(changedServices, c.Service(e.project.Name))
		}
	}

	for _, c := range after {
		if slices.Contains(run.replaced, c.ID) {
			continue
		}

		service := c.Service(e.project.Name)
		isNew := !slices.Contains(listIDs(before), c.ID)
		wasStopped := slices.Contains(stopped, c.ID)

		// The step has started each container that was not running before, and restarted each one that it has stopped.
		// An old container that was down and is down again, such as a finished job, does not count as a change.
		started := !slices.Contains(wasRunning, c.ID) || wasStopped
		hasComeUp := started && c.Running()

		if isNew || hasComeUp || wasStopped {
			changedServices = append(changedServices, service)
		}
		if isNew && e.hasPredecessor(c, before) {
			e.recreated = append(e.recreated, placement.Replica{Host: h.Name, Service: service})
		}

		mustSucceed := started || len(run.replaced) > 0 // a start-first update needs all remaining containers healthy
		e.watcher.watch(&watched{host: h, container: c, started: started, startedBy: run.ended, mustSucceed: mustSucceed})
	}

	if len(changedServices) > 0 {
		e.markChanged(h, changedServices...)
	}

	return len(changedServices) > 0
}

// hasPredecessor reports whether a new container takes the place of one of the earlier containers.
func (e *executor) hasPredecessor(c placement.Container, earlier []placement.Container) bool {
	return slices.ContainsFunc(earlier, func(old placement.Container) bool {
		sameService := old.Service(e.project.Name) == c.Service(e.project.Name)
		return sameService && old.Labels[placement.LabelNumber] == c.Labels[placement.LabelNumber]
	})
}

// publishChanges passes published ports on to the new containers, and waits until all hosts can resolve their names.
func (e *executor) publishChanges(ctx context.Context) error {
	if e.options.verb == "up" {
		if _, err := e.releasePorts(ctx); err != nil { // verify reports the conflicts that remain at the end
			return err
		}
	}
	if !e.options.NoStart {
		e.fleet.waitForCluster(ctx)
	}

	return nil
}

// awaitHealth waits until the services' containers from earlier steps are ready, before the rollout stops further
// replicas. If a remaining action may disturb a service, even its containers that were failing before the command must
// recover: they may come from a failed update, which would otherwise spread.
func (e *executor) awaitHealth(ctx context.Context, wait placement.AwaitHealth) error {
	if err := e.watcher.awaitServices(ctx, wait.Services); err != nil {
		return err
	}

	err := e.watcher.awaitRecovery(ctx, func(service string) bool {
		mayBeDisturbed := slices.Contains(wait.Services, service) && placement.MayDisturb(e.remaining, service)
		return mayBeDisturbed || slices.Contains(wait.MustRecover, service)
	})
	if err != nil {
		return err
	}

	return e.watcher.awaitTrial(ctx, e.listNextToStop())
}

func selectRunning(containers []placement.Container) []placement.Container {
	var running []placement.Container
	for _, c := range containers {
		if c.Running() {
			running = append(running, c)
		}
	}

	return running
}
