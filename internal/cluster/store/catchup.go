package store

import (
	"context"
	"errors"
	"maps"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// A freed IP address is reused only after all hosts with containers in its network have acknowledged the release. A
// host without containers in that network does not have to acknowledge. Its copy of the cluster store may therefore
// still show the address's previous endpoint.
//
// Before such a host starts its first container in the network, it takes two steps. It marks the new endpoint as
// starting, so that later releases wait for the host's acknowledgement. It then reads all earlier releases.

// catchUpTime is how long an operation waits for the local copy of the cluster store to become current.
const catchUpTime = 10 * time.Second

// startingMAC returns a placeholder MAC address. In the cluster store, it marks an endpoint whose container is
// starting. Other hosts, whichever software version they run, count any endpoint with a MAC address as a container.
// They add no forwarding entry for the marked endpoint, because its record has no tunnel address.
func startingMAC() netstate.MAC { return netstate.MAC{0x02} }

// Awaited reports whether other hosts wait for this host's acknowledgement before they reuse an address in a network.
// They do if this host's copy of the cluster store shows one of its running containers in the network. That copy then
// already includes all earlier address releases.
func (t *Table) Awaited(networkID string) bool {
	v := t.local.Core.View()
	return t.hasOwn(networkID, func(id string, p *cluster.RemoteEndpoint) bool {
		ep := v.Endpoint(id)
		return !p.MAC.IsZero() && p.MAC != startingMAC() && ep != nil && ep.SandboxID != ""
	})
}

// Listed reports whether this host has a container in a network, running or not. It consults only the local copy of the
// cluster store, which may be out of date, but skips the records that this host has deleted since.
func (t *Table) Listed(networkID string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	count := t.containers[networkID][t.Node]
	for key := range t.withdrawn {
		if p := t.placeAt(key); p != nil && p.NetworkID == networkID && p.Node == t.Node && !p.MAC.IsZero() {
			count--
		}
	}
	return count > 0
}

// noteWithdrawn records that the given endpoint records are deleted, until the local copy of the store shows that too.
func (t *Table) noteWithdrawn(keys []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, key := range keys {
		t.withdrawn[key] = true
		delete(t.written, key)
	}
	maps.DeleteFunc(t.withdrawn, func(key string, _ bool) bool { return t.placeAt(key) == nil })
}

// Claiming reports whether an operation is creating, renaming or joining an endpoint in a network.
func (t *Table) Claiming(networkID string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for key := range t.claimed {
		if networkOf(key) == networkID {
			return true
		}
	}
	return false
}

// hasOwn reports whether the match function returns true for any of this host's endpoints in a network. It returns false
// until the table has been read from the store. It calls match with mu held.
func (t *Table) hasOwn(networkID string, match func(id string, p *cluster.RemoteEndpoint) bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, p := range t.sides[side{networkID, true}].All() {
		if t.placesLive && match(id, p) {
			return true
		}
	}
	return false
}

// MarkStarting records in the cluster store that an existing endpoint's container is starting. Other hosts then wait
// for this host's acknowledgement before they reuse an address in the network.
//
// The caller must call the returned function once the endpoint has joined its sandbox or has failed to, even if
// MarkStarting returns an error. Like ClaimEndpoint, it also returns the network's record if it could read that.
func (t *Table) MarkStarting(ctx context.Context, ep *cnm.Endpoint) (stored *cnm.Network, release func(), err error) {
	key := endpointKey(ep.NetworkID, ep.ID)
	release = t.hold(key) // keeps the background sync from overwriting the mark
	if t.NoQuorum() {
		return nil, release, nil // let the container start, using the cached records
	}

	unlock, err := t.lockPublishing(ctx) // a concurrent Compare would remove the "starting" mark that is written below
	if err != nil {
		return nil, release, err
	}
	defer unlock()

	err = t.store.Update(cnm.Optimistic(ctx), func(tx cnm.Tx) error {
		value, err := get(tx, keyNetwork+ep.NetworkID)
		if err != nil {
			return err
		}
		stored, _ = decodeNetwork(ep.NetworkID, value) // the sync of networks reports the error

		p, err := getPlace(tx, key)
		if err != nil {
			return err
		}
		if p == nil || p.Node != t.Node {
			return nil // the store has no endpoint record of this host to mark
		}

		return p.edit(tx, func(p *cluster.RemoteEndpoint) {
			p.Schema = cluster.RecordVersion
			p.MAC = startingMAC() // this placeholder is the "starting" mark
			p.Published = 0       // it has no sequence number for other hosts to acknowledge
		})
	})
	if errors.Is(err, cnm.Unavailable) {
		return nil, release, nil // the store is unreachable: let the container start, using the cached records
	}
	return stored, release, err
}

// CatchUp waits until this host's copy of the cluster store shows all addresses that have been released in a network so
// far. The copy can lag, because other hosts do not wait for a host that has no containers in the network. It also
// waits until this host has dropped the services that others have taken over, whose VIPs may have been released.
//
// CatchUp fails with cnm.Unavailable if there is no quorum, and with cnm.Timeout if the store answers but its changes
// do not arrive.
func (t *Table) CatchUp(ctx context.Context, networkID string) error {
	starting := func(id string, p *cluster.RemoteEndpoint) bool {
		return p.MAC == startingMAC() && t.claimed[endpointKey(networkID, id)] > 0
	}
	err := t.awaitView(ctx, func() (bool, error) {
		// First look for the record that MarkStarting wrote. The store's watch delivers changes in order, so once that
		// record has arrived, all earlier address releases have arrived too. The code below instead compares the cached
		// release counters with the stored ones. That is only a fallback, because the counters may never match while
		// containers keep stopping.
		if t.hasOwn(networkID, starting) {
			return true, nil
		}
		prefix, stored := releasedKey(networkID, ""), make(map[string]int64)
		entries, err := t.list(ctx, prefix)
		for _, entry := range entries {
			stored[strings.TrimPrefix(entry.Key, keyReleased)] = decodeCount(entry.Value)
		}
		t.mu.Lock()
		known := maps.Clone(t.released)
		t.mu.Unlock()
		maps.DeleteFunc(known, func(key string, _ int64) bool { return !strings.HasPrefix(key, networkID+"/") })
		return maps.Equal(known, stored), err
	})
	if err != nil {
		return err
	}
	return t.awaitView(ctx, func() (bool, error) { return t.takenForgotten(ctx, networkID) })
}

// AddRelease increments this host's counter of address releases in a network. A host that acknowledges the new value
// has seen all earlier releases too, including those of a host that was removed.
func (t *Table) AddRelease(ctx context.Context, networkID string) (Release, error) {
	r := Release{NetworkID: networkID, Node: t.Node, At: time.Now()}
	err := t.store.Update(ctx, func(tx cnm.Tx) (err error) {
		r.Count, err = t.countRelease(tx, networkID)
		return err
	})
	return r, err
}

// CountRelease calls AddRelease, and waits until the local copy of the cluster store has the new value.
func (t *Table) CountRelease(ctx context.Context, networkID string) (Release, error) {
	r, err := t.AddRelease(ctx, networkID)
	if err != nil {
		return r, err
	}
	return r, t.awaitView(ctx, func() (bool, error) {
		t.mu.Lock()
		defer t.mu.Unlock()
		return t.released[networkID+"/"+t.Node] >= r.Count, nil
	})
}

// Counted reports whether the cluster store still has the counter of address releases for host r.Node in network
// r.NetworkID. A host's counters are deleted when the host is removed from the cluster.
func (t *Table) Counted(ctx context.Context, r Release) (counted bool, err error) {
	err = t.store.View(ctx, func(tx cnm.Tx) error {
		value, err := get(tx, releasedKey(r.NetworkID, r.Node))
		counted = value != nil
		return err
	})
	return counted, err
}

// countRelease increments this host's counter of address releases in a network, and returns the new value.
func (t *Table) countRelease(tx cnm.Tx, networkID string) (int64, error) {
	value, err := get(tx, releasedKey(networkID, t.Node))
	if err != nil {
		return 0, err
	}
	next := decodeCount(value) + 1
	return next, put(tx, releasedKey(networkID, t.Node), count{Schema: cluster.FirstVersion, Count: next})
}

// awaitView waits until the callback returns true or an error. It fails if the cluster store is offline, or after
// catchUpTime.
func (t *Table) awaitView(ctx context.Context, done func() (bool, error)) (err error) {
	ended := t.AwaitFor(ctx, catchUpTime, func() (is bool) {
		if outage := t.Outage(); outage != nil && outage.offline() {
			err = cnm.E("", cnm.Unavailable, outage.Err)
		} else {
			is, err = done()
		}
		return is || err != nil
	})
	if !ended {
		return cnm.E("", cnm.Timeout, errors.New("this host is behind the cluster store, and may not know who has which address; try again"))
	}
	return err
}
