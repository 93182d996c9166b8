package identity

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/undo"
)

// Claims tracks which keys, such as record names and host link names, are in use. A key is either held exclusively by
// one record, or shared by several users, and then cannot be taken exclusively. A key is claimed before its record is
// committed and released after the record is deleted, so two concurrent operations never get the same one.
type Claims struct {
	mu   sync.Mutex
	held map[string]int // number of users of each key; -1 (alone) if the key is held exclusively
	// leaving counts, for each key, the users whose records have been deleted but that have not released the key yet.
	leaving map[string]int
	// left is closed and replaced whenever a count in leaving falls.
	left chan struct{}
}

const alone = -1

// NewClaims returns an empty set.
func NewClaims() *Claims {
	return &Claims{held: make(map[string]int), leaving: make(map[string]int), left: make(chan struct{})}
}

// Take claims a key exclusively, and reports whether the key was free. If the undo stack u is rolled back, the key is
// released.
func (c *Claims) Take(u *undo.Stack, key string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.held[key] != 0 {
		return false
	}
	c.held[key] = alone
	u.Push("release "+key, func(context.Context) error { c.Drop(key); return nil })
	return true
}

// TakeOver claims a shared key exclusively, and reports whether it succeeded. It succeeds only if the key has exactly
// the given number of users, which the caller must be deleting in the same change.
func (c *Claims) TakeOver(u *undo.Stack, key string, users int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if users == 0 || c.held[key] != users {
		return false
	}
	c.held[key] = alone
	u.Push("release "+key, func(context.Context) error {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.held[key] = users
		return nil
	})
	return true
}

// Use claims a key as one of several users. It reports false if the key is held exclusively.
func (c *Claims) Use(u *undo.Stack, key string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.held[key] == alone {
		return false
	}
	c.held[key]++
	u.Push("release "+key, func(context.Context) error { c.Drop(key); return nil })
	return true
}

// Drop releases an exclusive claim on key, or removes one user from a shared key.
func (c *Claims) Drop(key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.held[key]--; c.held[key] <= 0 {
		delete(c.held, key)
	}
}

// Leave announces that one user of a key is about to call Release. Call it before the deletion becomes visible. Rolling u
// back withdraws the announcement.
func (c *Claims) Leave(u *undo.Stack, key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leaving[key]++
	u.Push("keep "+key, func(context.Context) error { c.endLeaving(key); return nil })
}

// Release is like Drop, for a user that has called Leave.
func (c *Claims) Release(key string) {
	c.Drop(key)
	c.endLeaving(key)
}

func (c *Claims) endLeaving(key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leaving[key]--; c.leaving[key] <= 0 {
		delete(c.leaving, key)
	}
	close(c.left)
	c.left = make(chan struct{})
}

// Await blocks while all users of a key are leaving, so that the key is about to become free. It ignores the given number of
// the caller's own uses.
func (c *Claims) Await(ctx context.Context, key string, own int) error {
	for {
		c.mu.Lock()
		leaving, users, left := c.leaving[key], max(c.held[key], -c.held[key]), c.left
		c.mu.Unlock()
		if leaving == 0 || users > leaving+own {
			return nil
		}
		select {
		case <-left:
		case <-ctx.Done():
			return cnm.E("", cnm.Timeout, fmt.Errorf("an endpoint is still being deleted: %w", context.Cause(ctx)))
		}
	}
}

// Under returns the claimed keys that begin with prefix, sorted, and with the prefix removed.
func (c *Claims) Under(prefix string) (out []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key := range c.held {
		if rest, has := strings.CutPrefix(key, prefix); has {
			out = append(out, rest)
		}
	}
	slices.Sort(out)
	return out
}

// String lists all claims, for tests.
func (c *Claims) String() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var out []string
	for _, key := range slices.Sorted(maps.Keys(c.held)) {
		out = append(out, fmt.Sprint(key, " ", c.held[key]))
	}
	return strings.Join(out, "\n")
}
