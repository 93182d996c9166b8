package store

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

const (
	// keyKnown is where a host says which policies it enforces, and unless all hosts use receipts which endpoints it knows. The ids of
	// the network and of its engine follow.
	keyKnown = "global/known/"
	// knownVersion is the entry of such a record that has its format. The first format, 0, omits it.
	knownVersion = "version"
)

// known says for each host which of its endpoints are known: those that were published until then, as in
// cluster.Place.
type known map[string]int64

// advances reports whether there is something in k that is not in before. Revisions also go back, with a restored store.
func (k known) advances(before known) bool {
	for key, value := range k {
		if value > before[key] || value != before[key] && strings.Contains(key, "/") {
			return true
		}
	}
	return false
}

// Applying returns a function to call when frames are led to all endpoints that the table has in a network now, under the policies of
// a revision.
func (t *Table) Applying(networkID string) (applied func(policies int)) {
	newest := make(known)
	t.mu.Lock()
	for _, p := range t.sides[side{networkID, false}] {
		if last, seen := newest[p.Node]; (!seen || p.Published > last) && p.Node != t.Node && !p.MAC.IsZero() {
			newest[p.Node] = p.Published
		}
	}
	for key, count := range t.released {
		if node, is := strings.CutPrefix(key, networkID+"/"); is && node != t.Node {
			newest[knownReleased+node] = count
		}
	}
	live := t.placesLive
	t.mu.Unlock()
	return func(policies int) {
		if !live {
			return
		}
		all := maps.Clone(newest)
		if policies > 0 {
			all[knownPolicies] = int64(policies)
		}
		t.mu.Lock()
		t.applied[networkID] = all
		t.mu.Unlock()
		notify(t.wake)
	}
}

// toAcknowledge returns what this host knows of the networks that it has containers in; nil before the store has answered.
func (t *Table) toAcknowledge() map[string]known {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.placesLive || !t.hostsLive {
		return nil
	}
	wanted := make(map[string]known)
	for networkID, hosts := range t.containers {
		if hosts[t.Node] > 0 {
			wanted[networkID] = maps.Clone(t.applied[networkID])
		}
		for key, count := range wanted[networkID] {
			if node, is := strings.CutPrefix(key, knownReleased); is {
				wanted[networkID][key] = min(count, t.savedReleased[networkID+"/"+node])
			}
		}
	}
	return wanted
}

// acknowledge writes what this host knows of networks that it has containers in. Only such hosts are waited for.
func (t *Table) acknowledge(ctx context.Context) error {
	wanted := t.toAcknowledge()
	if wanted == nil {
		return nil
	}
	if t.reread.Swap(false) {
		t.acknowledged = nil
		t.doubtReceipts()
	}
	receipts := t.usesReceipts()
	if receipts {
		if err := t.writeReceipts(ctx, t.toReceipts(wanted)); err != nil {
			return err
		}
		for _, k := range wanted {
			maps.DeleteFunc(k, func(entry string, _ int64) bool { return entry != knownPolicies })
		}
	}
	if t.acknowledged == nil {
		acknowledged, err := t.acknowledgedBy(ctx, t.Node)
		if err != nil {
			return err
		}
		t.acknowledged = acknowledged
	}
	changes := make(map[string]known)
	for id := range t.acknowledged {
		if _, is := wanted[id]; !is {
			changes[id] = nil
		}
	}
	for id, newest := range wanted {
		// A list that is no longer kept up is removed: its counts would be wrong after a host has left and joined again.
		outdated := receipts && newest != nil && len(t.acknowledged[id]) > len(newest)
		if outdated || newest.advances(t.acknowledged[id]) {
			changes[id] = newest
		}
	}
	if err := t.writeKnown(ctx, t.Node, changes); err != nil {
		return err
	}
	for id, newest := range changes {
		if t.acknowledged[id] = newest; newest == nil {
			delete(t.acknowledged, id)
		}
	}
	return nil
}

// writeKnown replaces what a host knows, by network; nil deletes it.
func (t *Table) writeKnown(ctx context.Context, node string, changes map[string]known) error {
	for ids := range slices.Chunk(slices.Sorted(maps.Keys(changes)), together) {
		err := t.store.Update(ctx, func(tx cnm.Tx) (err error) {
			for _, id := range ids {
				if newest := changes[id]; newest != nil {
					err = errors.Join(err, put(tx, knownKey(id, node), newest))
				} else {
					err = errors.Join(err, tx.Delete(knownKey(id, node)))
				}
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func knownKey(networkID, node string) string { return keyKnown + networkID + "/" + node }

// acknowledgedBy returns what a host has written that it knows, by network.
func (t *Table) acknowledgedBy(ctx context.Context, node string) (map[string]known, error) {
	all, err := t.readKnown(ctx, keyKnown)
	out := make(map[string]known)
	for key, k := range all {
		if id, is := strings.CutSuffix(key, "/"+node); is {
			out[id] = k
		}
	}
	return out, err
}

func (t *Table) readKnown(ctx context.Context, prefix string) (out map[string]known, err error) {
	err = t.store.View(ctx, func(tx cnm.Tx) (err error) {
		out, err = listKnown(tx, prefix)
		return err
	})
	return out, err
}

// listKnown returns what is below a prefix, by the rest of the keys. What cannot be read counts as nothing.
func listKnown(tx cnm.Tx, prefix string) (map[string]known, error) {
	entries, err := tx.List(prefix)
	out := make(map[string]known)
	for _, entry := range entries {
		out[strings.TrimPrefix(entry.Key, prefix)] = decodeKnown(entry.Value)
	}
	return out, err
}

func decodeKnown(value []byte) (k known) {
	if json.Unmarshal(value, &k) != nil || k[knownVersion] != 0 {
		return nil
	}
	return k
}
