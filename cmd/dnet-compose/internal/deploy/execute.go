package deploy

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/internal/cnm"
)

// executor carries out the actions of a plan.
type executor struct {
	*console
	options options
	project *project
	fleet   *fleet
	compose *composeRunner
	watcher *watcher
	signals *interruption
	// inputs must not change while steps remain. It is nil for a command that deploys no new version.
	inputs inputs
	// history is nil if the survey has not read the project's record, and release if the command records no versions.
	history *history
	release *release
	// began is the start of the command.
	began time.Time

	// formerServices holds the values of the label "dnet.service" that the project's containers had before the first
	// action.
	formerServices []string
	// remaining has the actions that follow the current one.
	remaining []placement.Action
	// changedHosts lists the hosts whose containers or files have changed so far.
	changedHosts []string
	// changedServices lists the services of these containers and files.
	changedServices []string
	// gotFiles lists, by the ID of the host, the services whose mounted files are in place there.
	gotFiles map[string][]string
	// recreated lists the replicas whose containers Compose has replaced.
	recreated []placement.Replica
	// stoppedForMove lists the replicas that were stopped so that their data could be copied.
	stoppedForMove []placement.Replica
	// leftBridge is true once the project has begun to leave Docker's bridge networks.
	leftBridge bool
	// keptOld is the service whose old containers still serve after a failed start-first update, or is empty.
	keptOld string
	// position counts the groups of steps that have run Compose, and lastPosition is their expected number.
	position, lastPosition int
}

// newExecutor returns an executor for the hosts as the survey has found them.
func (j *job) newExecutor() *executor {
	e := &executor{
		console: j.console,
		options: j.options,
		project: j.project,
		fleet:   j.fleet,
		compose: j.compose,
		signals: j.signals,
		began:   j.began,
		history: j.history,

		gotFiles: map[string][]string{},
	}
	e.watcher = &watcher{
		console: j.console,
		project: j.project,
		fleet:   j.fleet,
		request: j.options.Request,
		timeout: j.options.waitTimeout,

		shownLines: map[string]map[string]bool{},
	}

	for _, h := range j.fleet.hosts {
		for _, c := range j.project.containersOn(h, h.Services(j.project.Name)...) {
			e.formerServices = append(e.formerServices, c.Labels[placement.LabelService])
		}
	}

	return e
}

// execute carries out actions in their order, or shows them in a dry run. When ctx ends, it stops at the next point
// at which no service is half updated.
func (e *executor) execute(ctx context.Context, actions []placement.Action) error {
	e.remaining = actions

	for len(e.remaining) > 0 {
		if err := context.Cause(ctx); err != nil {
			return err
		}

		// count is the number of actions that must now run as a unit, or 0 if the next one may be interrupted.
		var err error
		if count := placement.CountIndivisible(e.remaining); count > 0 && !e.options.dryRun {
			err = e.runIndivisible(ctx, count)
		} else {
			err = e.runNext(ctx)
		}
		if err != nil {
			return err
		}
	}

	return context.Cause(ctx)
}

// runIndivisible runs the next count actions as a unit, because stopping between them would leave a service down or
// half updated. The first signal, which ends ctx, only prints a notice. The second aborts the actions. It fails if the
// project's files have been edited.
func (e *executor) runIndivisible(ctx context.Context, count int) error {
	if err := e.inputs.checkUnchanged(); err != nil {
		return err
	}

	noticePrinted := make(chan struct{})
	cancelNotice := context.AfterFunc(ctx, func() {
		e.notef("finishing the current step; to stop at once, interrupt the command again\n")
		close(noticePrinted)
	})
	defer func() {
		if isPrinting := !cancelNotice(); isPrinting {
			<-noticePrinted
		}
	}()

	for later := len(e.remaining) - count; len(e.remaining) > later; { // a group takes several actions at once
		if err := e.runNext(e.signals.abort); err != nil {
			return err
		}
	}

	return e.inputs.checkUnchanged() // Compose may have read an edit
}

// runNext takes the first action off e.remaining and runs it. A dry run only shows the action, unless it is read-only.
func (e *executor) runNext(ctx context.Context) error {
	action := e.remaining[0]
	e.remaining = e.remaining[1:]

	if _, onlyReads := action.(placement.CheckMove); e.options.dryRun && !onlyReads {
		return e.showAction(ctx, action)
	}

	return e.runAction(ctx, action)
}

// announce prints what an action is about to do.
func (e *executor) announce(action placement.Action) {
	e.announceWithPrefix(action, "")
}

// announceWithPrefix prints each phrase of an action as "HOST: " + prefix + phrase. A phrase that already begins with
// "may" gets no prefix.
func (e *executor) announceWithPrefix(action placement.Action, prefix string) {
	name, phrases := action.Describe()
	for _, phrase := range phrases {
		if !strings.HasPrefix(phrase, placement.Uncertainly) {
			phrase = prefix + phrase
		}
		e.notef("%s: %s\n", cmp.Or(name, "cluster"), phrase)
	}
}

// showAction prints what an action would do, in a dry run. Where Compose can add details, it also runs Compose, which
// then gets --dry-run.
func (e *executor) showAction(ctx context.Context, action placement.Action) error {
	e.announceWithPrefix(action, "would ")

	if down, isDown := action.(placement.TakeDown); isDown && down.RemovesImages { // only Compose knows which images
		return e.compose.run(ctx, e.fleet.findHost(down.Host), "down", e.options.forwardFlags(), e.options.args)
	}

	step, isStep := action.(placement.Start)
	if !isStep || step.SkipComposeDryRun { // Compose cannot preview a step that needs the earlier actions
		return nil
	}

	return e.compose.run(ctx, e.fleet.findHost(step.Host), step.Verb, e.options.stepFlags(step), step.Services)
}

// verify runs the final checks: the containers that the command started must be ready and, after "up", no
// published port may be in conflict.
func (e *executor) verify(ctx context.Context) error {
	if err := e.watcher.awaitServices(ctx, e.project.placement.All()); err != nil {
		return err
	}
	if err := e.watcher.recheck(ctx); err != nil {
		return err
	}

	// A container that was failing before the command must recover, unless the command was about other services.
	mustRecover := func(service string) bool {
		isNamedOrChanged := slices.Contains(e.options.Named, service) || slices.Contains(e.changedServices, service)
		return isNamedOrChanged || !e.hasUpdatedServices()
	}
	if err := e.watcher.awaitRecovery(ctx, mustRecover); err != nil {
		return err
	}
	e.watcher.warnOfFailing()

	if e.options.verb != "up" {
		return nil
	}

	conflicts, err := e.releasePorts(ctx)
	for _, conflict := range conflicts { // Docker too fails if a port is taken
		err = errors.Join(err, cnm.E("", cnm.Forbidden, errors.New(conflict)))
	}

	return err
}
