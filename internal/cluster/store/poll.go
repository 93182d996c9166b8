package store

import (
	"bytes"
	"context"
	"iter"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// pollTime is the longest pause between two reads of a store without watches.
const pollTime = 2 * time.Second

// polled adds watches to a store that has none, such as a file. A watch rereads the store after each commit by this
// process, and at least every pollTime.
type polled struct {
	cnm.Store
	mu sync.Mutex
	// committed wakes the watches: each commit closes this channel and replaces it with a new one.
	committed chan struct{}
}

// watchable returns the store itself if it implements cnm.Watcher, or else a wrapper that polls it.
func watchable(store cnm.Store) cnm.Store {
	if _, is := store.(cnm.Watcher); is {
		return store
	}
	return &polled{Store: store, committed: make(chan struct{})}
}

// Update runs a transaction, and wakes all watches if it commits.
func (p *polled) Update(ctx context.Context, fn func(cnm.Tx) error) error {
	if err := p.Store.Update(ctx, fn); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.committed)
	p.committed = make(chan struct{})
	return nil
}

// Watch implements cnm.Watcher by rereading the prefix and yielding the differences.
func (p *polled) Watch(ctx context.Context, prefix string) iter.Seq2[[]cnm.StoreChange, error] {
	return func(yield func([]cnm.StoreChange, error) bool) {
		var last map[string][]byte
		for ctx.Err() == nil {
			p.mu.Lock()
			committed := p.committed
			p.mu.Unlock()
			now, changes, err := p.read(ctx, prefix, last)
			if (err != nil || last == nil || len(changes) > 0) && !yield(changes, err) {
				return
			}
			if err == nil {
				last = now
			}
			select {
			case <-ctx.Done():
			case <-committed:
			case <-time.After(pollTime):
			}
		}
	}
}

// read returns the store's entries under a prefix. It also returns how they differ from the previous read, whose
// entries are passed in the "last" parameter.
func (p *polled) read(ctx context.Context, prefix string, last map[string][]byte) (now map[string][]byte, changes []cnm.StoreChange, err error) {
	var entries []cnm.KeyValue
	err = p.View(ctx, func(tx cnm.Tx) (err error) {
		entries, err = tx.List(prefix)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	now = make(map[string][]byte, len(entries))
	for _, entry := range entries {
		now[entry.Key] = entry.Value
		if before, was := last[entry.Key]; !was || !bytes.Equal(before, entry.Value) {
			changes = append(changes, cnm.StoreChange{Key: entry.Key, Value: entry.Value})
		}
	}
	for key := range last {
		if _, is := now[key]; !is {
			changes = append(changes, cnm.StoreChange{Key: key, Deleted: true})
		}
	}
	return now, changes, nil
}
