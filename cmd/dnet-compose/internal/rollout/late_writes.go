package rollout

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fanout"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/internal/cnm"
)

// The plan checks a writable mount for data while its container runs, but many programs save their state when they stop. So the
// rollout checks again after the stop, and starts the old container again if it has written something that the plan would lose.

// stopAndInstall stops the services of a step that must stop first, and then installs the step's files.
func (e *Executor) stopAndInstall(ctx context.Context, run *stepRun) error {
	if len(run.StopsFirst) == 0 {
		return nil
	}

	h := run.host
	old := h.ContainersOf(e.Project, run.StopsFirst...)

	err := e.Compose.RunWithoutHeading(ctx, h, "stop", e.Options.TimeoutFlag(), run.StopsFirst)
	if err == nil {
		err = e.checkNothingSaved(ctx, h, run.Left)
	}
	if err == nil && run.install != nil {
		err = e.installUnlessWritten(ctx, h, *run.install)
		run.hasInstalled = err == nil
	}
	if err != nil {
		return errors.Join(err, startAgain(ctx, h, old))
	}

	return nil
}

// installUnlessWritten installs the files of an action. It installs nothing, and fails, if a container has written to one of the
// mounts that dnet copies as a whole. The record then marks that mount as data.
func (e *Executor) installUnlessWritten(ctx context.Context, h *fleet.Host, action plan.InstallFiles) error {
	written, err := e.listWritten(ctx, h, action.Unwritten)
	if err != nil {
		return err
	}
	if len(written) == 0 {
		return e.installMounts(ctx, h, action.Roots)
	}

	e.writtenMountsMu.Lock()
	defer e.writtenMountsMu.Unlock()
	e.writtenMounts = append(e.writtenMounts, written...)

	return cnm.E("", cnm.Conflict, fmt.Errorf("%s: a container has written to %s since the command began, so that is data now, "+
		"and the checkout's newer files are left out; run the command again to deploy the rest", h.Name, lists.CommandLine(written...)))
}

// noteInstalled records the files that a step has installed after its stop.
func (e *Executor) noteInstalled(run *stepRun) {
	if !run.hasInstalled {
		return
	}

	if len(run.install.Changes) > 0 {
		e.markChanged(run.host, run.install.Changed...)
	}
	e.gotFiles[run.host.ID] = append(e.gotFiles[run.host.ID], run.install.Services...)
}

// checkNothingSaved fails if a container has written to one of some mounts in which the survey found no data.
func (e *Executor) checkNothingSaved(ctx context.Context, h *fleet.Host, roots []string) error {
	written, err := e.listWritten(ctx, h, roots)
	if err != nil || len(written) == 0 {
		return err
	}

	return cnm.E("", cnm.Conflict, fmt.Errorf("%s: a container has written to %s since the command began, perhaps when it stopped, "+
		"so that is data now, and the container stays; run the command again to see how to continue", h.Name, lists.CommandLine(written...)))
}

// listWritten returns those of some mounts that hold anything but dnet's unchanged copies on a host.
func (e *Executor) listWritten(ctx context.Context, h *fleet.Host, roots []string) ([]string, error) {
	if len(roots) == 0 {
		return nil, nil
	}

	report, err := h.Link.Agent.Scan(ctx, e.Project.DataQuery(roots))

	isWritten := func(root string) bool {
		tree := report.Trees[root]
		return !tree.HasOnlyCopies() || (tree.IsEmptied && slices.Contains(e.Project.Configuration.Copied, root))
	}

	return lists.Filter(roots, isWritten), cnm.Wrap(h.Name, err)
}

// startAgain starts those of a host's containers that were running.
func startAgain(ctx context.Context, h *fleet.Host, containers []survey.Container) error {
	errs := fanout.Each(survey.SelectRunning(containers), fleet.MaxRequests, func(_ int, c survey.Container) error {
		return h.Do(ctx, http.MethodPost, fleet.ContainerPath(c.ID)+"/start", nil)
	})

	return cnm.Wrap(h.Name+": start the old container", errors.Join(append(errs, h.RefreshProject(ctx))...))
}

// checkLateWrites fails if an old container has written something that its successor does not see.
func (e *Executor) checkLateWrites(ctx context.Context, h *fleet.Host, action plan.CheckLateWrites) error {
	written, err := e.listWritten(ctx, h, action.Left)
	if err != nil {
		return err
	}

	if action.HoldsFiles {
		kept, err := h.Link.Agent.ReleaseHeld(ctx, mounted.Release{Project: e.Project.Name, Directory: e.Project.Directory()})
		if err != nil {
			return cnm.Wrap(h.Name, err)
		}
		written = append(written, kept...)
	}

	if len(written) == 0 {
		return nil
	}

	return cnm.E("", cnm.Conflict, fmt.Errorf("%s: the new containers run, but an old one has written files that they do not see; "+
		"if the service needs them, stop it, and copy them into its mount from: %s", h.Name, lists.CommandLine(written...)))
}
