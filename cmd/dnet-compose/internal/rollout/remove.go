package rollout

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fanout"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/internal/cnm"
)

// removeServices stops and removes the containers of some services on a host. Their volumes stay.
func (e *Executor) removeServices(ctx context.Context, h *fleet.Host, action plan.Remove) error {
	services := action.Services

	// Go no further if a container from an earlier step has failed since it was found ready.
	if err := e.watcher.Recheck(ctx); err != nil {
		return err
	}

	e.markChanged(h, services...)
	old := h.ContainersOf(e.Project, services...)
	if err := e.stopForRemoval(ctx, h, services); err != nil {
		return err
	}
	if err := e.checkNothingSaved(ctx, h, action.Left); err != nil {
		return errors.Join(err, startAgain(ctx, h, old))
	}
	if err := e.Compose.Run(ctx, h, "rm", []string{"--force"}, services); err != nil {
		return err
	}
	e.Fleet.WaitForCluster(ctx)

	return h.RefreshProject(ctx)
}

// stopForRemoval stops some services on a host. Its heading omits the services that a data move has already stopped.
// Compose still gets them all, because "rm" would skip a container that someone has started since.
func (e *Executor) stopForRemoval(ctx context.Context, h *fleet.Host, services []string) error {
	unannounced := lists.Filter(services, func(service string) bool {
		return !slices.Contains(e.stoppedForMove, project.Replica{Host: h.Name, Service: service})
	})
	if len(unannounced) > 0 {
		e.Compose.PrintHeading(h, "stop", unannounced)
	}

	return e.Compose.RunWithoutHeading(ctx, h, "stop", e.Options.TimeoutFlag(), services)
}

// removeOrphans removes a host's containers of services that the Compose files no longer define.
func (e *Executor) removeOrphans(ctx context.Context, h *fleet.Host, action plan.RemoveOrphans) error {
	e.announce(action)
	orphans := survey.Facts{Containers: action.Containers}
	e.markChanged(h, orphans.Services(e.Project.Name)...)

	if err := e.removeContainers(ctx, h, survey.ListIDs(action.Containers)); err != nil {
		return err
	}
	e.Fleet.WaitForCluster(ctx)

	return nil
}

// clearHost removes the project's networks from a host on which no service is placed. Orphaned containers stay.
func (e *Executor) clearHost(ctx context.Context, h *fleet.Host) error {
	e.markChanged(h)

	return e.Compose.Run(ctx, h, "down", []string{"--remove-orphans=false"}, nil)
}

// cleanUpUpdate repairs a replica after an interrupted update. It removes the surplus containers, and gives the one
// that stays its regular name.
func (e *Executor) cleanUpUpdate(ctx context.Context, h *fleet.Host, action plan.CleanUpUpdate) error {
	if !slices.Contains(survey.ListIDs(h.Containers), action.Keep.ID) { // a move of data has removed the replica since
		return nil
	}

	e.announce(action)
	e.markChanged(h, action.Keep.Service(e.Project.Name))

	if err := e.removeContainers(ctx, h, survey.ListIDs(action.Remove)); err != nil {
		return err
	}
	if action.Keep.Name() == action.Name {
		return nil
	}
	if err := restoreName(ctx, h, action.Keep.ID, action.Keep.Name(), action.Name); err != nil {
		return cnm.Wrap(h.Name, err)
	}

	return cnm.Wrap(h.Name, h.RefreshProject(ctx))
}

// stopContainers stops containers at once.
func (e *Executor) stopContainers(ctx context.Context, h *fleet.Host, ids []string) error {
	return cmp.Or(fanout.Each(ids, len(ids), func(_ int, id string) error { return e.stopContainer(ctx, h, id) })...)
}

func (e *Executor) stopContainer(ctx context.Context, h *fleet.Host, id string) error {
	stop := "/stop"
	if e.Options.StopTimeout != "" {
		stop += "?t=" + url.QueryEscape(e.Options.StopTimeout)
	}

	return h.Do(ctx, http.MethodPost, fleet.ContainerPath(id)+stop, nil)
}

// removeContainers stops and removes containers at once. Their volumes stay.
func (e *Executor) removeContainers(ctx context.Context, h *fleet.Host, ids []string) error {
	errs := fanout.Each(ids, len(ids), func(_ int, id string) error {
		if err := e.stopContainer(ctx, h, id); err != nil {
			return err
		}
		return h.Do(ctx, http.MethodDelete, fleet.ContainerPath(id), nil)
	})

	return cnm.Wrap(h.Name, errors.Join(cmp.Or(errs...), h.RefreshProject(ctx)))
}
