package store

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/local"
	"github.com/docker/libnetwork/internal/cluster/record"
	"github.com/docker/libnetwork/internal/cnm"
)

// findings holds the conflicts that Table.Compare found between this host's endpoints and the cluster store. This host
// resolves the conflicts by changing its local records.
type findings struct {
	// nameConflicts holds this host's endpoints whose names are reserved by another host. handed holds the services that
	// this host must adopt from the store. Both are indexed by store key.
	nameConflicts, handed map[string]*cluster.RemoteEndpoint
	// taken is true if one of this host's services was deleted, or taken over by another host.
	taken bool
	// lacking is true if the name of one of this host's endpoints was not reserved in the cluster store.
	lacking bool
	// skipped has the keys of the records that were not written, because their name is taken or their network is missing.
	skipped []string
}

func newFindings() findings {
	return findings{nameConflicts: make(map[string]*cluster.RemoteEndpoint), handed: make(map[string]*cluster.RemoteEndpoint)}
}

// Compare syncs this host's endpoints to the store once, writing any differences. It also resolves name conflicts in
// favour of the endpoint that holds the name in the store.
func (t *Table) Compare(ctx context.Context) error {
	t.doubtWritten()
	return t.compareStale(ctx)
}

// compareStale checks the local endpoints that are marked as stale, and writes those that differ to the cluster store.
// It resolves conflicts with other hosts by changing the local records.
func (t *Table) compareStale(ctx context.Context) error {
	found, err := t.compare(ctx)
	if found.lacking {
		t.resync()
	}
	if found.taken {
		err = errors.Join(err, t.ForgetTaken(ctx))
	}
	for key, p := range found.nameConflicts {
		if p.Service {
			t.log.Error("another host has created an endpoint with the name of this service, which is deleted", "service", p.Name, "network", p.NetworkID)
			err = errors.Join(err, t.forgetService(ctx, idOf(key)))
			continue
		}
		t.log.Warn("another host has taken the name of an endpoint, which keeps its addresses", "endpoint", p.Name, "network", p.NetworkID)
		err = errors.Join(err, t.yield(ctx, idOf(key)))
	}
	for key, p := range found.handed {
		t.local.Core.Queue.Add(local.KindAdopt, p.NetworkID+"/"+idOf(key))
	}
	return errors.Join(err, t.deleteReused(ctx))
}

// yield marks a local endpoint as having lost its name to another host's endpoint.
func (t *Table) yield(ctx context.Context, id string) error {
	err := t.local.Core.EditEndpoint(ctx, id, func(draft *cnm.Endpoint) error { draft.Yielded = true; return nil })
	if errors.Is(err, cnm.NotFound) {
		return nil
	}
	return err
}

// Flush writes all pending changes of this host's endpoints to the cluster store. Unlike Compare, it does not resolve
// conflicts, so it changes no local records.
func (t *Table) Flush(ctx context.Context) error {
	if !t.Synced() {
		return cnm.E("", cnm.Unavailable, errors.New("the cluster store has not answered yet; try again"))
	}
	t.allStale.Store(true)
	_, err := t.compare(ctx)
	return err
}

// compare checks the local endpoints that are marked as possibly out of date in the cluster store, and writes those that
// differ. They stay marked until a later pass finds them equal.
func (t *Table) compare(ctx context.Context) (found findings, err error) {
	unlock, err := t.lockPublishing(ctx)
	if err != nil {
		return found, err
	}
	defer unlock()
	there, held, stale := t.snapshot()
	if there == nil {
		return found, nil // the store was not read yet
	}
	found = newFindings()
	// Read the local endpoint records only after taking the snapshot above. The snapshot lists the endpoints that
	// running operations are changing (held). With this order, no other endpoint is read halfway through a change.
	changed, again := make(map[string]*cluster.RemoteEndpoint), []string(nil)
	for key, p := range t.own(stale) {
		stored := there[key]
		delete(there, key)
		if !held[key] && (stored == nil || !stored.Equal(p)) {
			t.stamp(p)
			changed[key] = p
		}
		// Check the record again in the next pass if it is being written now. Do the same for a service backend that is
		// withheld from new connections, because that state can change without a notification.
		if changed[key] != nil || len(p.Withheld) > 0 {
			again = append(again, key)
		}
	}
	t.mu.Lock()
	for _, key := range slices.AppendSeq(again, maps.Keys(there)) {
		t.stale[key] = true
	}
	t.mu.Unlock()
	gone := make(map[string]*cluster.RemoteEndpoint)
	for key, p := range there {
		switch {
		case p.HandedOver:
			found.handed[key] = p
		case held[key]:
		case t.isLost(key, p):
			err = errors.Join(err, t.handBack(ctx, key))
			if t.Failing() {
				return found, err
			}
		default:
			gone[key] = p
		}
	}
	t.compared = true
	if err := t.remove(ctx, gone); err != nil {
		return found, err
	}
	err = errors.Join(err, t.writeAll(ctx, changed, &found))
	return found, err
}

// writeAll writes the given endpoint records of this host to the store in batches. It records any conflicts with other
// hosts in the found parameter.
func (t *Table) writeAll(ctx context.Context, changed map[string]*cluster.RemoteEndpoint, found *findings) error {
	if t.spares != nil && len(changed) > 0 {
		if err := t.spares.Withdraw(ctx, changed, t.Outage()); err != nil {
			return err
		}
	}
	for keys := range slices.Chunk(slices.Sorted(maps.Keys(changed)), endpointsPerCommit) {
		var last findings // Update may rerun its callback, so keep only the last run's findings
		t.rememberWritten(keys, changed)
		err := t.store.Update(cnm.Optimistic(ctx), func(tx cnm.Tx) error {
			last = newFindings()
			for _, key := range keys {
				if err := t.write(tx, key, changed[key], &last); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			t.forgetWritten(keys)
			return err
		}
		t.forgetWritten(last.skipped)
		maps.Copy(found.nameConflicts, last.nameConflicts)
		maps.Copy(found.handed, last.handed)
		found.taken, found.lacking = found.taken || last.taken, found.lacking || last.lacking
	}
	return nil
}

// snapshot returns the inputs for one sync of this host's endpoints with the cluster store, and clears t.stale. The
// "stale" result is the set of keys that may be out of date in the store; nil means all keys. The "there" result has the
// cached or just written records for the stale keys. The "held" result is the set of keys that running operations are changing.
func (t *Table) snapshot() (there map[string]*cluster.RemoteEndpoint, held, stale map[string]bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	stale, t.stale = t.stale, make(map[string]bool)
	if !t.placesLive {
		return nil, nil, nil // dropping the stale keys is safe: all keys are marked stale once the store has been read
	}
	there, held = make(map[string]*cluster.RemoteEndpoint), make(map[string]bool)
	if t.allStale.Swap(false) {
		stale = nil
		for networkID, places := range t.places {
			for id, p := range places {
				if p.Node == t.Node {
					there[endpointKey(networkID, id)] = p
				}
			}
		}
	}
	for key := range stale {
		if p := t.places[networkOf(key)][idOf(key)]; p != nil && p.Node == t.Node {
			there[key] = p
		}
	}
	for key, p := range t.written {
		if stale == nil || stale[key] {
			there[key] = p
		}
	}
	for key := range t.claimed {
		held[key] = true
	}
	return there, held, stale
}

// own builds the shared records of this host's endpoints for the given keys, or for all endpoints if keys is nil.
func (t *Table) own(keys map[string]bool) map[string]*cluster.RemoteEndpoint {
	out := make(map[string]*cluster.RemoteEndpoint)
	if keys == nil {
		for networkID, places := range t.local.Endpoints() {
			for id, p := range places {
				out[endpointKey(networkID, id)] = p
			}
		}
	}
	for key := range keys {
		if p := t.local.Endpoint(networkOf(key), idOf(key)); p != nil {
			out[key] = p
		}
	}
	return out
}

// write stores an endpoint record, and reserves the endpoint's name in the cluster store if it is not reserved yet.
// Conflicts with other hosts are recorded in the "found" parameter.
func (t *Table) write(tx cnm.Tx, key string, p *cluster.RemoteEndpoint, found *findings) error {
	id := idOf(key)
	if p.Service {
		if due, err := t.prepareService(tx, key, p, found); !due || err != nil {
			return err
		}
	}
	owner, err := nameOwner(tx, p.NetworkID, p.Name)
	if err != nil {
		return err
	}
	if owner == id {
		return put(tx, key, p)
	}
	found.lacking = true
	if value, err := get(tx, keyNetwork+p.NetworkID); value == nil {
		found.skipped = append(found.skipped, key)
		return err // the store lacks the network: it is being deleted, or must first be written again
	}
	if rival, err := t.rival(tx, p.NetworkID, p.Name, owner); rival != nil {
		found.nameConflicts[key] = p
		found.skipped = append(found.skipped, key)
		return nil
	} else if err != nil {
		return err
	}
	return errors.Join(put(tx, record.NameKey(p.NetworkID, p.Name), id), put(tx, key, p))
}

// prepareService reports whether this host's record of a service should overwrite the record in the cluster store.
func (t *Table) prepareService(tx cnm.Tx, key string, p *cluster.RemoteEndpoint, found *findings) (due bool, err error) {
	if superseded, err := t.superseded(tx, key); superseded || err != nil {
		found.taken = true
		return false, err
	}
	stored, err := readable(tx, key)
	switch {
	case stored == nil:
		return true, err
	case t.overrides(key, stored, p):
		found.handed[key] = stored
		return false, nil
	case t.isDeclared(stored) && stored.Node != t.Node: // the notice tells that host to delete its own record
		return true, put(tx, takenKey(stored.Node, idOf(key)), count{Schema: cluster.FirstVersion})
	}
	return !stored.Equal(p), nil
}
