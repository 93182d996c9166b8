package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// attachment is an address that this host has from the manager.
type attachment struct {
	task      string
	network   *api.Network
	addresses []netip.Prefix
	// spare says that nobody has asked for the address: it came with the question for the network.
	spare bool
	// released says that the daemon has given it back.
	released bool
	// since is when the daemon was last known to use it, or when it came.
	since time.Time
}

// attachments are all that the manager has given to this host, also in an earlier life of this program.
type attachments struct {
	mu    sync.Mutex // guards what follows
	tasks map[string]*attachment
	// changed is closed at the next addition.
	changed chan struct{}
}

func (a *attachments) add(task *api.Task) {
	given := task.Networks[0]
	is := &attachment{task: task.ID, network: given.Network, since: time.Now()}
	for _, text := range given.Addresses {
		if address, err := netip.ParsePrefix(text); err == nil {
			is.addresses = append(is.addresses, address)
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.tasks == nil {
		a.tasks = make(map[string]*attachment)
	}
	a.tasks[task.ID] = is
	if a.changed != nil {
		close(a.changed)
		a.changed = nil
	}
}

func (a *attachments) remove(task string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.tasks, task)
}

// await returns the attachment of a task when the manager has completed it.
func (a *attachments) await(ctx context.Context, task string) (*attachment, error) {
	for {
		a.mu.Lock()
		is := a.tasks[task]
		if a.changed == nil {
			a.changed = make(chan struct{})
		}
		changed := a.changed
		a.mu.Unlock()
		if is != nil && len(is.addresses) > 0 {
			return is, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// all returns copies, sorted by their tasks.
func (a *attachments) all() (out []attachment) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, is := range a.tasks {
		out = append(out, *is)
	}
	slices.SortFunc(out, func(x, y attachment) int { return slices.Compare([]string{x.task}, []string{y.task}) })
	return out
}

// edit changes the first attachment that a function accepts, and returns a copy.
func (a *attachments) edit(of func(*attachment) bool, change func(*attachment)) (attachment, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, is := range a.tasks {
		if of(is) {
			change(is)
			return *is, true
		}
	}
	return attachment{}, false
}

// has reports whether the address is that of the attachment.
func (a *attachment) has(address netip.Addr) bool {
	return slices.ContainsFunc(a.addresses, func(p netip.Prefix) bool { return p.Addr() == address })
}

// attachTime is how long the manager may take to give an address.
const attachTime = 10 * time.Second

// attach gets an address in a network, which is named by its name or id, from the manager: a certain one, or any.
func (h *host) attach(ctx context.Context, network string, address netip.Addr) (*attachment, error) {
	ctx, cancel := context.WithTimeout(ctx, attachTime)
	defer cancel()
	agent := h.agent.Load()
	if agent == nil {
		return nil, errAway
	}
	var wanted []string
	if address.IsValid() {
		wanted = []string{address.String()}
	}
	task, err := agent.ResourceAllocator().AttachNetwork(ctx, h.name, network, wanted)
	if errors.Is(err, context.DeadlineExceeded) || status.Code(err) == codes.DeadlineExceeded || status.Code(err) == codes.Unavailable {
		return nil, errAway
	}
	if err != nil {
		return nil, err
	}
	given, err := h.attachments.await(ctx, task)
	if err == nil {
		return given, nil
	}
	h.detach(context.WithoutCancel(ctx), task)
	if address.IsValid() {
		return nil, refusal{http.StatusConflict, fmt.Errorf("the manager has not assigned address %s within %s: another container may have it", address, attachTime)}
	}
	return nil, refusal{http.StatusServiceUnavailable, fmt.Errorf("the manager has assigned no address within %s: the subnet may be full, or this host drained or paused; "+
		"see `docker network inspect` and `docker node ls` there", attachTime)}
}

var errAway = refusal{http.StatusServiceUnavailable, errors.New("no manager of the swarm answers")}

// detach gives an address back. What fails is tried again by the next comparison.
func (h *host) detach(ctx context.Context, task string) {
	ctx, cancel := context.WithTimeout(ctx, attachTime)
	defer cancel()
	agent := h.agent.Load()
	err := error(errAway)
	if agent != nil {
		err = agent.ResourceAllocator().DetachNetwork(ctx, task)
	}
	if status.Code(err) == codes.NotFound { // an earlier life has done it
		h.attachments.remove(task)
	} else if err != nil && ctx.Err() == nil {
		h.log.Warn("cannot release an address to the swarm; retrying", "task", task, "error", err)
	}
}
