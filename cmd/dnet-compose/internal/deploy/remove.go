package deploy

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/internal/cnm"
)

// removeServices stops and removes the containers of some services on a host. Their volumes stay.
func (e *executor) removeServices(ctx context.Context, h *host, services []string) error {
	// Go no further if a container from an earlier step has failed since it was found ready.
	if err := e.watcher.recheck(ctx); err != nil {
		return err
	}

	e.markChanged(h, services...)
	if err := e.stopForRemoval(ctx, h, services); err != nil {
		return err
	}
	if err := e.compose.run(ctx, h, "rm", []string{"--force"}, services); err != nil {
		return err
	}
	e.fleet.waitForCluster(ctx)

	return h.refreshContainers(ctx)
}

// stopForRemoval stops some services on a host. Its heading omits the services that a data move has already stopped.
// Compose still gets them all, because "rm" would skip a container that someone has started since.
func (e *executor) stopForRemoval(ctx context.Context, h *host, services []string) error {
	var unannounced []string
	for _, service := range services {
		if !slices.Contains(e.stoppedForMove, placement.Replica{Host: h.Name, Service: service}) {
			unannounced = append(unannounced, service)
		}
	}
	if len(unannounced) > 0 {
		e.compose.printHeading(h, "stop", unannounced)
	}

	return e.compose.runWithoutHeading(ctx, h, "stop", e.options.timeoutFlag(), services)
}

// removeOrphans removes a host's containers of services that the Compose files no longer define.
func (e *executor) removeOrphans(ctx context.Context, h *host, action placement.RemoveOrphans) error {
	e.announce(action)
	orphans := placement.Facts{Containers: action.Containers}
	e.markChanged(h, orphans.Services(e.project.Name)...)

	if err := e.removeContainers(ctx, h, listIDs(action.Containers)); err != nil {
		return err
	}
	e.fleet.waitForCluster(ctx)

	return nil
}

// clearHost removes the project's networks from a host on which no service is placed. Orphaned containers stay.
func (e *executor) clearHost(ctx context.Context, h *host) error {
	e.markChanged(h)

	return e.compose.run(ctx, h, "down", []string{"--remove-orphans=false"}, nil)
}

// cleanUpUpdate repairs a replica after an interrupted update. It removes the surplus containers, and gives the one
// that stays its regular name.
func (e *executor) cleanUpUpdate(ctx context.Context, h *host, action placement.CleanUpUpdate) error {
	if !slices.Contains(listIDs(h.Containers), action.Keep.ID) { // a move of data has removed the replica since
		return nil
	}

	e.announce(action)
	e.markChanged(h, action.Keep.Service(e.project.Name))

	if err := e.removeContainers(ctx, h, listIDs(action.Remove)); err != nil {
		return err
	}
	if action.Keep.Name() == action.Name {
		return nil
	}
	if err := h.restoreName(ctx, action.Keep.ID, action.Keep.Name(), action.Name); err != nil {
		return cnm.Wrap(h.Name, err)
	}

	return cnm.Wrap(h.Name, h.refreshContainers(ctx))
}

// removeContainers stops and removes containers at once. Their volumes stay.
func (e *executor) removeContainers(ctx context.Context, h *host, ids []string) error {
	stop := "/stop"
	if e.options.stopTimeout != "" {
		stop += "?t=" + url.QueryEscape(e.options.stopTimeout)
	}

	errs := forEach(ids, len(ids), func(_ int, id string) error {
		if err := h.do(ctx, http.MethodPost, containerPath(id)+stop, nil); err != nil {
			return err
		}
		return h.do(ctx, http.MethodDelete, containerPath(id), nil)
	})

	return cnm.Wrap(h.Name, errors.Join(cmp.Or(errs...), h.refreshContainers(ctx)))
}

func listIDs(containers []placement.Container) []string {
	var ids []string
	for _, c := range containers {
		ids = append(ids, c.ID)
	}

	return ids
}
