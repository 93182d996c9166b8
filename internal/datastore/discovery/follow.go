package discovery

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// Membership watches the list of cluster nodes and, if that list is kept in a store, registers this node in it.
type Membership struct {
	Watcher Watcher
	// Registry and Store are nil unless the nodes are listed in a store.
	Registry *Registry
	Store    cnm.Store
	// Self is the node to register. If its Host is empty, no node is registered.
	Self Node
	Log  *slog.Logger
}

const (
	// deregisterTime limits how long a stopping node waits for its record to be deleted from the store.
	deregisterTime = 2 * time.Second
	// Initial and maximum pause between attempts to register this node.
	firstRetry = time.Second
	lastRetry  = time.Minute
)

// Follow registers this node and calls changed when nodes come and go, until ctx is done.
func (m *Membership) Follow(ctx context.Context, changed func(Change)) {
	var group sync.WaitGroup
	defer group.Wait()
	if m.Registry != nil {
		group.Go(func() { m.register(ctx) })
		defer m.leave(ctx)
	}
	failing := false
	for change, err := range m.Watcher.Watch(ctx) {
		if err != nil {
			if !failing {
				m.Log.Warn("node discovery failed; keeping the known nodes", "error", err)
			}
			failing = true
			continue
		}
		failing = false
		changed(change)
	}
}

func (m *Membership) leave(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), deregisterTime)
	defer cancel()
	if err := errors.Join(m.Registry.Close(ctx), m.Store.Close()); err != nil {
		m.Log.Warn("node discovery: shutdown failed", "error", err)
	}
}

// register registers this node in the store, retrying until it succeeds or ctx is done.
func (m *Membership) register(ctx context.Context) {
	if m.Self.Host == "" {
		return
	}
	for retry := (backoff.Backoff{First: firstRetry, Max: lastRetry}); ; {
		err := m.Registry.Register(ctx, m.Self)
		if err == nil || ctx.Err() != nil {
			return
		}
		m.Log.Warn("node discovery: cannot register this node; retrying", "error", err)
		if retry.Wait(ctx) != nil {
			return
		}
	}
}
