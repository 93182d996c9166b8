// Package keylock provides mutexes that are identified by a string key. A request can hold one to perform several
// operations on an object without interference from other requests.
package keylock

import (
	"context"
	"fmt"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
)

// Locks is a set of locks, one per key in use. The zero value is ready to use.
type Locks struct {
	mu   sync.Mutex // guards held, and the counts in it
	held map[string]*lock
}

type lock struct {
	place chan struct{}
	users int // number of goroutines that hold the lock or wait for it
}

// Acquire locks the key, and returns the function that unlocks it. It fails with Timeout if ctx is done first.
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
