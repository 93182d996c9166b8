package deploy

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/cmd/internal/command"
	"github.com/docker/libnetwork/internal/cnm"
)

// A rollback is an ordinary deployment with one more Compose file, which replaces some services with their recorded
// definitions.

// rollback is the return of some services to their previous good versions.
type rollback struct {
	*history
	job   *job
	found placement.Survey

	restorations []versions.Restoration
	// filesOnly lists the services that do not go back as a whole. Only their old containers get their files again.
	filesOnly []string
	// layout says what differs between the hosts.
	layout placement.Rollback
}

func (j *job) newRollback(hist *history, found placement.Survey) *rollback {
	r := &rollback{history: hist, job: j, found: found}
	r.layout.Untouched = map[placement.Replica]bool{}
	r.layout.Mounts = map[placement.Replica][]types.ServiceVolumeConfig{}

	return r
}

// rollBack implements the verb rollback.
func (j *job) rollBack(ctx context.Context) error {
	named := sortUnique(j.options.args)
	if err := j.project.placement.CheckNames(named...); err != nil {
		return err
	}
	if err := j.options.checkUpFlags(named); err != nil {
		return err
	}

	found, err := j.survey(ctx, scope{lock: true, cluster: true})
	if err != nil {
		return err
	}
	hist, err := j.readHistory(ctx)
	if err != nil {
		return err
	}

	services := named
	if len(named) == 0 {
		services = hist.record.LastChanged()
	}
	if err := hist.checkIsCurrent(services, j.options.Request); err != nil {
		return err
	}
	hist.dropForeign() // forget the stale versions of the services that the user has not named

	r := j.newRollback(hist, found)
	if err := r.addServices(ctx, services, len(named) > 0); err != nil {
		return err
	}

	e, err := r.deploy(ctx)
	if e == nil { // nothing was carried out
		return err
	}

	return e.summarize(err)
}

// addServices adds services to the rollback. A service that has a reason to stay is skipped with a note or, if the user
// has named the services, is an error. It is also an error if no service can be rolled back.
func (r *rollback) addServices(ctx context.Context, services []string, areNamed bool) error {
	for _, service := range services {
		reason := r.findReasonToStay(service, areNamed)
		if reason != "" && areNamed {
			return cnm.E("", cnm.Forbidden, fmt.Errorf("service %q cannot go back: %s", service, reason))
		}
		if reason != "" {
			r.notef("%s stays as it is: %s\n", service, reason)
			continue
		}

		if err := r.addService(ctx, service); err != nil {
			return cnm.E("", cnm.Forbidden, fmt.Errorf("service %q cannot go back: %w", service, err))
		}
	}

	if len(r.restorations) == 0 {
		return cnm.E("", cnm.NotFound, errors.New("the last deployment has changed nothing that can go back; "+
			"to return a service to its previous version, name it"))
	}

	return nil
}

// checkIsCurrent returns an error if the record is empty, or is stale because of a deployment from elsewhere. If the
// user has named services, foreign containers of other services do not count.
func (hist *history) checkIsCurrent(services []string, request placement.Request) error {
	advice := "restore the project's files, and run: " + request.Command("up")

	if len(hist.record.Services) == 0 {
		return cnm.E("", cnm.NotFound, fmt.Errorf("this host has recorded no deployment of project %s; %s", hist.project.Name, advice))
	}

	isAffected := func(service string) bool { return len(request.Named) == 0 || slices.Contains(services, service) }
	if hist.isSuperseded || slices.ContainsFunc(hist.foreign, isAffected) {
		return cnm.E("", cnm.Conflict, fmt.Errorf("project %s has been deployed from elsewhere since this host has recorded it; "+
			"roll back there, or %s", hist.project.Name, advice))
	}

	return nil
}

// findReasonToStay returns why a service must not be rolled back, or "" if it may be. By naming the service (isNamed),
// the user accepts the risk that its data has been converted.
func (r *rollback) findReasonToStay(service string, isNamed bool) string {
	from, to := r.record.Of(service).FindRollback()

	switch {
	case !r.project.hasService(service):
		return "the Compose file no longer has it"
	case to == nil:
		return "this host has recorded no earlier good version of it"
	case to.IsJob || from.IsJob || r.project.placement.IsJob(service):
		return "it is a job, and what it has done cannot be undone"
	case !isNamed && from.MayHaveConvertedData(to):
		return "its new version may have converted its data; if it has not, run: " + r.job.options.RollbackCommand(service)
	default:
		return ""
	}
}

// addService plans the return of a service to its previous good version, which must exist, on each of its hosts. It
// fails if the return would do harm, or if that version's mounted files were not kept.
func (r *rollback) addService(ctx context.Context, service string) error {
	from, to := r.record.Of(service).FindRollback()

	// The return must be safe both from the deployed version and from the one in the Compose file.
	for _, current := range []versions.Traits{from.Traits, r.project.placement.TraitsOf(service, nil)} {
		if err := current.CheckReturn(to.Traits); err != nil {
			return fmt.Errorf("%w; if you want that, edit the Compose file, and run: %s", err, r.job.options.Command("up"))
		}
	}

	// The user's files stay as they are, so each mount that has changed since must use its pin (a kept copy).
	changedMounts, err := r.findChangedMounts(ctx, r.fleet.local, to)
	if err != nil {
		return err
	}
	restoration := versions.Restoration{Service: service, Version: to, Pinned: changedMounts}

	for _, h := range r.fleet.hosts {
		if !r.project.placement.IsPlacedOn(h.Name, service) {
			continue
		}
		if err := r.addReplica(ctx, h, restoration); err != nil {
			return cnm.Wrap(h.Name, err)
		}
	}

	r.restorations = append(r.restorations, restoration)

	return nil
}

// deploy plans and runs the rollback as an "up", over the command's connections and under its lock. It returns the
// executor, which knows what has changed, or nil if it has failed before the first action.
func (r *rollback) deploy(ctx context.Context) (*executor, error) {
	var services []string
	for _, restoration := range r.restorations {
		services = append(services, restoration.Service)
		r.notef("%s goes back to its version of %s\n", restoration.Service, restoration.Marker())
	}

	r.layout.Services = services

	// Services that share a namespace or volumes with these keep their version, but must be recreated with them.
	services = r.project.placement.IncludeSharers(&r.layout, services)

	upJob, err := r.newJob(ctx, services)
	if err != nil {
		return nil, err
	}

	planned, err := upJob.planDeployment(ctx, services)
	if err != nil {
		return nil, err
	}
	if err := upJob.approve(ctx, planned.plan); err != nil {
		return nil, err
	}

	e := upJob.newExecutor()
	e.inputs = planned.inputs
	e.recorder = r

	err = e.execute(ctx, planned.plan.Actions)
	r.endRollout(upJob.signals.abort, err != nil)

	if err == nil && !upJob.options.dryRun {
		r.notef("the project's files are unchanged, so the next up deploys them again, with the newer images\n")
	}

	return e, err
}

// newJob returns a copy of the command's job that runs "up" for some services. Its project is loaded with one more
// Compose file, written here, which replaces the services' definitions with their earlier versions.
func (r *rollback) newJob(ctx context.Context, services []string) (*job, error) {
	j := r.job

	model, err := j.compose.render(ctx, services)
	if err != nil {
		return nil, err
	}

	// Policies are not rolled back, so the labels by which they select containers must keep their present values.
	policies, err := j.project.Policies()
	if err != nil {
		return nil, err
	}
	labels := placement.PolicyLabels(r.found, placement.Request{Policies: policies})

	path := filepath.Join(j.compose.scratch, "rollback.yaml")
	text := versions.ComposeFile(versions.Present{Name: j.project.Name, Model: model, PolicyLabels: labels}, r.restorations)
	if err := os.WriteFile(path, text, 0o600); err != nil {
		return nil, err
	}

	earlier, err := j.project.loadWith(ctx, path)
	if err != nil {
		return nil, cnm.Wrap("the earlier versions do not fit the project's files", err)
	}
	earlier.placement.Rollback = &r.layout

	compose := *j.compose
	compose.project = earlier

	upJob := *j
	upJob.options = j.options.forRollback(services)
	upJob.project = earlier
	upJob.compose = &compose

	return &upJob, nil
}

// begin records that the services are being rolled back, so that a repeated command has the same goal after an
// interruption.
func (r *rollback) begin(ctx context.Context) error {
	for _, restoration := range r.restorations {
		r.record.Of(restoration.Service).BeginRollback()
	}

	return r.beginRollout(ctx)
}

// confirm records that the services run their last good versions again, except for those that only got their files
// back.
func (r *rollback) confirm(context.Context, *executor) {
	for _, restoration := range r.restorations {
		if !slices.Contains(r.filesOnly, restoration.Service) {
			r.record.Of(restoration.Service).FinishRollback()
		}
	}
}

// recoverFrom repairs what it can after a failed "up", whose executor is failed. It rolls back the services that are
// configured for an automatic rollback, and restores the mounted files of the old containers that a failed start-first
// update has left serving. After an interruption it does neither. The result is text to add to the command's error (the
// outcome and advice), so it need not be nil on success.
func (r *rollback) recoverFrom(ctx context.Context, failed *executor) error {
	isInterrupted := ctx.Err() != nil
	const isNamed = false // the user has not asked for this rollback
	var advice error

	for _, service := range r.record.LastChanged() {
		past := r.record.Of(service)
		if past.Attempt == nil { // no host runs an unconfirmed version
			continue
		}

		rollsBackNow := r.project.placement.RollsBack(service) && !isInterrupted
		if reason := r.findReasonToStay(service, isNamed); reason != "" {
			if rollsBackNow {
				r.notef("%s stays as it is: %s\n", service, reason)
			}
			continue
		}
		if rollsBackNow {
			r.addOrWarn(ctx, service)
			continue
		}

		// A rollback is possible, but is left to the user.
		advice = errors.New("to return to the previous version, run: " + r.job.options.RollbackCommand())

		hasNewFiles := !slices.Equal(past.Attempt.Mounts, past.LastGood().Mounts)
		oldContainersSeeNewFiles := failed.keptOld == service && hasNewFiles
		if oldContainersSeeNewFiles && !isInterrupted {
			r.filesOnly = append(r.filesOnly, service)
			r.addOrWarn(ctx, service)
		}
	}

	return errors.Join(r.deployAfterFailure(ctx, failed), advice)
}

func (r *rollback) addOrWarn(ctx context.Context, service string) {
	if err := r.addService(ctx, service); err != nil {
		r.notef("warning: service %q cannot go back: %v\n", service, err)
	}
}

// deployAfterFailure runs the rollback that recoverFrom has prepared, if any. Even a success is returned as an error,
// such as "web is rolled back", because it becomes part of the failed command's message.
func (r *rollback) deployAfterFailure(ctx context.Context, failed *executor) error {
	if len(r.restorations) == 0 {
		return nil
	}

	e, err := r.deploy(ctx)
	if e != nil { // one summary covers both deployments
		for _, name := range e.changedHosts {
			failed.markChanged(r.fleet.findHost(name))
		}
	}
	if err != nil {
		return fmt.Errorf("the rollback has failed too: %w\nto try it again, run: %s",
			err, r.job.options.RollbackCommand(r.layout.Services...))
	}

	var outcome error
	for _, restoration := range r.restorations {
		format := "%s is rolled back"
		if slices.Contains(r.filesOnly, restoration.Service) {
			format = "the old version of %s has its old files again"
		}
		outcome = errors.Join(outcome, fmt.Errorf(format, restoration.Service))
	}

	return outcome
}

// forRollback returns the options of the "up" that deploys the earlier versions of some services. The user's flags for
// building, pulling and recreating do not apply to it.
func (o options) forRollback(services []string) options {
	upOptions := options{
		Request: placement.Request{
			Named:     services,
			Selectors: o.Selectors,
			LeaveData: o.LeaveData,
			Without:   o.Without,
			Scales:    o.Scales,
			Terminal:  o.Terminal,
			NoBuild:   true,
		},
		verb:         "up",
		args:         services,
		composeFlags: command.ComposeFlags{"timeout": o.composeFlags["timeout"]},
		dryRun:       o.dryRun,
		waitTimeout:  o.waitTimeout,
		stopTimeout:  o.stopTimeout,
	}
	upOptions.yes = o.yes || o.verb != "rollback" // the failed command has asked its questions

	return upOptions
}
