package runtimes

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// translator keeps each sandbox's Runtime.Translations up to date with its container's sockets.
type translator struct {
	engine *engine.Engine
	group  *sync.WaitGroup

	mu sync.Mutex
	// servicePorts holds the service ports that lead to each sandbox. It is nil until they are known.
	servicePorts map[string][]cnm.PortBinding
	// pollers has a channel for each sandbox that is being polled. An element in it requests another look at once.
	pollers map[string]chan struct{}
}

// run follows the containers of all runtimes until ctx is done.
func (t *translator) run(ctx context.Context) {
	t.group.Go(func() {
		t.engine.WatchServicePorts(ctx, func(ports map[string][]cnm.PortBinding) { t.setServicePorts(ctx, ports) })
	})

	t.wakeAll(ctx)
	for event := range t.engine.Events(ctx, 0) {
		if event.Action == engine.EventMissed {
			t.wakeAll(ctx)
		} else if event.SandboxID != "" {
			t.wake(ctx, event.SandboxID)
		}
	}
}

// setServicePorts stores the service ports that lead to each sandbox, by sandbox ID, and rechecks the sandboxes whose
// ports have changed.
func (t *translator) setServicePorts(ctx context.Context, ports map[string][]cnm.PortBinding) {
	t.mu.Lock()
	before := t.servicePorts
	t.servicePorts = ports
	t.mu.Unlock()

	for _, bySandbox := range []map[string][]cnm.PortBinding{before, ports} {
		for id := range bySandbox {
			if !slices.Equal(before[id], ports[id]) {
				t.wake(ctx, id)
			}
		}
	}
}

// currentExposure returns how published ports, including service ports, reach a sandbox now.
//
// Just after a daemon restart, the service ports are not known yet. The ports of the sandbox's existing translations
// then stand in for them, so that those translations stay and the services are not interrupted.
func (t *translator) currentExposure(sb *cnm.Sandbox) exposure {
	t.mu.Lock()
	portsBySandbox := t.servicePorts
	t.mu.Unlock()

	ports := portsBySandbox[sb.ID]
	if portsBySandbox == nil {
		for _, old := range sb.Runtime.Translations {
			ports = append(ports, cnm.PortBinding{Protocol: uint8(old.Protocol), Port: old.From.Port()})
		}
	}
	return exposureOf(t.engine.View(), sb.ID, sb.Runtime, ports)
}

func (t *translator) wakeAll(ctx context.Context) {
	for _, sb := range t.engine.View().Sandboxes() {
		t.wake(ctx, sb.ID)
	}
}

// wake starts a goroutine that polls a sandbox's sockets. If one is running, wake asks it to check again.
func (t *translator) wake(ctx context.Context, id string) {
	t.mu.Lock()
	defer t.mu.Unlock()

	recheck, running := t.pollers[id]
	if !running {
		recheck = make(chan struct{}, 1)
		t.pollers[id] = recheck
		t.group.Go(func() { t.poll(ctx, id, recheck) })
	} else if len(recheck) == 0 {
		recheck <- struct{}{}
	}
}

// poll updates a sandbox's translations until its container has ended, or serves all its ports without them.
//
// A value on recheck requests an early update.
func (t *translator) poll(ctx context.Context, id string, recheck chan struct{}) {
	for {
		sb := t.engine.View().Sandbox(id)
		// While a backend is not listening, pollListener reads its sockets. Its commit then starts this loop again.
		done := sb == nil || sb.Runtime.NotListening || t.update(ctx, sb)
		if done {
			if t.unregisterIfIdle(id, recheck) {
				return
			}
			continue
		}

		// A recheck is delayed too. Each commit of this loop triggers one, so a container that keeps changing its
		// sockets could otherwise make the loop spin.
		select {
		case <-ctx.Done():
			return
		case <-time.After(listenPause(sb.Created)):
			continue
		case <-recheck:
			if backoff.Sleep(ctx, requestPause) != nil {
				return
			}
		}
	}
}

// requestPause is the delay of a requested look at a container that is being polled.
const requestPause = 100 * time.Millisecond

// unregisterIfIdle removes a sandbox's poller from t.pollers, and returns true. If a recheck has been requested, it
// consumes the request and returns false instead, and the poller must continue.
func (t *translator) unregisterIfIdle(id string, recheck chan struct{}) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	if len(recheck) > 0 {
		<-recheck
		return false
	}
	delete(t.pollers, id)
	return true
}

// update reads a container's sockets, and commits the translations that they need. done is true if polling can stop:
// the container has exited, or its published ports work without translations. After a failure it is false, so that the
// poller retries.
func (t *translator) update(ctx context.Context, sb *cnm.Sandbox) (done bool) {
	e := t.currentExposure(sb)
	if !e.mayNeedTranslations() || sb.NamespacePath() == "" {
		if len(sb.Runtime.Translations) == 0 {
			return true
		}
		err := t.commit(ctx, sb, nil) // remove the obsolete translations
		return err == nil
	}

	sockets, err := survey.Sockets(ctx, sb.NamespacePath())
	if err != nil {
		hasExited := !hasNamespace(sb)
		return hasExited
	}

	wanted := e.translations(sockets, sb.Runtime.Translations)
	if !slices.Equal(wanted, sb.Runtime.Translations) {
		if err := t.commit(ctx, sb, wanted); err != nil {
			return false
		}
	}
	return len(wanted) == 0 && e.isServed(sockets)
}

func (t *translator) commit(ctx context.Context, sb *cnm.Sandbox, wanted []netstate.Translation) error {
	return t.engine.EditContainer(ctx, sb, func(sb *cnm.Sandbox, _ []*cnm.Endpoint) {
		sb.Runtime.Translations = wanted
	})
}
