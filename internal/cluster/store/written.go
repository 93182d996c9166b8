package store

import "github.com/docker/libnetwork/internal/cluster"

// The watch shows an endpoint's record some time after this host has written it. A comparison in that time would find the earlier
// record in the cache, and write the new one again. Each change of another host starts a comparison, so such writes would grow with
// the cluster. The table therefore remembers what it has written, and compares with that until the watch has caught up.

// rememberWritten remembers the records with the given keys. Call it before they are committed, because the watch may show them
// before the commit returns.
//
// It leaves out services. Another host can take one over at any time, so each comparison must ask the store, which it does before
// it writes; see prepareService.
func (t *Table) rememberWritten(keys []string, records map[string]*cluster.RemoteEndpoint) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, key := range keys {
		if !records[key].Service {
			t.written[key] = records[key]
		}
	}
}

// forgetWritten forgets the records with the given keys, which the store may lack.
func (t *Table) forgetWritten(keys []string) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, key := range keys {
		delete(t.written, key)
	}
}

// noteWatched forgets a written record once the watch shows anything but an earlier record of this host. The watched record is
// nil if it was deleted. The caller holds mu.
func (t *Table) noteWatched(key string, watched *cluster.RemoteEndpoint) {
	written := t.written[key]
	if written != nil && (watched == nil || watched.Node != t.Node || watched.Published >= written.Published) {
		delete(t.written, key)
	}
}

// doubtWritten makes the next comparison cover all endpoints, and trust only the watch. A watch shows nothing of a record that a
// restore has removed right after it was written.
func (t *Table) doubtWritten() {
	t.mu.Lock()
	defer t.mu.Unlock()

	clear(t.written)
	t.allStale.Store(true)
}
