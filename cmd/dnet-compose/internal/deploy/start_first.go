package deploy

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/internal/cnm"
)

// This file implements start-first updates. When Compose asks to stop and remove the old container, the gate reports
// success but only renames the container. Compose thus still decides which containers are outdated. The old container
// is really removed once the new one is ready.

// startFirstUpdate is a service on a host that has both its old and its new containers.
type startFirstUpdate struct {
	host    *host
	service string
	// before has the service's containers as the step found them.
	before []placement.Container
	// replaced has the IDs of the containers that Compose believes it has removed.
	replaced []string
}

// spareServing tells the host's gate to keep the running containers alive when Compose replaces them. Paused and
// restarting containers serve no clients, so they are not spared.
func (h *host) spareServing(containers []placement.Container) {
	var ids []string
	for _, c := range containers {
		if c.State == "running" {
			ids = append(ids, c.ID)
		}
	}

	h.gate.spare(ids...)
}

// finishStartFirst waits for the new containers on all hosts of a group, and then removes the old ones. failure is the
// group's error so far. If it is not nil, or a new container fails, all new ones are removed instead, and the old ones
// keep serving.
func (e *executor) finishStartFirst(ctx context.Context, group []startFirstUpdate, failure error) error {
	service := group[0].service

	if failure == nil {
		failure = e.watcher.awaitServices(ctx, []string{service})
	}
	if failure == nil {
		failure = e.watcher.awaitTrial(ctx, listReplaced(group))
	}
	if failure == nil {
		return e.finishOnEachHost(ctx, group, "the old containers of "+service+" are stopping", e.retireOld)
	}

	if err := e.finishOnEachHost(ctx, group, "the new containers of "+service+" are stopping", e.restoreOld); err != nil {
		return errors.Join(failure, err)
	}

	e.keptOld = service

	for _, update := range group {
		if len(update.replaced) > 0 {
			outcome := errors.New(update.host.Name + ": the new container is removed, and the old one still serves")
			failure = errors.Join(failure, outcome)
		}
	}

	return failure
}

// finishOnEachHost calls finish for all updates of a group at once. The terminal shows a reason for the wait.
func (e *executor) finishOnEachHost(
	ctx context.Context, group []startFirstUpdate, reason string, finish func(context.Context, startFirstUpdate) error,
) error {
	status := e.beginWait()
	defer status.end()
	status.show(reason)

	return errors.Join(forEach(group, len(group), func(_ int, update startFirstUpdate) error {
		return finish(ctx, update)
	})...)
}

// listReplaced returns the old containers of a group.
func listReplaced(group []startFirstUpdate) (containers []*watched) {
	for _, update := range group {
		for _, c := range update.before {
			if slices.Contains(update.replaced, c.ID) {
				containers = append(containers, &watched{host: update.host, container: c})
			}
		}
	}

	return containers
}

// retireOld removes the old containers. It renames them first, so that a later command keeps the new containers even if
// it finds the old ones still shutting down.
func (e *executor) retireOld(ctx context.Context, update startFirstUpdate) error {
	if err := update.renameReplaced(ctx, placement.RetiredSuffix); err != nil {
		return err
	}

	return e.removeContainers(ctx, update.host, update.replaced)
}

// restoreOld removes every container that the step has created, and gives the old containers their names back.
func (e *executor) restoreOld(ctx context.Context, update startFirstUpdate) error {
	h := update.host
	if err := h.refreshContainers(ctx); err != nil {
		return cnm.Wrap(h.Name, err)
	}

	var created []string
	for _, c := range e.project.containersOn(h, update.service) {
		if !slices.Contains(listIDs(update.before), c.ID) {
			created = append(created, c.ID)
		}
	}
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
		if err := u.host.rename(ctx, c.ID, c.Name()+suffix); err != nil {
			return cnm.Wrap(u.host.Name, err)
		}
	}

	return nil
}

func (h *host) rename(ctx context.Context, id, name string) error {
	return h.do(ctx, http.MethodPost, containerPath(id)+"/rename?name="+url.QueryEscape(name), nil)
}

// setAside frees a container's name for its successor.
func (h *host) setAside(ctx context.Context, id string) error {
	container, err := h.inspect(ctx, id)
	if err != nil {
		return err
	}
	if strings.HasSuffix(container.Name, placement.AsideSuffix) { // it is already set aside
		return nil
	}

	return h.rename(ctx, id, strings.TrimPrefix(container.Name, "/")+placement.AsideSuffix)
}
