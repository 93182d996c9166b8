package runtimes

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// This file follows a new Docker backend without a health check until it listens. Docker reports it as running from its
// start, and its kernel refuses connections until the server has opened its port.

const (
	// firstEphemeralPort is the start of Linux's default ip_local_port_range.
	firstEphemeralPort = 32768
	// The kernel has no event for a new listener, so the container's sockets are polled. The interval is a twentieth of the time
	// waited so far, within these bounds. A server that starts quickly is then noticed quickly, and polling a container that
	// never listens costs little.
	firstListenPause, maxListenPause = 20 * time.Millisecond, 10 * time.Second
	// otherPortTime is how long to wait for a published port if the container already listens on another port, such as a
	// debugger's. After that time, the container counts as listening.
	otherPortTime = 30 * time.Second
)

// listenPause returns the time until the next look at a container's sockets: a twentieth of the time since began,
// within limits. So a server that starts quickly is noticed quickly, and a long wait costs little.
func listenPause(began time.Time) time.Duration {
	return min(max(time.Since(began)/20, firstListenPause), maxListenPause)
}

// listens reports whether a container has a listening socket on any port, and whether it has one on the container port
// of one of the given bindings. Without bindings, any port counts as published. Loopback sockets do not count. Both
// results are true if they cannot be determined, as for SCTP.
func listens(ctx context.Context, sb *cnm.Sandbox, ports []cnm.PortBinding) (onAnyPort, onPublishedPort bool) {
	sockets, err := survey.Sockets(ctx, sb.NamespacePath())
	isSCTP := func(b cnm.PortBinding) bool { return netstate.Protocol(b.Protocol) == netstate.SCTP }
	if err != nil || slices.ContainsFunc(ports, isSCTP) {
		return true, true
	}

	for _, s := range sockets {
		if s.Address.Addr().IsLoopback() {
			continue
		}
		port := s.Address.Port()
		isTarget := func(b cnm.PortBinding) bool { return leadsTo(b, s.Protocol, port) }
		if slices.ContainsFunc(ports, isTarget) {
			return true, true
		}

		// A UDP socket on an ephemeral port is probably a client's.
		onAnyPort = onAnyPort || s.Protocol == netstate.TCP || port < firstEphemeralPort
	}
	return onAnyPort, onAnyPort && len(ports) == 0
}

// checkListening sets d.NotListening if the container has not opened its port yet, and is a service backend without a health check,
// or a successor for which connections wait. It also sets d.AwaitsHealth. It acts only on a container's first inspection.
func (f *follower) checkListening(ctx context.Context, sb *cnm.Sandbox, c container, d *description) {
	inspectedBefore := sb.Runtime.ID != ""
	hasHealthCheck := c.State.Health.Status != ""
	isSuccessor := slices.ContainsFunc(d.members, func(ep *cnm.Endpoint) bool {
		return len(cnm.HoldsIn(f.Engine.View(), ep.NetworkID).Concerning(ep, sb)) > 0
	})
	if inspectedBefore || (hasHealthCheck && !isSuccessor) {
		return
	}

	d.AwaitsHealth = hasHealthCheck && d.Health != "" && c.Config.Labels[cnm.LabelHoldUntilHealthy] != ""

	// The aliases that Docker has just reported are not in the endpoint's record yet.
	isBackend := func(ep *cnm.Endpoint) bool {
		aliases := slices.Concat(ep.MyAliases, d.attachments[ep.Name].Aliases)
		withAliases := cnm.Endpoint{NetworkID: ep.NetworkID, Service: ep.Service, MyAliases: aliases}
		return f.Engine.View().IsBackend(&withAliases)
	}
	if d.service.name == "" && !isSuccessor && !slices.ContainsFunc(d.members, isBackend) {
		return
	}

	_, onPublishedPort := listens(ctx, sb, d.service.ports)
	d.NotListening = !onPublishedPort ||
		needsTranslations(ctx, sb, exposureOf(f.Engine.View(), sb.ID, d.Runtime, d.service.ports))
}

// needsTranslations reports whether a container's server listens at an address that its published port reaches only
// with an extra DNAT rule. The container is not ready until pollListener has added that rule.
func needsTranslations(ctx context.Context, sb *cnm.Sandbox, e exposure) bool {
	if !e.mayNeedTranslations() {
		return false
	}
	sockets, err := survey.Sockets(ctx, sb.NamespacePath())
	return err == nil && len(e.translations(sockets, nil)) > 0
}

// awaitListener clears a sandbox's Runtime.NotListening in the background, once its container listens. It then limits the wait for
// its health check.
func (f *follower) awaitListener(ctx context.Context, id string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.awaitsListener[id] {
		return
	}
	f.awaitsListener[id] = true
	f.group.Go(func() {
		f.pollListener(ctx, id)
		f.limitHealthWait(ctx, id)

		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.awaitsListener, id)
	})
}

// limitHealthWait clears a sandbox's Runtime.AwaitsHealth after cnm.LongestHealthWait, unless its health check has passed by then.
func (f *follower) limitHealthWait(ctx context.Context, id string) {
	for pause := cnm.LongestHealthWait; ; pause = time.Second {
		sb := f.Engine.View().Sandbox(id)
		if sb == nil || !sb.Runtime.AwaitsHealth || backoff.Sleep(ctx, pause) != nil {
			return
		}

		// After a failure, the loop tries again.
		_ = f.Engine.EditContainer(ctx, sb, func(sb *cnm.Sandbox, _ []*cnm.Endpoint) { sb.Runtime.AwaitsHealth = false })
	}
}

// pollListener polls a container's sockets, and clears its Runtime.NotListening once it listens on a published port, or
// has listened on another port for otherPortTime. It also returns if the sandbox is deleted or ctx is done.
func (f *follower) pollListener(ctx context.Context, id string) {
	began := time.Now()
	lastWithoutListener := time.Now()
	for backoff.Sleep(ctx, listenPause(began)) == nil {
		v := f.Engine.View()
		sb := v.Sandbox(id)
		if sb == nil || !sb.Runtime.NotListening {
			return
		}

		var ports []cnm.PortBinding
		for _, ep := range v.Members(id) {
			ports = append(ports, ep.IngressPorts...)
		}
		onAnyPort, onPublishedPort := listens(ctx, sb, ports)
		if !onAnyPort {
			lastWithoutListener = time.Now()
		} else {
			f.translator.update(ctx, sb) // its ports must work before it gets connections
		}

		ready := onPublishedPort || time.Since(lastWithoutListener) >= otherPortTime
		if !ready || !hasNamespace(sb) { // listens also returns true for a container that has exited
			continue
		}

		err := f.Engine.EditContainer(ctx, sb, func(sb *cnm.Sandbox, _ []*cnm.Endpoint) {
			sb.Runtime.NotListening = false
		})
		if err == nil || errors.Is(err, cnm.NotFound) {
			return
		}
	}
}
