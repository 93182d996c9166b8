package identity

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/docker/libnetwork/internal/util/undo"
)

// Claims are keys that are exclusive to one record, such as names and links of the host, and
// keys with several users, which must not be taken while they are in use. A claim is made
// before its record is committed and dropped after it is deleted, so that two concurrent
// operations never get the same.
type Claims struct {
	mu   sync.Mutex
	held map[string]int // alone, or how many users there are
}

const alone = -1

// NewClaims returns an empty set.
func NewClaims() *Claims { return &Claims{held: make(map[string]int)} }

// Take claims a key exclusively, and reports whether it was free. The stack releases it on
// rollback.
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

// TakeOver is Take for a key that has some users, who all end with the same change.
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

// Use claims a key together with other users, and reports whether it is not exclusive.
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

// Drop releases an exclusive claim, or one user's.
func (c *Claims) Drop(key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.held[key]--; c.held[key] <= 0 {
		delete(c.held, key)
	}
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
