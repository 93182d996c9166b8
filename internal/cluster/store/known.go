package store

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

const (
	// keyKnown is where a host says which endpoints of others it leads frames to: the ids of the network
	// and of its engine follow.
	keyKnown = "global/known/"
	// knownVersion is the entry of such a record that has its format. The first format, 0, omits it.
	knownVersion = "version"
	// awaitTime is how long a container waits at most until other hosts know it: after a second TCP sends a
	// segment again that was lost at first (RFC 6298 section 2.1).
	awaitTime = time.Second
	// firstPause is the time between the first two looks at what other hosts say. Each one is longer by half, up to
	// lastPause: many hosts take longer, and need the store themselves.
	firstPause = 3 * time.Millisecond
	lastPause  = 25 * time.Millisecond
)

// known says for each host which of its endpoints are known: those that were published until then, as in
// cluster.Place.
type known map[string]int64

// advances reports whether there is something in k that is not in before. Counts and revisions also go back, with a restored store.
func (k known) advances(before known) bool {
	for key, value := range k {
		if value > before[key] || value != before[key] && strings.Contains(key, "/") {
			return true
		}
	}
	return false
}

// Applying returns a function to call when frames are led to all endpoints that the table has in a network now, under the policies of
// that revision.
func (t *Table) Applying(networkID string, policies int) (applied func()) {
	newest := make(known)
	if policies > 0 {
		newest[knownPolicies] = int64(policies)
	}
	t.mu.Lock()
	for _, p := range t.places[networkID] {
		if p.Node != t.Node && !p.MAC.IsZero() {
			newest[p.Node] = max(newest[p.Node], p.Published)
		}
	}
	for key, count := range t.released {
		if node, is := strings.CutPrefix(key, networkID+"/"); is && node != t.Node {
			newest[knownReleased+node] = count
		}
	}
	live := t.placesLive
	t.mu.Unlock()
	return func() {
		if !live {
			return
		}
		t.mu.Lock()
		t.applied[networkID] = newest
		t.mu.Unlock()
		notify(t.wake)
	}
}

// toAcknowledge returns what this host knows of the networks that it has containers in; nil before the store has answered.
func (t *Table) toAcknowledge() map[string]known {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.placesLive {
		return nil
	}
	wanted := make(map[string]known)
	for networkID, places := range t.places {
		for _, p := range places {
			if p.Node == t.Node && !p.MAC.IsZero() {
				wanted[networkID] = maps.Clone(t.applied[networkID])
				break
			}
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
		if newest.advances(t.acknowledged[id]) {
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
		var k known
		if json.Unmarshal(entry.Value, &k) != nil || k[knownVersion] != 0 {
			k = nil
		}
		out[strings.TrimPrefix(entry.Key, prefix)] = k
	}
	return out, err
}

// Await waits until the hosts that have containers in a network lead frames to an endpoint of this host. A host that
// has not answered in time is not waited for again until it says something new.
func (t *Table) Await(ctx context.Context, networkID, id string) {
	var left known
	pause := firstPause
	for end := time.Now().Add(awaitTime); time.Now().Before(end); pause = min(pause*3/2, lastPause) {
		if t.Away() {
			return
		}
		var err error
		if left, err = t.unaware(ctx, networkID, id); err != nil || len(left) == 0 {
			return // without the store the hosts cannot answer
		}
		time.Sleep(pause)
	}
	t.mu.Lock()
	maps.Copy(t.silent, left)
	t.mu.Unlock()
	for node := range left {
		t.log.Warn("a host does not say that it knows a new container; the container's first packets to it may be lost", "host", node, "network", networkID)
	}
}

// unaware returns the hosts that do not know the endpoint yet, and what they know of this host.
func (t *Table) unaware(ctx context.Context, networkID, id string) (known, error) {
	var published int64
	hosts := make(map[string]bool)
	t.mu.Lock()
	for key, p := range t.places[networkID] {
		switch {
		case p.MAC.IsZero():
		case p.Node != t.Node:
			hosts[p.Node] = true
		case key == id:
			published = p.Published
		}
	}
	t.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, releaseTime)
	defer cancel()
	left := make(known)
	if len(hosts) == 0 {
		return left, nil
	}
	there, err := t.readKnown(ctx, knownKey(networkID, ""))
	t.mu.Lock()
	defer t.mu.Unlock()
	for node := range hosts {
		knows := there[node][t.Node]
		before, silent := t.silent[node]
		if silent && knows > before {
			delete(t.silent, node)
			silent = false
		}
		if !silent && (published == 0 || knows < published) {
			left[node] = knows
		}
	}
	return left, err
}

// Behind returns the hosts, by the ids of their engines, that may lead frames for this one to an address where it takes
// none any more. This host is among them until it has published others.
func (t *Table) Behind(ctx context.Context, address netip.Addr) (map[string]bool, error) {
	there, err := t.readKnown(ctx, keyKnown)
	out := make(map[string]bool)
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.placesLive {
		out[t.Node] = true
	}
	for networkID, places := range t.places {
		var newest int64
		for _, p := range places {
			if p.Node != t.Node || p.MAC.IsZero() {
				continue
			}
			if newest = max(newest, p.Published); p.Host == address {
				out[t.Node] = true
			}
		}
		for _, p := range places {
			if p.Node != t.Node && !p.MAC.IsZero() && there[networkID+"/"+p.Node][t.Node] < newest {
				out[p.Node] = true
			}
		}
	}
	return out, err
}
