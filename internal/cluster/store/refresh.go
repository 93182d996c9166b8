package store

import (
	"context"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cluster/local"
	"github.com/docker/libnetwork/internal/cnm"
)

const (
	// lookupTime is the timeout for Refresh's reads. It limits how long a "not found" error is delayed when quorum has
	// just been lost.
	lookupTime = 1500 * time.Millisecond
	// refreshTime is how long Refresh waits for the watches to deliver records that it has found in the store.
	refreshTime = 5 * time.Second
)

// Refresh waits until this host's local state has caught up with the cluster store. It waits for all networks and
// policies, and for any endpoints with the given name. The name may have the form "NAME.NETWORK". Call Refresh before
// reporting a name as not found. Refresh returns at once while the store is unreachable.
func (t *Table) Refresh(ctx context.Context, name string) {
	if t.Failing() {
		return
	}
	networks, endpoints := t.lookUp(ctx, name)
	ctx, cancel := context.WithTimeout(ctx, refreshTime)
	defer cancel()
	if t.Await(ctx, func() bool { return t.hasSeen(networks, endpoints) }) != nil {
		return
	}
	for _, n := range networks {
		if own := t.local.Core.View().Network(n.ID); own == nil || own.PolicyRevision < n.PolicyRevision {
			t.local.Core.Queue.Wait(ctx, local.KindNetworks, "")
			break
		}
	}
	for _, key := range endpoints {
		t.local.Core.Queue.Wait(ctx, local.KindLearn, networkOf(key))
	}
}

// lookUp reads the cluster store directly. It returns all networks, and the store keys of the endpoints that have the
// given name. After an error it returns what it has read so far.
func (t *Table) lookUp(ctx context.Context, name string) (networks []*cnm.Network, endpoints []string) {
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	_ = t.store.View(ctx, func(tx cnm.Tx) error {
		entries, err := tx.List(keyNetwork)
		names := make(map[string]string) // by network ID
		for _, entry := range entries {
			if n, _ := decodeNetwork(strings.TrimPrefix(entry.Key, keyNetwork), entry.Value); n != nil {
				networks = append(networks, n)
				if bare, qualified := strings.CutSuffix(name, "."+n.Name); qualified || (name != "" && !strings.Contains(name, ".")) {
					names[n.ID] = bare
				}
			}
		}
		for networkID, bare := range names {
			if id, _ := nameOwner(tx, networkID, bare); id != "" {
				endpoints = append(endpoints, endpointKey(networkID, id))
			}
		}
		return err
	})
	return networks, endpoints
}

// hasSeen reports whether the table's cache has caught up with the given networks and endpoint keys. A network has
// caught up if its cached PolicyRevision is at least that of the given record. An endpoint has caught up if its cached
// record has an address or a DNS name.
func (t *Table) hasSeen(networks []*cnm.Network, endpoints []string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, n := range networks {
		if seen := t.networks[n.ID]; seen == nil || seen.PolicyRevision < n.PolicyRevision {
			return false
		}
	}
	for _, key := range endpoints {
		if p := t.placeAt(key); p == nil || len(p.Addresses)+len(p.Names) == 0 {
			return false
		}
	}
	return true
}
