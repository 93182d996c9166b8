package service

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

const (
	// checkTimeout is the timeout of one health check, and also the longest pause between two checks of a failing
	// backend.
	checkTimeout = time.Second
	// readyPause is the pause between two checks of a ready backend. It is short enough that all clients learn of a
	// backend's failure within a second.
	readyPause = 7 * checkTimeout / 10
	// firstPause is the delay after the first failed check, while the backend is starting. Each further delay is 50%
	// longer.
	firstPause = 100 * time.Millisecond
)

// runningCheck is the goroutine that checks one backend for one service.
type runningCheck struct {
	check  string
	cancel context.CancelFunc
	// tried is closed after the first check.
	tried chan struct{}
}

// backendKey identifies an endpoint as the backend of one service.
type backendKey struct{ endpointID, service string }

// checkTarget is a backend under one health check.
type checkTarget struct {
	backendKey
	check string
	// wasReady is true if the backend is known to have passed the check, and has only timed out since. Only such a backend
	// is a last resort. Another may be a standby whose refusal has become slow.
	wasReady bool
}

// markUnchecked marks each backend that joins a health-checked service in this change as not ready, so that it gets no
// connection before it passes the check. A backend that was already there when the check was added stays ready until
// it fails.
func (f *Feature) markUnchecked(v *cnm.View, c *cnm.Change) {
	f.mu.Lock()
	checking := f.running != nil
	f.mu.Unlock()
	for _, p := range c.Endpoints {
		if !checking || p.Is == nil || p.Is.SandboxID == "" {
			continue
		}
		for _, name := range p.Is.MemberOf() {
			if check, _ := cnm.ServiceCheck(v, p.Is.NetworkID, name); check != "" && (cnm.Joins(p) || !slices.Contains(p.Was.MemberOf(), name)) {
				c.Health = append(c.Health, cnm.Pair[cnm.Health]{Is: &cnm.Health{EndpointID: p.Is.ID, Service: name, Reason: cnm.BackendUnchecked}})
			}
		}
	}
}

// syncChecks starts and stops the health checks of an endpoint to match the current records.
func (f *Feature) syncChecks(endpointID string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.running == nil {
		return
	}
	wanted, running := wantedChecks(f.Core.View(), endpointID), f.checks[endpointID]
	for service, r := range running {
		if wanted[service] != r.check {
			r.cancel()
			delete(running, service)
		}
	}
	for service, check := range wanted {
		if _, is := running[service]; is {
			continue
		}
		if running == nil {
			running = make(map[string]runningCheck)
		}
		ctx, cancel := context.WithCancel(f.running)
		r := runningCheck{check, cancel, make(chan struct{})}
		running[service] = r
		key := backendKey{endpointID, service}
		target := checkTarget{backendKey: key, check: check, wasReady: f.readyBefore[key]}
		delete(f.readyBefore, key)
		f.group.Go(func() { f.runCheck(ctx, target, sync.OnceFunc(func() { close(r.tried) })) })
	}
	f.checks[endpointID] = running
	if len(running) == 0 {
		delete(f.checks, endpointID)
	}
}

// wantedChecks returns the health checks that an endpoint must pass, by service name.
func wantedChecks(v *cnm.View, endpointID string) map[string]string {
	ep := v.Endpoint(endpointID)
	if ep == nil || ep.SandboxID == "" {
		return nil
	}
	out := make(map[string]string)
	for _, name := range ep.MemberOf() {
		if check, _ := cnm.ServiceCheck(v, ep.NetworkID, name); check != "" {
			out[name] = check
		}
	}
	return out
}

// awaitChecks waits until each running health check has been tried once, which takes at most checkTimeout.
func (f *Feature) awaitChecks() {
	var all []runningCheck
	f.mu.Lock()
	for _, running := range f.checks {
		all = slices.AppendSeq(all, maps.Values(running))
	}
	f.mu.Unlock()
	limit := time.NewTimer(2 * checkTimeout) // a program may ignore the end of its check
	defer limit.Stop()
	for _, r := range all {
		select {
		case <-r.tried:
		case <-limit.C:
			return
		}
	}
}

// runCheck checks a backend until ctx is done. It calls signalAttempt after each attempt, and when it returns.
func (f *Feature) runCheck(ctx context.Context, target checkTarget, signalAttempt func()) {
	defer signalAttempt() // nobody must keep waiting for a first check that never happens
	failurePause := backoff.Backoff{First: firstPause, Max: checkTimeout, Factor: 1.5}

	for {
		v := f.Core.View()
		ep := v.Endpoint(target.endpointID)
		if ep == nil {
			return
		}

		pause := readyPause
		if sb := v.Sandbox(ep.SandboxID); sb == nil || !cnm.IsConfigured(sb) {
			pause = firstPause // the runtime has not reported the container's start yet
		} else if passed := f.checkOnce(ctx, ep, sb, &target); passed {
			failurePause.Reset()
		} else {
			pause = failurePause.Next()
		}

		signalAttempt()
		if backoff.Sleep(ctx, pause) != nil {
			return
		}
	}
}

// checkOnce runs one health check on a backend, and reports whether the backend is ready. It records the result only if
// the result differs from the previous one.
func (f *Feature) checkOnce(ctx context.Context, ep *cnm.Endpoint, sb *cnm.Sandbox, target *checkTarget) (ready bool) {
	service, check := target.service, target.check
	deadline := time.Now().Add(checkTimeout)
	limited, cancel := context.WithDeadline(ctx, deadline)
	err := f.runHealthCheck(limited, f.Core.View().Network(ep.NetworkID), sb.NamespacePath(), cnm.Addresses(ep), check)
	cancel()
	pair, reason := cnm.Pair[cnm.Health]{Was: cnm.HealthOf(f.Core.View(), ep.ID, service)}, ""
	if err != nil {
		reason = err.Error()
		if timedOut := !time.Now().Before(deadline); timedOut && target.wasReady {
			reason = cnm.BackendSlow
		}
		pair.Is = &cnm.Health{EndpointID: ep.ID, Service: service, Reason: reason}
	}
	target.wasReady = pair.Is.IsReadyOrSlow()

	switch {
	case ctx.Err() != nil: // the check was cancelled, so ignore its result
	case !pair.Was.RanksLike(pair.Is):
		f.Log.Info("a service backend has changed", "service", service, "endpoint", ep.Name, "ready", err == nil, "check", check, "error", reason)
		f.Core.Learn(&cnm.Change{Health: []cnm.Pair[cnm.Health]{pair}})
	case pair.Is != nil && pair.Was.Reason != reason:
		f.Log.Debug("a service backend is not ready", "endpoint", ep.Name, "check", check, "error", reason)
		f.Core.Learn(&cnm.Change{Health: []cnm.Pair[cnm.Health]{pair}})
	}
	return err == nil
}
