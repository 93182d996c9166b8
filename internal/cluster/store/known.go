package store

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/docker/libnetwork/internal/cnm"
)

const (
	// keyKnown is the key prefix of acknowledgement records, followed by a network ID and a host ID. In its record, a host
	// acknowledges the network's policies that it has applied. Until all hosts support receipts (see keyReceipt), the host
	// also acknowledges other hosts' endpoints in this record.
	keyKnown = "global/known/"
	// knownVersion is the map key that holds the format version of an acknowledgement record (see keyKnown). Records of
	// the initial format, version 0, omit this key.
	knownVersion = "version"
)

// known holds the acknowledgements that one host makes in one network. Each key is the ID of another host. The value is
// the sequence number (cluster.Place.Published) of the latest endpoint record applied from that other host.
type known map[string]int64

// advances reports whether k acknowledges anything that the earlier acknowledgements (the "before" parameter) do not. An
// address release counter or a policy revision counts as new even if it has decreased, which can happen when the store
// is restored from a backup.
func (k known) advances(before known) bool {
	for key, value := range k {
		if value > before[key] || value != before[key] && strings.Contains(key, "/") {
			return true
		}
	}
	return false
}

// Acks writes and reads acknowledgements, with which hosts tell each other which endpoints, address releases and
// policies they have applied to their kernels.
type Acks struct {
	table *Table
	// applied has the acknowledgements for the state that this host has applied to its kernel, by network ID. The
	// table's lock guards it.
	applied map[string]known
	// silent holds the hosts that failed to acknowledge a new endpoint in time. It maps each host's ID to the last
	// sequence number that the host did acknowledge. Table.mu guards the map.
	silent known
	// acknowledged holds the acknowledgements that this host has written to the cluster store, by network ID. It is nil
	// until they have been read back from the store. Only Table.Run uses it.
	acknowledged map[string]known
	// receipts holds the acknowledgements that this host has written as one record per pair of hosts, by store key. A
	// zero value means that the write may or may not have succeeded. Only Table.Run uses it.
	receipts map[string]receipt
	// reread makes the next pass reload this host's own acknowledgements from the cluster store.
	reread atomic.Bool
}

func newAcks(t *Table) *Acks {
	return &Acks{table: t, applied: make(map[string]known), silent: make(known), receipts: make(map[string]receipt)}
}

// Cursor returns a marker of how far this host's copy of the cluster store has followed a network's changes. The marker
// has two values per other host: the sequence number of its latest endpoint record, and its counter of address releases.
// Pass the marker to Applied once the kernel reflects those changes. Cursor returns nil until the store has been read.
func (a *Acks) Cursor(networkID string) map[string]int64 {
	a.table.mu.Lock()
	defer a.table.mu.Unlock()
	if !a.table.placesLive {
		return nil
	}
	newest := make(known)
	for _, p := range a.table.sides[side{networkID, false}] {
		if last, seen := newest[p.Node]; (!seen || p.Published > last) && p.Node != a.table.Node && !p.MAC.IsZero() {
			newest[p.Node] = p.Published
		}
	}
	for key, count := range a.table.released {
		if node, is := strings.CutPrefix(key, networkID+"/"); is && node != a.table.Node {
			newest[knownReleased+node] = count
		}
	}
	return newest
}

// Applied records that this host's kernel has a network's remote endpoints up to cursor, and its policies at
// policyRevision. Table.Run then writes the acknowledgement.
func (a *Acks) Applied(networkID string, cursor map[string]int64, policyRevision int) {
	if cursor == nil {
		return
	}
	all := maps.Clone(cursor)
	if policyRevision > 0 {
		all[knownPolicies] = int64(policyRevision)
	}
	a.table.mu.Lock()
	a.applied[networkID] = all
	a.table.mu.Unlock()
	notify(a.table.wake)
}

// toAcknowledge returns the acknowledgements to write for the networks in which this host has containers. It returns
// nil until the store has been read.
func (a *Acks) toAcknowledge() map[string]known {
	a.table.mu.Lock()
	defer a.table.mu.Unlock()
	if !a.table.placesLive || !a.table.hostsLive {
		return nil
	}
	wanted := make(map[string]known)
	for networkID, hosts := range a.table.containers {
		if hosts[a.table.Node] > 0 {
			wanted[networkID] = maps.Clone(a.applied[networkID])
		}
		for key, count := range wanted[networkID] {
			if node, is := strings.CutPrefix(key, knownReleased); is {
				wanted[networkID][key] = min(count, a.table.savedReleased[networkID+"/"+node])
			}
		}
	}
	return wanted
}

// acknowledge writes this host's acknowledgements for the networks in which it has containers. Other networks are
// skipped, because no host waits for this host's acknowledgement there.
func (a *Acks) acknowledge(ctx context.Context) error {
	wanted := a.toAcknowledge()
	if wanted == nil {
		return nil
	}
	if a.reread.Swap(false) {
		a.acknowledged = nil
		a.doubtReceipts()
	}
	receipts := a.usesReceipts()
	if receipts {
		if err := a.writeReceipts(ctx, a.toReceipts(wanted)); err != nil {
			return err
		}
		for _, k := range wanted {
			maps.DeleteFunc(k, func(entry string, _ int64) bool { return entry != knownPolicies })
		}
	}
	if a.acknowledged == nil {
		acknowledged, err := a.acknowledgedBy(ctx, a.table.Node)
		if err != nil {
			return err
		}
		a.acknowledged = acknowledged
	}
	changes := make(map[string]known)
	for id := range a.acknowledged {
		if _, is := wanted[id]; !is {
			changes[id] = nil
		}
	}
	for id, newest := range wanted {
		// If endpoints are acknowledged in receipts (one record per pair of hosts), this network's combined record may still
		// have per-host entries from before. Rewrite the record without them: they are no longer updated, and would be wrong
		// after a host leaves and rejoins.
		outdated := receipts && newest != nil && len(a.acknowledged[id]) > len(newest)
		if outdated || newest.advances(a.acknowledged[id]) {
			changes[id] = newest
		}
	}
	if err := a.writeKnown(ctx, a.table.Node, changes); err != nil {
		return err
	}
	for id, newest := range changes {
		if a.acknowledged[id] = newest; newest == nil {
			delete(a.acknowledged, id)
		}
	}
	return nil
}

// writeKnown replaces a host's acknowledgement records (see keyKnown), by network ID. A nil value deletes the record.
func (a *Acks) writeKnown(ctx context.Context, node string, changes map[string]known) error {
	for ids := range slices.Chunk(slices.Sorted(maps.Keys(changes)), endpointsPerCommit) {
		err := a.table.store.Update(ctx, func(tx cnm.Tx) (err error) {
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

// acknowledgedBy returns a host's acknowledgement records (see keyKnown), by network ID.
func (a *Acks) acknowledgedBy(ctx context.Context, node string) (map[string]known, error) {
	all, err := a.readKnown(ctx, keyKnown)
	out := make(map[string]known)
	for key, k := range all {
		if id, is := strings.CutSuffix(key, "/"+node); is {
			out[id] = k
		}
	}
	return out, err
}

func (a *Acks) readKnown(ctx context.Context, prefix string) (out map[string]known, err error) {
	err = a.table.store.View(ctx, func(tx cnm.Tx) (err error) {
		out, err = listKnown(tx, prefix)
		return err
	})
	return out, err
}

// listKnown returns the acknowledgement records under a key prefix, by the part of each key after the prefix. An
// unreadable record counts as empty.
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
