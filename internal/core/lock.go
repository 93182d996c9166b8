package core

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
)

// Lock identifies an object that only one operation at a time may change.
type Lock struct {
	kind kind
	id   string
	// Subject is how errors name the object.
	Subject string
}

// kind is the type of a locked object. Locks are taken in the order of these constants, and then by ID.
type kind int

const (
	networkLock kind = iota
	sandboxLock
	endpointLock
	selfLock
	scopeLock
)

// OfNetwork returns the lock of a network.
func OfNetwork(n *cnm.Network) Lock {
	return Lock{networkLock, n.ID, fmt.Sprintf("network %q", n.Name)}
}

// OfSandbox returns the lock of a sandbox, which also protects the endpoints in it.
func OfSandbox(s *cnm.Sandbox) Lock {
	return Lock{sandboxLock, s.ID, fmt.Sprintf("sandbox of container %q", s.ContainerID)}
}

// OfEndpoint returns the lock of an endpoint.
func OfEndpoint(e *cnm.Endpoint) Lock {
	return Lock{endpointLock, e.ID, fmt.Sprintf("endpoint %q", e.Name)}
}

func (l Lock) compare(o Lock) int {
	return cmp.Or(cmp.Compare(l.kind, o.kind), cmp.Compare(l.id, o.id))
}

// locks holds one mutex for each object that an operation holds or waits for.
type locks struct {
	mu   sync.Mutex
	held map[Lock]*held
}

// held is a mutex whose acquisition can be cancelled.
type held struct {
	free chan struct{} // capacity 1; sending acquires the lock
	uses int           // guarded by locks.mu
}

func newLocks() *locks { return &locks{held: make(map[Lock]*held)} }

func (l *locks) get(one Lock) *held {
	l.mu.Lock()
	defer l.mu.Unlock()
	one.Subject = "" // the display name is not part of the key
	h := l.held[one]
	if h == nil {
		h = &held{free: make(chan struct{}, 1)}
		l.held[one] = h
	}
	h.uses++
	return h
}

func (l *locks) put(one Lock, h *held) {
	l.mu.Lock()
	defer l.mu.Unlock()
	one.Subject = ""
	if h.uses--; h.uses == 0 {
		delete(l.held, one)
	}
}

// acquire takes all wanted locks in the global order, or none of them. It returns a Timeout error if ctx ends first. If
// the wait parameter is false, it returns a Conflict error instead of waiting for a lock that is held.
func (l *locks) acquire(ctx context.Context, wait bool, wanted []Lock) (release func(), err error) {
	slices.SortFunc(wanted, Lock.compare)
	wanted = slices.CompactFunc(wanted, func(a, b Lock) bool { return a.compare(b) == 0 })
	var taken []func()
	release = func() {
		for _, free := range slices.Backward(taken) {
			free()
		}
	}
	for _, one := range wanted {
		h := l.get(one)
		if err := h.take(ctx, wait); err != nil {
			l.put(one, h)
			release()
			return nil, cnm.Wrap(one.Subject, err)
		}
		taken = append(taken, func() { <-h.free; l.put(one, h) })
	}
	return release, nil
}

func (h *held) take(ctx context.Context, wait bool) error {
	// Check ctx first. If ctx is done and the lock is free, the select below might still take the lock.
	if err := ctx.Err(); err != nil {
		return cnm.E("", cnm.Timeout, err)
	}
	if !wait {
		select {
		case h.free <- struct{}{}:
			return nil
		default:
			return cnm.E("", cnm.Conflict, errBusy)
		}
	}
	select {
	case h.free <- struct{}{}:
		return nil
	case <-ctx.Done():
		return cnm.E("", cnm.Timeout, fmt.Errorf("%w: %w", errBusy, ctx.Err()))
	}
}

// UnderWay reports whether an operation holds or waits for the lock of a sandbox whose ID starts with sandboxID.
func (c *Core) UnderWay(sandboxID string) bool {
	c.locks.mu.Lock()
	defer c.locks.mu.Unlock()
	for one := range c.locks.held {
		if one.kind == sandboxLock && strings.HasPrefix(one.id, sandboxID) {
			return true
		}
	}
	return false
}
