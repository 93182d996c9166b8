package logs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// restartTime is how long the end of all containers must last before it counts. Between the two halves of a restart,
// Docker lists a container as exited.
const restartTime = time.Second

// catchUpLines is how far back a followed log is searched for the first new line, if the user has asked only for its
// tail. Without a bound, Docker would first read all of a large log.
const catchUpLines = "10000"

// logFollower prints new lines as they arrive. Docker's events tell it of the containers that start later.
type logFollower struct {
	*View
	workers sync.WaitGroup
	// reading counts the logs that are open or about to be opened, and the searches for such logs.
	reading atomic.Int32
	// changed is signalled when a log ends, a container changes, or a host is lost.
	changed chan struct{}

	// mu guards lost, and the sources of the hosts.
	mu sync.Mutex
	// lost has the errors of the hosts that have gone away.
	lost map[*logHost]error
}

// follow prints new lines until all containers have ended for good. It returns the errors of the hosts that have gone
// away meanwhile.
func (v *View) follow(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if !v.lines.until.IsZero() {
		defer time.AfterFunc(time.Until(v.lines.until)+restartTime, cancel).Stop()
	}

	f := &logFollower{View: v, changed: make(chan struct{}, 1), lost: map[*logHost]error{}}
	for _, h := range v.hosts {
		hasSearched := f.beginReading()
		f.workers.Go(func() {
			defer hasSearched()
			f.reportLoss(ctx, h, f.watchHost(ctx, h, hasSearched))
		})
	}

	f.signalChange() // there may be no host
	f.awaitEnd(ctx)
	cancel()
	f.workers.Wait()

	var err error
	for _, h := range v.hosts {
		err = errors.Join(err, f.lost[h])
	}

	return err
}

// beginReading keeps the follower from ending until the returned function is called, which may happen more than once.
func (f *logFollower) beginReading() (end func()) {
	f.reading.Add(1)

	return sync.OnceFunc(func() {
		f.reading.Add(-1)
		f.signalChange()
	})
}

func (f *logFollower) signalChange() {
	select {
	case f.changed <- struct{}{}:
	default: // a signal is pending
	}
}

// reportLoss tells the user that a host has gone away, unless the command is ending.
func (f *logFollower) reportLoss(ctx context.Context, h *logHost, cause error) {
	if ctx.Err() != nil {
		return
	}

	f.Notef("warning: %s no longer answers, so its logs are missing from here on\n", h.Name)

	f.mu.Lock()
	defer f.mu.Unlock()
	f.lost[h] = cnm.E("", cnm.Unavailable, fmt.Errorf("%s: %w", h.Name, cause))
	f.signalChange()
}

// watchHost follows a host's containers, including those that start later, until its events end with an error. It
// calls hasSearched once it has found the present ones.
func (f *logFollower) watchHost(ctx context.Context, h *logHost, hasSearched func()) error {
	filters, _ := json.Marshal(map[string][]string{ // it has only strings
		"type":  {"container"},
		"label": {project.LabelProject + "=" + f.project.Name},
		"event": {"start", "die", "destroy"},
	})
	reply, err := h.Request(ctx, http.MethodGet, "/events?filters="+url.QueryEscape(string(filters)), nil)
	if err != nil {
		return err
	}
	defer reply.Body.Close() //nolint:errcheck // read only

	for _, source := range h.sources { // only this goroutine changes the list
		f.workers.Go(func() { f.followSource(ctx, source) })
	}

	// The containers are listed after the subscription, so that no start is missed.
	if err := f.wakeSources(ctx, h, f.includes); err != nil {
		return err
	}
	hasSearched()

	for events := json.NewDecoder(reply.Body); ; f.signalChange() {
		var event struct {
			Action string
			Actor  struct{ ID string }
		}
		if err := events.Decode(&event); err != nil {
			return err
		}
		if event.Action != "start" {
			continue
		}

		hasStarted := func(c survey.Container) bool { return c.ID == event.Actor.ID && f.includesLater(c) }
		if err := f.wakeSources(ctx, h, hasStarted); err != nil {
			return err
		}
	}
}

// includesLater is like includes, for a container that has started while the command runs.
func (f *logFollower) includesLater(c survey.Container) bool {
	service := c.Service(f.project.Name)
	isNewService := service != "" && !f.project.HasService(service)

	return f.includes(c) || (isNewService && f.showsNewServices)
}

// wakeSources has the logs of some of a host's containers read again.
func (f *logFollower) wakeSources(ctx context.Context, h *logHost, selects func(survey.Container) bool) error {
	defer f.beginReading()()

	containers, err := fleet.Get[[]survey.Container](ctx, h.Host, fleet.ProjectContainersPath(f.project.Name))
	if err != nil {
		return err
	}

	f.mu.Lock()
	defer f.mu.Unlock()

	for _, c := range containers {
		if !selects(c) {
			continue
		}

		i := slices.IndexFunc(h.sources, func(source *logSource) bool { return source.container.ID == c.ID })
		if i < 0 {
			i = len(h.sources)
			source := f.addSource(h, c)
			f.workers.Go(func() { f.followSource(ctx, source) })
		}

		f.reading.Add(1)
		select {
		case h.sources[i].started <- struct{}{}:
		default: // its reader is going to open the log anyway
			f.reading.Add(-1)
		}
	}

	return nil
}

// followSource prints a container's new lines after each of its starts.
func (f *logFollower) followSource(ctx context.Context, source *logSource) {
	var reportedStart time.Time

	for {
		select {
		case <-ctx.Done():
			return
		case <-source.started:
		}

		lines := logRange{until: f.lines.until, follow: true}
		if f.lines.tail != "" {
			lines.tail = catchUpLines
		}
		readErr := f.read(ctx, source, lines, func(line logLine) { f.print(source, line) })

		// If this fails, the container is gone, or watchHost reports the loss of the host.
		if container, err := source.host.Inspect(ctx, source.container.ID); err == nil {
			if readErr != nil {
				f.WarnOnce("%v", readErr)
			}
			if state := container.State; state.Status == "exited" && !state.StartedAt.Equal(reportedStart) {
				reportedStart = state.StartedAt
				f.Notef("%s: %s exited with code %d\n", source.host.Name, source.container.Name(), state.ExitCode)
			}
		}

		f.reading.Add(-1)
		f.signalChange()
	}
}

// awaitEnd returns when no log is open and no container is expected, or when ctx ends.
func (f *logFollower) awaitEnd(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.changed:
		}

		if f.reading.Load() > 0 {
			continue
		}
		if backoff.Sleep(ctx, restartTime) != nil {
			return
		}
		if !f.expectsContainers(ctx) && f.reading.Load() == 0 && len(f.changed) == 0 {
			return
		}
	}
}

// expectsContainers reports whether a container may still log something: one runs or is about to start, none has
// appeared yet, or a service is moving to another host.
func (f *logFollower) expectsContainers(ctx context.Context) bool {
	var liveHosts []*fleet.Host
	seenOn := map[string][]string{} // the hosts on which each service has had a container

	f.mu.Lock()
	for _, h := range f.hosts {
		if f.lost[h] == nil {
			liveHosts = append(liveHosts, h.Host)
		}
		for _, source := range h.sources {
			service := source.container.Service(f.project.Name)
			seenOn[service] = append(seenOn[service], h.Name)
		}
	}
	f.mu.Unlock()

	isActive := func(c survey.Container) bool { return f.includes(c) && (c.Running() || c.State == "created") }
	for _, h := range liveHosts {
		containers, _ := fleet.Get[[]survey.Container](ctx, h, fleet.ProjectContainersPath(f.project.Name)) // watchHost reports a loss
		if slices.ContainsFunc(containers, isActive) {
			return true
		}
	}

	if len(seenOn) == 0 {
		return len(liveHosts) > 0 && f.waitsForFirst
	}

	return isMoving(f.reload(), seenOn, liveHosts)
}

// isMoving reports whether a service has lost a host on which it had a container, and has gained one on which it has
// had none.
func isMoving(placed *project.Project, seenOn map[string][]string, hosts []*fleet.Host) bool {
	for service, oldHosts := range seenOn {
		isLost := func(name string) bool { return !placed.IsPlacedOn(name, service) }
		isGained := func(h *fleet.Host) bool {
			return placed.IsPlacedOn(h.Name, service) && !slices.Contains(oldHosts, h.Name)
		}

		if slices.ContainsFunc(oldHosts, isLost) && slices.ContainsFunc(hosts, isGained) {
			return true
		}
	}

	return false
}
