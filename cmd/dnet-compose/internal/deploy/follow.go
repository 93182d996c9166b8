package deploy

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// upAndFollow implements the verb up. With --follow, it then releases the project's lock and shows the containers'
// logs.
func (j *job) upAndFollow(ctx context.Context) error {
	if j.options.follow && j.options.NoStart {
		return invalidf("the flags follow and no-start exclude each other")
	}

	delete(j.options.composeFlags, "follow") // it is Compose's flag only for logs

	if err := j.up(ctx); err != nil {
		return err
	}
	if !j.options.follow || j.options.dryRun {
		return nil
	}

	if err := j.fleet.unlockProject(ctx); err != nil {
		return err
	}

	return j.followServices(ctx, j.began)
}

// followServices shows what the command's services have logged since a time, until their containers have ended. It
// cannot use "docker compose logs --follow", which waits for ever if a container has ended already.
func (j *job) followServices(ctx context.Context, began time.Time) error {
	services, err := j.selectNamedServices()
	if err != nil {
		return err
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	output := &sharedOutput{to: j.stdout, failed: cancel}

	errs := forEachHost(j.fleet.hosts, func(_ int, h *host) error {
		if err := h.refreshContainers(ctx); err != nil {
			return cnm.Wrap(h.Name, err)
		}

		containers := j.project.containersOn(h, services...)
		return errors.Join(forEach(containers, len(containers), func(_ int, c placement.Container) error {
			return cnm.Wrap(h.Name, j.followContainer(ctx, h, c, began, output))
		})...)
	})
	if ctx.Err() != nil { // the user has interrupted the command, or closed its output
		return statusInterrupted
	}

	return errors.Join(errs...)
}

// followContainer shows the log of each run of a container, until Docker no longer restarts it.
func (j *job) followContainer(
	ctx context.Context, h *host, c placement.Container, began time.Time, output io.Writer,
) error {
	name := strings.TrimPrefix(c.Name(), j.project.Name+j.project.placement.Separator)
	lines := &lineWriter{to: output, prefix: h.Name + " " + name + "  | "}

	var lastShownStart time.Time
	for {
		container, err := h.inspect(ctx, c.ID)
		if errors.Is(err, cnm.NotFound) {
			return nil
		}
		if err != nil {
			return err
		}
		state := container.State

		if !state.StartedAt.Equal(lastShownStart) { // a run that has not been shown yet
			lastShownStart = state.StartedAt

			// Skip what was logged before the command. Durations are used because the host's clock may differ.
			uptimeBeforeCommand := max(container.uptime-time.Since(began), 0)
			since := state.StartedAt.Add(uptimeBeforeCommand)
			if err := h.copyLog(ctx, c.ID, since, lines); err != nil && ctx.Err() == nil {
				j.warnOnce("%s: cannot read the log of %s: %v", h.Name, c.Name(), err)
			}
			if err := lines.flush(); err != nil {
				return err
			}
			continue
		}

		// The latest run has been shown. Running is also true while Docker is about to restart the container.
		c.State = state.Status
		if !c.Running() {
			j.notef("%s: %s exited with code %d\n", h.Name, c.Name(), state.ExitCode)
			return nil
		}
		if err := backoff.Sleep(ctx, 250*time.Millisecond); err != nil {
			return err
		}
	}
}

// copyLog copies a container's output from a time on, until its process ends.
func (h *host) copyLog(ctx context.Context, id string, since time.Time, to io.Writer) error {
	query := fmt.Sprintf("/logs?follow=1&stdout=1&stderr=1&since=%d.%09d", since.Unix(), since.Nanosecond())
	reply, err := h.request(ctx, http.MethodGet, containerPath(id)+query, nil)
	if err != nil {
		return err
	}
	defer reply.Body.Close() //nolint:errcheck // read only

	if reply.Header.Get("Content-Type") != "application/vnd.docker.multiplexed-stream" { // it has a terminal
		_, err := io.Copy(to, reply.Body)
		return err
	}

	// Without a terminal, Docker puts a header before each piece of output.
	for {
		var frame struct{ Stream, Size uint32 }
		err := binary.Read(reply.Body, binary.BigEndian, &frame)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}

		if _, err := io.CopyN(to, reply.Body, int64(frame.Size)); err != nil {
			return err
		}
	}
}
