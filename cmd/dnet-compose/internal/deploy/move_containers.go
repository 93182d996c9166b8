package deploy

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/internal/cnm"
)

// stopContainers stops the old containers, so that not even a reboot starts them.
func (m *dataMove) stopContainers(ctx context.Context, containers []placement.Container) error {
	if len(containers) == 0 {
		return nil
	}

	for _, c := range containers {
		if err := m.from.suspendRestarts(ctx, c); err != nil {
			return cnm.Wrap(m.from.Name, err)
		}
	}

	for _, service := range m.action.Services {
		m.stoppedForMove = append(m.stoppedForMove, placement.Replica{Host: m.from.Name, Service: service})
	}

	// moveData has announced the stop.
	return m.compose.runWithoutHeading(ctx, m.from, "stop", m.options.timeoutFlag(), m.action.Services)
}

func (m *dataMove) checkStillStopped(ctx context.Context) error {
	if err := m.from.refreshContainers(ctx); err != nil {
		return cnm.Wrap(m.from.Name, err)
	}

	if running := selectRunning(m.project.containersOn(m.from, m.action.Services...)); len(running) > 0 {
		return fmt.Errorf("%s: container %s was started during the copy", m.from.Name, running[0].Name())
	}

	return nil
}

// resumeContainers undoes stopContainers: it restores the containers' names and restart policies, and starts those that
// were running. before is their state before this move. It also starts a container that an earlier, killed move has
// stopped.
func (m *dataMove) resumeContainers(ctx context.Context, before []placement.Container) error {
	errs := forEach(before, m.from.requestLimit(), func(_ int, c placement.Container) error {
		current, err := m.from.inspect(ctx, c.ID)
		if err != nil {
			return err
		}

		name := strings.TrimPrefix(current.Name, "/")
		if _, isSuspended := placement.ParseMovingName(name); isSuspended {
			if err := m.from.restoreName(ctx, c.ID, name, placement.TrimMovingName(name)); err != nil {
				return err
			}
		}

		_, stoppedByEarlierMove := placement.ParseMovingName(c.Name())
		if !c.Running() && !stoppedByEarlierMove { // it was not a move that stopped it
			return nil
		}
		return m.from.do(ctx, http.MethodPost, containerPath(c.ID)+"/start", nil)
	})

	return cnm.Wrap(m.from.Name+": start the old container", cmp.Or(errs...))
}

// suspendRestarts turns a container's restart policy off. It first saves the policy in the container's name, from which
// any later command can restore it.
func (h *host) suspendRestarts(ctx context.Context, c placement.Container) error {
	if _, isSaved := placement.ParseMovingName(c.Name()); !isSaved {
		inspected, err := h.inspect(ctx, c.ID)
		if err != nil {
			return err
		}
		if err := h.rename(ctx, c.ID, placement.MovingName(c.Name(), inspected.HostConfig.RestartPolicy)); err != nil {
			return err
		}
	}

	return h.setRestartPolicy(ctx, c.ID, placement.RestartPolicy{Name: "no"})
}

// restoreName gives a container its regular name, and the restart policy that its temporary name may have saved.
func (h *host) restoreName(ctx context.Context, id, temporary, regular string) error {
	if policy, isSaved := placement.ParseMovingName(temporary); isSaved {
		if err := h.setRestartPolicy(ctx, id, policy); err != nil {
			return err
		}
	}

	return h.rename(ctx, id, regular)
}

// hostConfig is the part of a container's settings that a move reads and updates.
type hostConfig struct{ RestartPolicy placement.RestartPolicy }

func (h *host) setRestartPolicy(ctx context.Context, id string, policy placement.RestartPolicy) error {
	return post(ctx, h, containerPath(id)+"/update", hostConfig{RestartPolicy: policy})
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
func (h *host) createPlaceholder(ctx context.Context, placeholder placement.Placeholder) error {
	if slices.ContainsFunc(h.Containers, func(c placement.Container) bool { return c.Name() == placeholder.Name }) {
		return nil
	}

	body := placeholderCreate{Image: placeholder.Image, Entrypoint: []string{"/the-move-is-unfinished"}, Labels: placeholder.Labels}
	body.HostConfig.NetworkMode = "none"
	for _, m := range placeholder.Mounts {
		// Docker wants the name of a volume as the source. A bind mount has no name, only a path.
		mount := placeholderMount{Type: m.Type, Source: cmp.Or(m.Name, m.Source), Target: m.Destination}
		body.HostConfig.Mounts = append(body.HostConfig.Mounts, mount)
	}

	return post(ctx, h, "/containers/create?name="+url.QueryEscape(placeholder.Name), body)
}
