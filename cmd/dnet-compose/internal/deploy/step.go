package deploy

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/internal/cnm"
)

// runStep runs Compose for some services on one host, and hands their containers to the watcher, even if Compose fails.
// A start-first step (step.KeepOld) also waits for the new containers, and then removes either the old or the new ones.
// Other steps leave the wait to a later action.
func (e *executor) runStep(ctx context.Context, h *host, step placement.Start) error {
	// Go no further if a container from an earlier step has failed since it was found ready.
	if err := e.watcher.recheck(ctx); err != nil {
		return err
	}
	if err := e.checkTags(ctx, h, step); err != nil {
		return err
	}

	before := e.project.containersOn(h, step.Services...)

	// In a start-first step, which has only one service, the host's gate fakes the removal of the running containers.
	if step.KeepOld {
		h.spareServing(before)
	}

	e.markMovedAsRecreated(h, step)

	stepErr := e.runCompose(ctx, h, step, before)
	replaced := h.gate.endSparing() // the old containers that still run, though Compose believes them removed

	changed := e.watchStep(h, step, before, replaced)
	if stepErr != nil {
		e.watcher.showFailedLogs(ctx, h, step.Services)
	} else if changed {
		stepErr = e.publishChanges(ctx)
	}

	if len(replaced) > 0 {
		update := startFirstUpdate{host: h, service: step.Services[0], before: before, replaced: replaced}
		return e.finishStartFirst(ctx, update, stepErr)
	}

	oldStillServes := step.KeepOld && len(selectRunning(before)) > 0
	if stepErr != nil && oldStillServes { // Compose could not even create the new container
		e.keptOld = step.Services[0]
	}

	return stepErr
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

// runCompose runs a step's verb, and reads the host's containers again, also after a failure. After a successful "up",
// it restarts the containers whose dependencies were recreated. before has the step's containers from before the run.
func (e *executor) runCompose(ctx context.Context, h *host, step placement.Start, before []placement.Container) error {
	err := e.compose.run(ctx, h, step.Verb, e.options.stepFlags(step), step.Services)

	if refreshErr := h.refreshContainers(ctx); refreshErr != nil {
		e.markChanged(h) // it may have changed
		return cmp.Or(err, cnm.Wrap(h.Name, refreshErr))
	}
	if err != nil {
		return err
	}
	if step.Verb != "up" || e.options.NoStart {
		return nil
	}

	return e.restartDependents(ctx, h, step, before)
}

// restartDependents implements "restart: true" of depends_on across steps; within one step, Compose does that itself.
// It restarts the step's services that have kept running although an earlier step has recreated a dependency of theirs.
func (e *executor) restartDependents(
	ctx context.Context, h *host, step placement.Start, before []placement.Container,
) error {
	var toRestart []string
	for _, c := range selectRunning(before) {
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

	if step.KeepOld { // a restart would leave the service without a container for a moment
		flags := append(e.options.stepFlags(step), "--force-recreate")
		err := e.compose.run(ctx, h, "up", flags, step.Services)
		return errors.Join(err, cnm.Wrap(h.Name, h.refreshContainers(ctx)))
	}

	return e.compose.run(ctx, h, "restart", append(e.options.timeoutFlag(), "--no-deps"), sortUnique(toRestart))
}

// watchStep compares a step's containers with those from before it. It records which services have changed or were
// recreated, hands the containers to the watcher, and reports whether any has changed. replaced has the IDs of the old
// containers that a start-first step has kept running, which are not watched.
func (e *executor) watchStep(
	h *host, step placement.Start, before []placement.Container, replaced []string,
) (changed bool) {
	stopped := e.watcher.forgetStopped()
	after := e.project.containersOn(h, step.Services...)
	wasRunning := listIDs(selectRunning(before))

	var changedServices []string
	for _, c := range before {
		if isRemoved := !slices.Contains(listIDs(after), c.ID); isRemoved {
			changedServices = append(changedServices, c.Service(e.project.Name))
		}
	}

	for _, c := range after {
		if slices.Contains(replaced, c.ID) {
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

		mustSucceed := started || len(replaced) > 0 // a start-first update needs all remaining containers healthy
		e.watcher.watch(&watched{host: h, container: c, started: started, mustSucceed: mustSucceed})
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
func (e *executor) awaitHealth(ctx context.Context, services []string) error {
	if err := e.watcher.awaitServices(ctx, services); err != nil {
		return err
	}

	return e.watcher.awaitRecovery(ctx, func(service string) bool {
		return slices.Contains(services, service) && placement.MayDisturb(e.remaining, service)
	})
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
