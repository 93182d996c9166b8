// Package keylock has locks for what requests are about, by name: what a client calls one request may be several
// operations.
package keylock

import (
	"context"
	"fmt"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
)

// Locks are one for each key that is in use. The zero value is ready.
type Locks struct {
	mu   sync.Mutex // guards held, and the counts in it
	held map[string]*lock
}

type lock struct {
	place chan struct{}
	users int // holding or waiting
}

// Acquire waits until nobody else has the key.
func (l *Locks) Acquire(ctx context.Context, key string) (release func(), err error) {
	l.mu.Lock()
	if l.held == nil {
		l.held = make(map[string]*lock)
	}
	one := l.held[key]
	if one == nil {
		one = &lock{place: make(chan struct{}, 1)}
		l.held[key] = one
	}
	one.users++
	l.mu.Unlock()

	leave := func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if one.users--; one.users == 0 {
			delete(l.held, key)
		}
	}
	select {
	case one.place <- struct{}{}:
		return func() { <-one.place; leave() }, nil
	case <-ctx.Done():
		leave()
		return nil, cnm.E(fmt.Sprintf("wait for other requests about %s", key), cnm.Timeout, ctx.Err())
	}
}
