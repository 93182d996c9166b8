package rollout

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fanout"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/internal/cnm"
)

// stopContainers stops the old containers, so that not even a reboot starts them.
func (m *dataMove) stopContainers(ctx context.Context, containers []survey.Container) error {
	if len(containers) == 0 {
		return nil
	}

	for _, c := range containers {
		if err := suspendRestarts(ctx, m.from, c); err != nil {
			return cnm.Wrap(m.from.Name, err)
		}
	}

	for _, service := range m.action.Services {
		m.stoppedForMove = append(m.stoppedForMove, project.Replica{Host: m.from.Name, Service: service})
	}

	// moveData has announced the stop.
	return m.Compose.RunWithoutHeading(ctx, m.from, "stop", m.Options.TimeoutFlag(), m.action.Services)
}

func (m *dataMove) checkStillStopped(ctx context.Context) error {
	if err := m.from.RefreshContainers(ctx); err != nil {
		return cnm.Wrap(m.from.Name, err)
	}

	if running := survey.SelectRunning(m.from.ContainersOf(m.Project, m.action.Services...)); len(running) > 0 {
		return fmt.Errorf("%s: container %s was started during the copy", m.from.Name, running[0].Name())
	}

	return nil
}

// resumeContainers undoes stopContainers: it restores the containers' names and restart policies, and starts those that
// were running. before is their state before this move. It also starts a container that an earlier, killed move has
// stopped.
func (m *dataMove) resumeContainers(ctx context.Context, before []survey.Container) error {
	errs := fanout.Each(before, fleet.MaxRequests, func(_ int, c survey.Container) error {
		current, err := m.from.Inspect(ctx, c.ID)
		if err != nil {
			return err
		}

		name := strings.TrimPrefix(current.Name, "/")
		if _, isSuspended := survey.ParseMovingName(name); isSuspended {
			if err := restoreName(ctx, m.from, c.ID, name, survey.TrimMovingName(name)); err != nil {
				return err
			}
		}

		_, stoppedByEarlierMove := survey.ParseMovingName(c.Name())
		if !c.Running() && !stoppedByEarlierMove { // it was not a move that stopped it
			return nil
		}
		return m.from.Do(ctx, http.MethodPost, fleet.ContainerPath(c.ID)+"/start", nil)
	})

	return cnm.Wrap(m.from.Name+": start the old container", cmp.Or(errs...))
}

// suspendRestarts turns a container's restart policy off. It first saves the policy in the container's name, from which
// any later command can restore it.
func suspendRestarts(ctx context.Context, h *fleet.Host, c survey.Container) error {
	if _, isSaved := survey.ParseMovingName(c.Name()); !isSaved {
		inspected, err := h.Inspect(ctx, c.ID)
		if err != nil {
			return err
		}
		if err := h.Rename(ctx, c.ID, survey.MovingName(c.Name(), inspected.HostConfig.RestartPolicy)); err != nil {
			return err
		}
	}

	return setRestartPolicy(ctx, h, c.ID, survey.RestartPolicy{Name: "no"})
}

// restoreName gives a container its regular name, and the restart policy that its temporary name may have saved.
func restoreName(ctx context.Context, h *fleet.Host, id, temporary, regular string) error {
	if policy, isSaved := survey.ParseMovingName(temporary); isSaved {
		if err := setRestartPolicy(ctx, h, id, policy); err != nil {
			return err
		}
	}

	return h.Rename(ctx, id, regular)
}

func setRestartPolicy(ctx context.Context, h *fleet.Host, id string, policy survey.RestartPolicy) error {
	return fleet.Post(ctx, h, fleet.ContainerPath(id)+"/update", fleet.HostConfig{RestartPolicy: policy})
}

// placeholderCreate is the body of the request that creates a placeholder.
type placeholderCreate struct {
	Image      string
	Entrypoint []string
	Labels     map[string]string
	HostConfig struct {
		NetworkMode string
		Mounts      []placeholderMount
	}
}

type placeholderMount struct{ Type, Source, Target string }

// createPlaceholder creates a container that cannot start, and only holds moved anonymous volumes until Compose
// replaces it and takes them over. It does nothing if an earlier attempt has created the container.
func createPlaceholder(ctx context.Context, h *fleet.Host, placeholder plan.Placeholder) error {
	if slices.ContainsFunc(h.Containers, func(c survey.Container) bool { return c.Name() == placeholder.Name }) {
		return nil
	}

	body := placeholderCreate{Image: placeholder.Image, Entrypoint: []string{"/the-move-is-unfinished"}, Labels: placeholder.Labels}
	body.HostConfig.NetworkMode = "none"
	for _, m := range placeholder.Mounts {
		// Docker wants the name of a volume as the source. A bind mount has no name, only a path.
		mount := placeholderMount{Type: m.Type, Source: cmp.Or(m.Name, m.Source), Target: m.Destination}
		body.HostConfig.Mounts = append(body.HostConfig.Mounts, mount)
	}

	return fleet.Post(ctx, h, "/containers/create?name="+url.QueryEscape(placeholder.Name), body)
}
