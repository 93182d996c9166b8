package deploy

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// The time between two inspections grows from minPollPause to maxPollPause in a long wait.
const (
	minPollPause = 100 * time.Millisecond
	maxPollPause = 500 * time.Millisecond
)

// watcher follows the health of the project's containers during a command. Compose's own --wait cannot do that: it
// fails on a job that succeeds, and knows nothing of backends.
type watcher struct {
	*console
	project *project
	fleet   *fleet
	// request has --wait=false and --no-start, and supplies the commands in messages.
	request placement.Request
	// timeout is zero without --wait-timeout.
	timeout time.Duration

	// pending holds the containers of finished steps for which the command has not waited yet.
	pending []*watched
	// ready holds the containers that the command has started and found ready.
	ready []*watched
	// alreadyFailing holds the failing containers that the command did not start.
	alreadyFailing []*watched
	// shownLines has the log lines that were printed, by container ID.
	shownLines map[string]map[string]bool
}

// watch queues a container for a later wait, unless the command waits for none.
func (w *watcher) watch(c *watched) {
	if !w.request.NoWait && !w.request.NoStart {
		w.pending = append(w.pending, c)
	}
}

// partition splits containers by a test of their service.
func (w *watcher) partition(containers []*watched, matches func(service string) bool) (matching, others []*watched) {
	for _, c := range containers {
		if matches(c.container.Service(w.project.Name)) {
			matching = append(matching, c)
		} else {
			others = append(others, c)
		}
	}

	return matching, others
}

// awaitServices waits until the pending containers of some services are ready, and until all hosts know that.
func (w *watcher) awaitServices(ctx context.Context, services []string) error {
	w.forgetStopped()

	due, later := w.partition(w.pending, func(service string) bool { return slices.Contains(services, service) })
	w.pending = later

	if err := w.awaitReady(ctx, due); err != nil {
		return err
	}
	if slices.ContainsFunc(due, func(c *watched) bool { return c.started }) {
		w.fleet.waitForCluster(ctx)
	}

	return nil
}

// awaitRecovery waits for the containers that were failing before the command, of the services that mustRecover
// selects. Their failure was tolerated so far, and now is an error.
func (w *watcher) awaitRecovery(ctx context.Context, mustRecover func(service string) bool) error {
	due, others := w.partition(w.alreadyFailing, mustRecover)
	w.alreadyFailing = others

	for _, c := range due {
		c.mustSucceed = true
		c.priorProblem = "" // or findUnready would skip it
	}

	return w.awaitReady(ctx, due)
}

// isFailing reports whether a service has a container that was already failing.
func (w *watcher) isFailing(service string) bool {
	return slices.ContainsFunc(w.alreadyFailing, func(c *watched) bool {
		return c.container.Service(w.project.Name) == service
	})
}

// hasCompleted reports whether a container of a service has run to its end during the command.
func (w *watcher) hasCompleted(service string) bool {
	return slices.ContainsFunc(w.ready, func(c *watched) bool {
		return c.container.Service(w.project.Name) == service && c.latest.State.Status == "exited"
	})
}

func (w *watcher) warnOfFailing() {
	for _, c := range w.alreadyFailing {
		w.notef("warning: %s, and was so before this command\n", c.describe(c.priorProblem))
	}
}

// awaitReady waits until each container is ready, or is found to have been failing before the command. It adds the
// failing ones to w.alreadyFailing, and the ready ones that the command has started to w.ready.
func (w *watcher) awaitReady(ctx context.Context, containers []*watched) error {
	if len(containers) == 0 {
		return nil
	}
	if err := w.poll(ctx, func() (*unready, error) { return w.findUnready(ctx, containers) }); err != nil {
		return err
	}

	for _, c := range containers {
		if c.priorProblem != "" {
			w.alreadyFailing = append(w.alreadyFailing, c)
		} else if c.started {
			w.ready = append(w.ready, c)
		}
	}

	return nil
}

// unready is a container for which a wait goes on, with a phrase such as "has not completed".
type unready struct {
	container *watched
	phrase    string
}

// poll calls check until that fails or returns no container to wait for, or until --wait-timeout has passed. A terminal
// shows the reason for the wait. Without one, a long wait prints each reason once.
func (w *watcher) poll(ctx context.Context, check func() (*unready, error)) error {
	status := w.beginWait()
	defer status.end()

	began := time.Now()
	firstSeen := map[string]time.Time{} // by reason
	printed := map[string]bool{}

	for {
		waitingFor, err := check()
		if err != nil || waitingFor == nil {
			return err
		}

		waited := time.Since(began)
		limit := max(w.timeout, settleTime) + time.Second // even a short timeout lets a new container settle
		if w.timeout > 0 && waited > limit {
			phrase := waitingFor.phrase + " after " + w.timeout.String()
			return cnm.E("", cnm.Timeout, w.reportFailure(ctx, waitingFor.container, phrase))
		}

		reason := waitingFor.container.describe(waitingFor.phrase)
		status.show(reason)
		if firstSeen[reason].IsZero() {
			firstSeen[reason] = time.Now()
		}

		// A reason that passes at once is no news, such as a healthy container that is not yet a ready backend.
		isNews := waited > 2*settleTime && time.Since(firstSeen[reason]) > time.Second
		if isNews && !printed[reason] && w.status.terminal == nil {
			printed[reason] = true
			w.notef("waiting: %s\n", reason)
		}

		if err := backoff.Sleep(ctx, min(max(waited/20, minPollPause), maxPollPause)); err != nil {
			return context.Cause(ctx)
		}
	}
}

// findUnready inspects containers, and returns one that is not ready yet, or nil if the wait is over. A failed
// container is an error if it must succeed. Otherwise its priorProblem is set, and it is no longer waited for.
func (w *watcher) findUnready(ctx context.Context, containers []*watched) (waitingFor *unready, _ error) {
	balanced, err := w.fleet.daemon.BalancedServices(ctx, allNetworks)
	if err != nil && slices.ContainsFunc(containers, (*watched).isBackend) { // only backends need the daemon
		return nil, err
	}
	if err := cmp.Or(inspectAll(ctx, containers)...); err != nil {
		return nil, err
	}

	for _, c := range containers {
		if c.priorProblem != "" {
			continue
		}

		if c.mustSucceed {
			w.explainCrash(ctx, c)
		}

		progress, phrase := w.judge(c, balanced)
		switch {
		case progress == placement.Failed && c.mustSucceed:
			return nil, w.reportFailure(ctx, c, phrase)
		case progress == placement.Failed:
			c.priorProblem = phrase
		case progress != placement.Done:
			waitingFor = &unready{container: c, phrase: phrase}
		}
	}

	return waitingFor, nil
}

// recheck inspects the containers that were found ready, and returns an error if one has failed or crashed since.
// Callers use it to stop a rollout before a bad version reaches the next host.
func (w *watcher) recheck(ctx context.Context) error {
	w.forgetStopped()

	errs := inspectAll(ctx, w.ready)
	for i, c := range w.ready {
		if errors.Is(errs[i], cnm.NotFound) { // Compose has removed a job that had completed
			continue
		}
		if errs[i] != nil {
			return errs[i]
		}

		// Only Failed matters here, and that does not depend on the load-balanced services, so none are passed.
		progress, phrase := w.project.placement.Progress(c.container, c.latest.State, nil)
		if progress == placement.Failed {
			return w.reportFailure(ctx, c, phrase)
		}
		if c.hasCrashedSinceReady() {
			return w.reportFailure(ctx, c, "has restarted after it had seemed ready")
		}
	}

	return nil
}

// forgetStopped returns the IDs of the containers that the command has stopped since the last call. It stops watching
// them, so that their restart is not mistaken for a crash.
func (w *watcher) forgetStopped() (ids []string) {
	for _, h := range w.fleet.hosts {
		ids = append(ids, h.gate.takeStopped()...)
	}

	isStopped := func(c *watched) bool { return slices.Contains(ids, c.container.ID) }
	w.pending = slices.DeleteFunc(w.pending, isStopped)
	w.ready = slices.DeleteFunc(w.ready, isStopped)

	return ids
}

func (w *watcher) listContainers(h *host, services ...string) []*watched {
	var containers []*watched
	for _, c := range w.project.containersOn(h, services...) {
		containers = append(containers, &watched{host: h, container: c})
	}

	return containers
}
