package deploy

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
)

// up plans a deployment, has the user approve it, and carries it out. If it fails after the project's Docker bridge
// networks have begun to be removed, the error lists the commands that bring them back.
func (j *job) up(ctx context.Context) error {
	services, err := j.project.placement.Select(j.options.args, !j.options.noDeps)
	if err != nil {
		return err
	}
	if err := j.options.checkUpFlags(services); err != nil {
		return err
	}
	if err := j.project.placement.CheckNames(slices.Concat(j.options.LeaveData, j.options.MoveData)...); err != nil {
		return err
	}

	d, err := j.planDeployment(ctx, services)
	if err != nil {
		return err
	}
	if err := j.approve(ctx, d.plan); err != nil {
		return err
	}
	j.noteDetachedMode(d.plan)

	e := j.newExecutor()
	e.inputs = d.inputs

	err = e.summarize(j.executeRelease(ctx, e, d))
	if err != nil && e.leftBridge {
		return fmt.Errorf("%w\nto go on, correct that and run the command again; to go back to Docker's bridge, run:\n%s",
			err, placement.Numbered(d.plan.WayBack))
	}

	return err
}

// deployment is the plan of a command, with the facts from which it was made.
type deployment struct {
	request placement.Request
	inputs  inputs
	found   placement.Survey
	plan    *placement.Plan
}

// planDeployment locks the project, surveys the hosts, and plans the "up" of some services.
func (j *job) planDeployment(ctx context.Context, services []string) (d deployment, err error) {
	d.inputs = j.project.readInputs(services)

	d.request = j.options.requestFor(services)
	if d.request.Policies, err = j.project.Policies(); err != nil {
		return d, err
	}

	d.found, err = j.survey(ctx, scope{lock: true, cluster: true, record: true, images: services, files: services, render: services})
	if err != nil {
		return d, err
	}

	j.describeDoubtfulData(ctx, d)
	if err := j.findKeptImages(ctx); err != nil {
		return d, err
	}

	// The hashes tell which containers Compose will recreate. Reading them costs less than the steps that would change
	// nothing, which they make it possible to skip.
	j.compose.readHashes(ctx, j.fleet.hosts, services)
	d.plan = j.project.placement.Up(d.found, d.request)
	d.plan.Questions = append(d.plan.Questions, j.listCheckoutQuestions(ctx, d.found.Record, services)...)

	return d, nil
}

// executeRelease runs a deployment and, if possible, records its versions. If it fails, it rolls back the services that
// are configured for that.
func (j *job) executeRelease(ctx context.Context, e *executor, d deployment) error {
	release, err := j.executeRecorded(ctx, e, d)
	if err == nil || release == nil {
		return err
	}

	return errors.Join(err, j.newRollback(d.found).recoverFrom(ctx, e))
}

// noteDetachedMode tells a user who has not chosen a mode that "up" differs from Compose's, at a project's first
// deployment.
func (j *job) noteDetachedMode(plan *placement.Plan) {
	startsContainers := !j.options.NoStart && !j.options.dryRun
	hasChosenMode := j.options.follow || j.options.composeFlags.IsSet("detach")

	hasContainers := slices.ContainsFunc(j.fleet.hosts, func(h *host) bool { return len(h.Services(j.project.Name)) > 0 })
	leavesBridge := len(plan.WayBack) > 0

	if startsContainers && !hasChosenMode && (!hasContainers || leavesBridge) {
		j.notef("the containers will run in the background, as with --detach; to see their logs, add --follow\n")
	}
}

// start implements start and restart.
func (j *job) start(ctx context.Context) error {
	verb := j.options.verb

	withDependencies := verb == "start"
	services, err := j.project.placement.Select(j.options.args, withDependencies)
	if err != nil {
		return err
	}
	if verb == "restart" && !j.options.noDeps {
		services = j.project.placement.WithRestarted(services) // add the dependents that have "restart: true"
	}

	found, err := j.survey(ctx, scope{lock: true, record: true, files: services})
	if err != nil {
		return err
	}

	request := j.options.requestFor(services)
	plan := j.project.placement.Restart(found, request, verb)
	if err := j.approve(ctx, plan); err != nil {
		return errors.Join(j.fleet.unreachableError(), err)
	}

	e := j.newExecutor()
	_, err = j.executeRecorded(ctx, e, deployment{request: request, found: found, plan: plan})

	return errors.Join(j.fleet.unreachableError(), e.summarize(err))
}
