// Package rollout carries out the actions of a plan, mostly by running Docker Compose for one host at a time.
package rollout

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/cmdline"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/compose"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/console"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/delivery"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/health"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/override"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/record"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/recorder"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/internal/cnm"
)

// Executor carries out the actions of a plan.
type Executor struct {
	Config
	overrides *override.Set
	Images    *delivery.Provider
	watcher   *health.Watcher
	// recorder is nil if the command records no versions.
	recorder *recorder.Recorder

	// successions says, by service, what takes the place of a stopped container.
	successions map[string]survey.Succession

	// formerServices holds the values of the label "dnet.service" that the project's containers had before the first
	// action.
	formerServices []string
	// remaining lists the actions that follow the current one.
	remaining []plan.Action
	// changedHosts lists the hosts whose containers or files have changed so far.
	changedHosts []string
	// changedServices lists the services of these containers and files.
	changedServices []string
	// gotFiles lists, by the ID of the host, the services whose mounted files are in place there.
	gotFiles map[string][]string
	// awaitingStop maps the ID of a host to the files that its next step installs.
	awaitingStop map[string]*plan.InstallFiles
	// writtenMounts lists the mounts in which installUnlessWritten has found data. The steps of a group add to it concurrently.
	writtenMounts   []string
	writtenMountsMu sync.Mutex
	// recreated lists the replicas whose containers Compose has replaced.
	recreated []project.Replica
	// stoppedForMove lists the replicas that were stopped so that their data could be copied.
	stoppedForMove []project.Replica
	// stoppedForJob lists the containers that the current indivisible actions have stopped before a job.
	stoppedForJob []stoppedForJob
	// LeftBridge is true once the project has begun to leave Docker's bridge networks.
	LeftBridge bool
	// KeptOld is the service whose old containers still serve after a failed start-first update, or is empty.
	KeptOld string
	// HasFailedStep is true once a run of Compose has failed to replace or start containers.
	HasFailedStep bool
	// UnwrittenSince maps replicas to times. A rollback may replace such a replica only if its data has not changed since then.
	UnwrittenSince map[project.Replica]time.Time
	// position counts the groups of steps that have run Compose, and lastPosition is their expected number.
	position, lastPosition int
}

// Config holds the parts of a command with which an executor works.
type Config struct {
	*console.Console
	Options cmdline.Options
	Project *project.Project
	Fleet   *fleet.Fleet
	Compose *compose.Runner
	Signals *console.Interruption
	// Store is nil if the survey has not read the project's record.
	Store *record.Store
	// Inputs must not change while steps remain. It is nil for a command that deploys no new version.
	Inputs Inputs
	// Began is the start of the command.
	Began time.Time
}

// NewExecutor returns an executor for the actions of a plan, on the hosts as the survey has found them.
func NewExecutor(planned *plan.Plan, config Config) *Executor {
	config.Compose = config.Compose.WithOverrides(planned.Overrides)

	e := &Executor{Config: config, overrides: planned.Overrides, gotFiles: map[string][]string{}}
	e.successions = planned.Successions
	e.awaitingStop = map[string]*plan.InstallFiles{}
	e.Images = delivery.NewProvider(e.Compose, e.Project, e.Fleet, e.Options)
	e.watcher = health.NewWatcher(e.Project, e.Fleet, planned.Readiness, e.Options)

	named := lists.Filter(e.Project.All(), func(service string) bool { return e.Project.HasServiceOption(service, project.OptNamed) })
	for _, h := range e.Fleet.Hosts {
		for _, c := range h.ContainersOf(e.Project, h.Services(e.Project.Name)...) {
			e.formerServices = append(e.formerServices, c.Labels[project.LabelService])
		}
		h.Gate.ExpectSuccessors(e.listSuccessors(planned, h), named)
	}

	return e
}

// listSuccessors returns, by service, what is expected of the new containers that replace earlier ones on a host.
func (e *Executor) listSuccessors(planned *plan.Plan, h *fleet.Host) map[string]survey.Expectation {
	if planned.Readiness == nil { // the command starts no container
		return nil
	}

	successors := map[string]survey.Expectation{}
	for _, service := range e.Project.ServicesOn(h.Name, e.Project.All()) {
		expected := planned.Readiness.Expect(&h.Facts, service)

		// The ports of a shared namespace may be those of a service that waits for this one's health.
		if (expected.IsSuccessor || e.Options.Kind == plan.Restore) && !e.Project.HasSharers(service) {
			successors[service] = expected
		}
	}

	return successors
}

// Execute carries out actions in their order, or shows them in a dry run. When ctx ends, it stops at the next point
// at which no service is half updated.
func (e *Executor) Execute(ctx context.Context, actions []plan.Action) error {
	e.remaining = actions
	e.Fleet.ExpectSuccessors(e.successions)

	for len(e.remaining) > 0 {
		if err := context.Cause(ctx); err != nil {
			return err
		}

		hasRun, err := e.runIdle(ctx)
		if err != nil {
			return err
		}
		if hasRun {
			continue
		}

		// count is the number of actions that must now run as a unit, or 0 if the next one may be interrupted.
		if count := plan.CountIndivisible(e.remaining); count > 0 && !e.Options.DryRun {
			err = e.runIndivisible(ctx, count)
		} else {
			err = e.runNext(ctx)
		}
		if err != nil {
			return err
		}
	}

	e.Fleet.EndHolds() // after a failure, connections stay held for the rollback

	return context.Cause(ctx)
}

// runIndivisible runs the next count actions as a unit, because stopping between them would leave a service down or
// half updated. The first signal, which ends ctx, only prints a notice. The second aborts the actions. It fails if the
// project's files have been edited.
func (e *Executor) runIndivisible(ctx context.Context, count int) error {
	if err := e.Inputs.checkUnchanged(); err != nil {
		return err
	}

	noticePrinted := make(chan struct{})
	cancelNotice := context.AfterFunc(ctx, func() {
		e.Notef("finishing the current step; to stop at once, interrupt the command again\n")
		close(noticePrinted)
	})
	defer func() {
		if isPrinting := !cancelNotice(); isPrinting {
			<-noticePrinted
		}
	}()

	e.guardServices(e.remaining[:count])
	defer e.endGuards()

	if err := e.stopIfUnwritten(e.Signals.Abort, e.remaining[:count]); err != nil {
		return err
	}

	for later := len(e.remaining) - count; len(e.remaining) > later; { // a group takes several actions at once
		if err := e.runNext(e.Signals.Abort); err != nil {
			return errors.Join(err, e.resumeAfterJob(e.Signals.Abort))
		}
	}
	e.stoppedForJob = nil

	return e.Inputs.checkUnchanged() // Compose may have read an edit
}

// runNext takes the first action off e.remaining and runs it. A dry run only shows the action, unless it is read-only.
func (e *Executor) runNext(ctx context.Context) error {
	action := e.remaining[0]
	e.remaining = e.remaining[1:]

	if _, onlyReads := action.(plan.CheckMove); e.Options.DryRun && !onlyReads {
		return e.showAction(ctx, action)
	}

	return e.runAction(ctx, action)
}

// announce prints what an action is about to do.
func (e *Executor) announce(action plan.Action) {
	e.announceWithPrefix(action, "")
}

// announceWithPrefix prints each phrase of an action as "HOST: " + prefix + phrase. A phrase that already begins with
// "may" gets no prefix.
func (e *Executor) announceWithPrefix(action plan.Action, prefix string) {
	name, phrases := action.Describe()
	for _, phrase := range phrases {
		if !strings.HasPrefix(phrase, plan.Uncertainly) {
			phrase = prefix + phrase
		}
		e.Notef("%s: %s\n", cmp.Or(name, "cluster"), phrase)
	}
}

// showAction prints what an action would do, in a dry run. Where Compose can add details, it also runs Compose, which
// then gets --dry-run.
func (e *Executor) showAction(ctx context.Context, action plan.Action) error {
	if install, isInstall := action.(plan.InstallFiles); isInstall {
		install.NamesAll = true
		action = install
	}
	e.announceWithPrefix(action, "would ")

	if down, isDown := action.(plan.TakeDown); isDown && down.RemovesImages { // only Compose knows which images
		return e.Compose.Run(ctx, e.Fleet.FindHost(down.Host), "down", e.Options.ForwardFlags(), e.Options.Args)
	}

	step, isStep := action.(plan.Start)
	if !isStep || step.SkipComposeDryRun { // Compose cannot preview a step that needs the earlier actions
		return nil
	}

	if step.Services = e.findProtected(step).SelectOthers(step.Services); len(step.Services) == 0 {
		return nil
	}

	return e.Compose.Run(ctx, e.Fleet.FindHost(step.Host), step.Verb, e.Options.StepFlags(step), step.Services)
}

// AwaitVerdicts calls health.Watcher.AwaitVerdicts after a failure.
func (e *Executor) AwaitVerdicts(ctx context.Context, services []string) (busy []string) {
	return e.watcher.AwaitVerdicts(ctx, services)
}

// ListUnaffected calls health.Watcher.ListUnaffected after AwaitVerdicts.
func (e *Executor) ListUnaffected(err error, services []string) []string {
	return e.watcher.ListUnaffected(err, services)
}

// verify runs the final checks: the containers that the command started must be ready and, after "up", no
// published port may be in conflict.
func (e *Executor) verify(ctx context.Context) error {
	if err := e.watcher.AwaitServices(ctx, e.Project.All()); err != nil {
		return err
	}
	if err := e.watcher.AwaitMonitors(ctx); err != nil {
		return err
	}

	// A container that was failing before the command must recover, unless the command was about other services.
	mustRecover := func(service string) bool {
		isNamedOrChanged := slices.Contains(e.Options.Named, service) || slices.Contains(e.changedServices, service)
		return isNamedOrChanged || !e.hasUpdatedServices()
	}
	if err := e.watcher.AwaitRecovery(ctx, mustRecover); err != nil {
		return err
	}
	e.watcher.WarnOfFailing()

	if !e.Options.Kind.ReplacesDefinitions() {
		return nil
	}

	conflicts, err := e.releasePorts(ctx)
	for _, conflict := range conflicts { // Docker too fails if a port is taken
		err = errors.Join(err, cnm.E("", cnm.Forbidden, errors.New(conflict)))
	}

	return err
}
