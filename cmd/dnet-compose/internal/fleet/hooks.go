package fleet

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"slices"
	"sync"

	"github.com/docker/libnetwork/internal/util/backoff"
)

// This file implements the gate's handling of Compose's lifecycle hooks. It matches only Compose's requests: unlike this
// program's own, they name a version of the API.

var (
	// hookCall matches the path of a request that starts a container, or creates an exec in it.
	hookCall = regexp.MustCompile(`^/v[\d.]+/containers/([\w.-]+)/(start|restart|exec)$`)
	// listCall matches the path of a request for a list of containers.
	listCall = regexp.MustCompile(`^/v[\d.]+/containers/json$`)
)

// stopHooks withdraws a backend before its pre_stop hook runs. Compose runs both that hook and post_start by an exec.
// The exec is thus a pre_stop hook unless Compose has just started the container.
type stopHooks struct {
	// enabled is false for a command whose execs are the user's.
	enabled bool

	mu sync.Mutex
	// started is the set of the IDs of the containers that were started in the current step.
	started map[string]bool
	// withdrawn holds a function for each container between the start of its hook and its stop. The function waits until
	// the container is withdrawn.
	withdrawn map[string]func() *heldWithdrawal
}

// heldWithdrawal is a withdrawal that is renewed, because a hook may outlast MarkTime.
type heldWithdrawal struct {
	stopRenewing, undo func()
}

// forward passes on a request that neither stops nor removes a container.
func (g *gate) forward(r *http.Request) (*http.Response, error) {
	reply, err := g.host.Link.Docker.RoundTrip(r)
	if err != nil || reply.StatusCode != http.StatusOK || !listCall.MatchString(r.URL.Path) {
		return reply, err
	}

	if err := g.hideRemoved(reply); err != nil {
		return nil, err
	}

	return reply, nil
}

// hideRemoved leaves the spared containers that Compose believes removed out of a list. Compose runs a pre_start hook
// only if it finds no running container of the service.
func (g *gate) hideRemoved(reply *http.Response) error {
	var removed []string
	g.mu.Lock()
	for id, isRemoved := range g.spared {
		if isRemoved {
			removed = append(removed, id)
		}
	}
	g.mu.Unlock()

	if len(removed) == 0 {
		return nil
	}

	original := reply.Body
	defer original.Close() //nolint:errcheck // read only

	var entries []json.RawMessage
	if err := json.NewDecoder(io.LimitReader(original, maxAnswer)).Decode(&entries); err != nil {
		return err
	}
	entries = slices.DeleteFunc(entries, func(entry json.RawMessage) bool {
		var container struct{ ID string }
		_ = json.Unmarshal(entry, &container) // Compose reports a malformed entry

		return slices.Contains(removed, container.ID)
	})

	text, err := json.Marshal(entries)
	reply.Body = io.NopCloser(bytes.NewReader(text))
	reply.ContentLength = int64(len(text))
	reply.Header.Del("Content-Length")

	return err
}

// watchForStopHook notes the start of a container and, if a request runs its pre_stop hook, withdraws it.
func (g *gate) watchForStopHook(r *http.Request) {
	match := hookCall.FindStringSubmatch(r.URL.Path)
	if match == nil || r.Method != http.MethodPost || !g.hooks.enabled {
		return
	}
	id, action := match[1], match[2]

	g.hooks.mu.Lock()
	if g.hooks.started == nil {
		g.hooks.started = map[string]bool{}
		g.hooks.withdrawn = map[string]func() *heldWithdrawal{}
	}
	if action != "exec" {
		g.hooks.started[id] = true
	}

	isStopHook := !g.hooks.started[id]
	if isStopHook && g.hooks.withdrawn[id] == nil {
		g.hooks.withdrawn[id] = sync.OnceValue(func() *heldWithdrawal { return g.holdWithdrawal(r.Context(), id) })
	}
	awaitWithdrawal := g.hooks.withdrawn[id]
	g.hooks.mu.Unlock()

	if isStopHook {
		awaitWithdrawal()
	}
}

// holdWithdrawal withdraws a container until it is stopped. If Compose never stops it, as after a failed hook, it gets
// its clients back when the command ends.
func (g *gate) holdWithdrawal(ctx context.Context, id string) *heldWithdrawal {
	undo := g.withdraw(ctx, g.host, id)

	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var renewer sync.WaitGroup
	renewer.Go(func() {
		for backoff.Sleep(ctx, MarkTime/3) == nil {
			g.withdraw(ctx, g.host, id)
		}
	})

	g.host.mu.Lock()
	defer g.host.mu.Unlock()
	g.host.OnClose(func() {
		if undo, wasHeld := g.hooks.release(id); wasHeld {
			undo()
		}
	})

	return &heldWithdrawal{undo: undo, stopRenewing: func() {
		cancel()
		renewer.Wait()
	}}
}

// release stops renewing the withdrawal that a container's hook has caused, and returns the function that undoes it.
func (s *stopHooks) release(id string) (undo func(), wasHeld bool) {
	s.mu.Lock()
	awaitWithdrawal := s.withdrawn[id]
	delete(s.withdrawn, id)
	s.mu.Unlock()

	if awaitWithdrawal == nil {
		return nil, false
	}

	held := awaitWithdrawal()
	held.stopRenewing()

	return held.undo, true
}

// endStep forgets which containers were started, since a later step may stop them.
func (s *stopHooks) endStep() {
	s.mu.Lock()
	defer s.mu.Unlock()

	clear(s.started)
}
