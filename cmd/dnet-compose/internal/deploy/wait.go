package deploy

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

const (
	// settleTime is how long a new container without a health check has to run. Most bad settings end a program sooner.
	settleTime = 2 * time.Second
	// stallTime is how long a container may keep restarting, or be no ready backend, unless --wait-timeout is given.
	stallTime = time.Minute
	// spreadTime bounds the wait for the other hosts to learn of a change.
	spreadTime = 10 * time.Second
)

// states returns the states of the project's containers on a host, by ID.
func (j *job) states(h *host) map[string]string {
	out := make(map[string]string)
	for _, c := range h.Containers {
		if c.Service(j.project.Name) != "" {
			out[c.ID] = c.State
		}
	}
	return out
}

// take runs Compose for a step, and waits for its containers. Compose's own --wait fails on a job that succeeds.
func (j *job) take(ctx context.Context, step placement.Step, verb string, flags []string) error {
	h, services := j.host(step.Host), step.Services
	before := j.states(h)
	switch verb {
	case "up":
		builders, err := j.buildAhead(ctx, h, j.plan.Builders(step))
		if err != nil {
			return err
		}
		services = slices.Concat(services, builders)
	case "restart":
		clear(before)
	}
	err := j.compose(ctx, h, verb, flags, services)
	unknown := cnm.Wrap(h.Name, h.refreshContainers(ctx))
	changed := unknown != nil || !maps.Equal(before, j.states(h))
	if changed {
		j.markChanged(h)
	}
	if err := cmp.Or(err, unknown); err != nil || j.DryRun || j.on("no-start") || j.value("wait") == "false" {
		return err
	}
	seconds, _ := strconv.Atoi(j.value("wait-timeout")) // a number, or not given
	w := waiter{job: j, host: h, services: step.Services, before: before, limit: time.Duration(seconds) * time.Second, since: map[string]time.Time{}}
	if err := w.wait(ctx); err != nil {
		return cnm.Wrap(h.Name, err)
	}
	if changed {
		j.spread(ctx)
	}
	return nil
}

// spread waits until all hosts know the backends, so that none of them has only the one that stops next.
func (j *job) spread(ctx context.Context) {
	if _, err := j.Daemon.WaitCluster(ctx, spreadTime); err != nil && ctx.Err() == nil {
		j.Notef("warning: %v\n", err)
	}
}

// waiter waits for the containers of a step.
type waiter struct {
	*job
	host     *host
	services []string
	// before holds the containers' states before the step, by ID.
	before map[string]string
	// limit is zero without --wait-timeout.
	limit time.Duration
	// since holds when something was first seen, by this host's clock.
	since map[string]time.Time
}

// age returns the time since the first call with a key.
func (w *waiter) age(key string) time.Duration {
	if _, seen := w.since[key]; !seen {
		w.since[key] = time.Now()
	}
	return time.Since(w.since[key])
}

func (w *waiter) wait(ctx context.Context) error {
	began, printed := time.Now(), map[string]bool{}
	for pause := (backoff.Backoff{First: 50 * time.Millisecond, Max: 500 * time.Millisecond}); ; {
		pending, err := w.look(ctx)
		switch {
		case err != nil || pending == "":
			return err
		case w.limit > 0 && time.Since(began) > max(w.limit, settleTime):
			return cnm.E("", cnm.Timeout, fmt.Errorf("after %s, %s", w.limit, pending))
		case time.Since(began) > 2*settleTime && !printed[pending]:
			printed[pending] = true
			w.Notef("%s: waiting: %s\n", w.host.Name, pending)
		}
		if err := cmp.Or(pause.Wait(ctx), w.host.refreshContainers(ctx)); err != nil {
			return err
		}
	}
}

// look describes a container that is not ready yet, or returns "" if all are.
func (w *waiter) look(ctx context.Context) (pending string, _ error) {
	balanced, err := w.Daemon.BalancedServices(ctx, "")
	if err != nil {
		return "", err
	}
	for _, c := range w.host.Containers {
		service := c.Service(w.project.Name)
		if !slices.Contains(w.services, service) {
			continue
		}
		details, err := get[struct {
			State        placement.State
			RestartCount int
		}](ctx, &w.host.api, "/containers/"+url.PathEscape(c.ID)+"/json")
		if err != nil {
			return "", err
		}
		progress, text := w.plan.Progress(c, details.State, balanced)
		untouched := w.before[c.ID] == "running" && details.RestartCount == 0
		switch {
		case progress == placement.Done:
		case progress == placement.Running && (untouched || w.age(c.ID+details.State.StartedAt) >= settleTime):
		case progress == placement.Failed, progress == placement.Stalled && w.limit == 0 && w.age(c.ID) > stallTime:
			return "", fmt.Errorf("container %s %s; see: %s", c.Name(), text, shellcmd.Line("dnet compose logs", service))
		default:
			pending = "container " + c.Name() + " " + text
		}
	}
	return pending, nil
}
