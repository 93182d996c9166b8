package store

import (
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// This file tells the endpoint records that a restore has dropped from those that their host has deleted. The containers of
// dropped records may still run, and their host publishes them again when its daemon reaches the store.

// restoreTime is how long after a restore a change of a host's record may still be the backup's version of it, which
// arrives through another watch.
const restoreTime = 5 * time.Second

// noteDropped finds the hosts whose records a batch of changes drops. A host that deletes an endpoint on an overlay network
// raises its release counter in the same transaction. Other networks have no counter, so there only a watch's first batch
// counts. The caller holds mu, and has not applied the batch yet.
func (t *Table) noteDropped(first bool, changes []cnm.StoreChange) {
	hasReleased := make(map[string]bool) // by "NETWORK/HOST"
	for _, change := range changes {
		if key, counts := strings.CutPrefix(change.Key, keyReleased); counts && decodeCount(change.Value) > t.released[key] {
			hasReleased[key] = true
			_, node, _ := strings.Cut(key, "/")
			delete(t.droppedAt, node)
		}
	}

	for _, change := range changes {
		p := t.placeAt(change.Key)
		if !change.Deleted || p == nil || p.Service || p.Node == t.Node {
			continue
		}

		expectsRelease := first || p.Host.IsValid()
		if expectsRelease && len(p.Addresses) > 0 && !hasReleased[p.NetworkID+"/"+p.Node] {
			t.droppedAt[p.Node] = time.Now()
		}
	}
}

// noteBack records a sign that a host's daemon reaches the store, and reports whether that ends the doubt about its
// records. The caller holds mu.
func (t *Table) noteBack(node string) bool {
	at, isInDoubt := t.droppedAt[node]
	if !isInDoubt || time.Since(at) < restoreTime {
		return false
	}

	delete(t.droppedAt, node)
	return true
}

// Unpublished returns the set of IDs of the cluster's hosts whose records the store has dropped, and whose daemons have not
// reached the store since.
func (t *Table) Unpublished() map[string]bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	var nodes map[string]bool
	for node := range t.droppedAt {
		if _, isMember := t.others[keyHost+node]; isMember {
			if nodes == nil {
				nodes = make(map[string]bool)
			}
			nodes[node] = true
		}
	}
	return nodes
}
