package rollout

import (
	"context"
	"errors"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fanout"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/health"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/internal/cnm"
)

// This file implements start-first updates. When Compose asks to stop and remove the old container, the gate reports
// success but only renames the container. Compose thus still decides which containers are outdated. The old container
// is really removed once the new one is ready.

// startFirstUpdate is a service on a host that has both its old and its new containers.
type startFirstUpdate struct {
	host    *fleet.Host
	service string
	// before has the service's containers as the step found them.
	before []survey.Container
	// replaced has the IDs of the containers that Compose believes it has removed.
	replaced []string
}

// spareServing tells the host's gate to keep the running containers alive when Compose replaces them. Paused and
// restarting containers serve no clients, so they are not spared.
func spareServing(h *fleet.Host, containers []survey.Container) {
	serving := lists.Filter(containers, func(c survey.Container) bool { return c.State == "running" })
	h.Gate.Spare(survey.ListIDs(serving)...)
}

// finishStartFirst waits for the new containers on all hosts of a group, and then removes the old ones. failure is the
// group's error so far. If it is not nil, or a new container fails, all new ones are removed instead, and the old ones
// keep serving. New ones that are only overdue may be migrating data, and stay.
func (e *Executor) finishStartFirst(ctx context.Context, group []startFirstUpdate, failure error) error {
	service := group[0].service

	if failure == nil {
		failure = e.watcher.AwaitServices(ctx, []string{service})
	}
	if failure == nil {
		failure = e.watcher.AwaitMinReady(ctx, listReplaced(group))
	}
	if failure == nil {
		return e.finishOnEachHost(ctx, group, "the old containers of "+service+" are stopping", e.retireOld)
	}

	if health.IsOverdue(failure) && !e.Project.AsksForRollback(service) {
		return errors.Join(failure, errors.New("the old containers of "+service+" still serve beside the new ones, until the next up"))
	}

	if err := e.finishOnEachHost(ctx, group, "the new containers of "+service+" are stopping", e.restoreOld); err != nil {
		return errors.Join(failure, err)
	}

	e.KeptOld = service

	for _, update := range group {
		if len(update.replaced) > 0 {
			outcome := errors.New(update.host.Name + ": the new container is removed, and the old one still serves")
			failure = errors.Join(failure, outcome)
		}
	}

	return failure
}

// finishOnEachHost calls finish for all updates of a group at once. The terminal shows a reason for the wait.
func (e *Executor) finishOnEachHost(
	ctx context.Context, group []startFirstUpdate, reason string, finish func(context.Context, startFirstUpdate) error,
) error {
	status := e.BeginWait()
	defer status.End()
	status.Show(reason)

	return errors.Join(fanout.Each(group, len(group), func(_ int, update startFirstUpdate) error {
		return finish(ctx, update)
	})...)
}

// listReplaced returns the old containers of a group.
func listReplaced(group []startFirstUpdate) (containers []*health.Watched) {
	for _, update := range group {
		for _, c := range update.before {
			if slices.Contains(update.replaced, c.ID) {
				containers = append(containers, &health.Watched{Host: update.host, Container: c})
			}
		}
	}

	return containers
}

// retireOld removes the old containers. It renames them first, so that a later command keeps the new containers even if
// it finds the old ones still shutting down.
func (e *Executor) retireOld(ctx context.Context, update startFirstUpdate) error {
	if err := update.renameReplaced(ctx, survey.RetiredSuffix); err != nil {
		return err
	}

	return e.removeContainers(ctx, update.host, update.replaced)
}

// restoreOld removes every container that the step has created, and gives the old containers their names back.
func (e *Executor) restoreOld(ctx context.Context, update startFirstUpdate) error {
	h := update.host
	if err := h.RefreshProject(ctx); err != nil {
		return cnm.Wrap(h.Name, err)
	}

	present := survey.ListIDs(h.ContainersOf(e.Project, update.service))
	created := lists.Filter(present, func(id string) bool { return !slices.Contains(survey.ListIDs(update.before), id) })
	if err := e.removeContainers(ctx, h, created); err != nil {
		return err
	}

	const noSuffix = ""

	return update.renameReplaced(ctx, noSuffix)
}

// renameReplaced gives each replaced container its former name with a suffix.
func (u startFirstUpdate) renameReplaced(ctx context.Context, suffix string) error {
	for _, c := range u.before {
		if !slices.Contains(u.replaced, c.ID) {
			continue
		}
		if err := u.host.Rename(ctx, c.ID, c.Name()+suffix); err != nil {
			return cnm.Wrap(u.host.Name, err)
		}
	}

	return nil
}
