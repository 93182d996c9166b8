package networkdb

import (
	"bytes"
	"container/list"
	"context"
	"sync"
)

// subject identifies a database entry by its network, table and key.
type subject struct {
	network string
	entryID
}

// watcher buffers the changes that the consumer of a watch has not received yet. For each entry it keeps only two
// versions: the one that the consumer last saw, and the current one. The buffer of a slow consumer therefore has at
// most one element per changed entry.
type watcher struct {
	// The watch's filter. An empty field matches everything.
	network, table, key string
	events              chan Event
	wake                chan struct{} // buffer of one

	mu      sync.Mutex
	pending map[subject]*list.Element // each element holds a *change
	order   *list.List
}

// change is a pending notification about one entry. It holds the version that the watch's consumer last saw, and the
// current version. A nil version means that the entry was absent or hidden.
type change struct {
	subject
	known, shown *entry
}

func newWatcher(table, network, key string) *watcher {
	return &watcher{
		network: network, table: table, key: key,
		events: make(chan Event), wake: make(chan struct{}, 1),
		pending: map[subject]*list.Element{}, order: list.New(),
	}
}

func (w *watcher) matches(s subject) bool {
	match := func(filter, value string) bool { return filter == "" || filter == value }
	return match(w.network, s.network) && match(w.table, s.table) && match(w.key, s.key)
}

// offer queues a notification that a database entry has changed from one version to another. A nil version means that
// the entry is absent or hidden. If a notification for the entry is already queued, offer merges the two.
func (w *watcher) offer(s subject, from, to *entry) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if at, ok := w.pending[s]; ok {
		c, _ := at.Value.(*change)
		c.shown = to
		if sameToReader(c.known, c.shown) {
			w.order.Remove(at)
			delete(w.pending, s)
		}
		return
	}
	w.pending[s] = w.order.PushBack(&change{subject: s, known: from, shown: to})
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// sameToReader reports whether two versions of an entry have the same owner and value, or are both nil, so that
// watchers need no event.
func sameToReader(a, b *entry) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.owner == b.owner && bytes.Equal(a.value, b.value)
}

// next dequeues the oldest change as an event, or returns nil.
func (w *watcher) next() Event {
	w.mu.Lock()
	defer w.mu.Unlock()
	at := w.order.Front()
	if at == nil {
		return nil
	}
	c, _ := w.order.Remove(at).(*change)
	delete(w.pending, c.subject)
	return c.event()
}

// backlog returns the number of pending changes.
func (w *watcher) backlog() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.order.Len()
}

func (c *change) event() Event {
	switch {
	case c.known == nil:
		return CreateEvent{NetworkID: c.network, Table: c.table, Key: c.key, Value: bytes.Clone(c.shown.value), Owner: c.shown.owner}
	case c.shown == nil:
		return DeleteEvent{NetworkID: c.network, Table: c.table, Key: c.key, Value: bytes.Clone(c.known.value), Owner: c.known.owner}
	}
	return UpdateEvent{
		NetworkID: c.network, Table: c.table, Key: c.key, Owner: c.shown.owner,
		Value: bytes.Clone(c.shown.value), Previous: bytes.Clone(c.known.value),
	}
}

// run hands changes to the reader until the context ends, and closes the channel.
func (w *watcher) run(ctx context.Context) {
	defer close(w.events)
	for {
		event := w.next()
		if event == nil {
			select {
			case <-w.wake:
				continue
			case <-ctx.Done():
				return
			}
		}
		select {
		case w.events <- event:
		case <-ctx.Done():
			return
		}
	}
}
