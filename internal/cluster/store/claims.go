// Package store lets hosts have networks in common by a store that all of them reach: it keeps
// names and ids unique, and publishes networks and endpoints. Only operations that need this ask
// the store: creating and deleting a network or an endpoint.
package store

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/undo"
)

// Keys of the store. The manager of shared addresses has its own beside them.
const (
	keyNetwork = "global/network/"
	keyName    = "global/name/"     // and the network's name, escaped
	keyPlace   = "global/endpoint/" // and the ids of the network and the endpoint
	keyEndName = "global/endname/"  // and the id of the network and the endpoint's name, escaped
)

// Table implements cluster.Table. New makes one; Run keeps it up to date.
type Table struct {
	cluster.Options
	store cnm.Store
	log   *slog.Logger
	// away is set while the store does not answer.
	away atomic.Bool
	// wake has room for one. due says that this host is to report at once.
	wake      chan struct{}
	due       atomic.Bool
	questions *questions

	mu sync.Mutex // guards what follows
	// places are the endpoints of all hosts by key, as the store has them; nil until they were
	// read.
	places map[string]*cluster.Place
	// claimed counts operations that have claimed a key and have no record yet.
	claimed map[string]int
	// applied is what this host knows of others by network, and silent what hosts knew of this one that have
	// not answered in time.
	applied map[string]known
	silent  known
	// others are the other hosts, by key; nil until they were read. Seen is when this host read their latest reports.
	others map[string]cluster.Host
	// sources are all addresses by which a host may send that changes its key, by each of them.
	sources map[netip.Addr][]netip.Addr
	// heard is when other hosts have reported since this one listens, by key.
	heard     map[string]time.Time
	listening time.Time

	// published is what the last place was published with, and acknowledged what the store has of applied; nil
	// before it was read. Only Run uses them.
	published    int64
	acknowledged map[string]known
}

// New returns a table over a store.
func New(store cnm.Store, options cluster.Options, log *slog.Logger) *Table {
	return &Table{
		Options: options, store: store, log: log, wake: make(chan struct{}, 1), questions: newQuestions(),
		claimed: make(map[string]int), applied: make(map[string]known), silent: make(known),
	}
}

// Away reports whether the store did not answer when it was asked last.
func (t *Table) Away() bool { return t.away.Load() }

func placeKey(networkID, id string) string { return keyPlace + networkID + "/" + id }

func endNameKey(networkID, name string) string {
	return keyEndName + networkID + "/" + url.PathEscape(name)
}

// hold protects a key from being deleted as a leftover until the returned function is called.
func (t *Table) hold(key string) (release func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.claimed[key]++
	return sync.OnceFunc(func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.claimed[key]--; t.claimed[key] == 0 {
			delete(t.claimed, key)
		}
	})
}

// put writes a record as JSON.
func put(tx cnm.Tx, key string, record any) error {
	value, err := json.Marshal(record)
	if err != nil {
		return cnm.E("", cnm.Internal, fmt.Errorf("record %q: %w", key, err))
	}
	return tx.Put(key, value)
}

// absent is nil if there is no such key.
func absent(tx cnm.Tx, key string, taken error) error {
	_, err := tx.Get(key)
	switch {
	case err == nil:
		return taken
	case errors.Is(err, cnm.NotFound):
		return nil
	}
	return err
}

// ClaimNetwork makes a network one of all hosts, if no other has its name or id.
func (t *Table) ClaimNetwork(ctx context.Context, u *undo.Stack, n *cnm.Network) error {
	common := *n
	common.Schema = cluster.RecordVersion
	common.Subnets4, common.Subnets6 = slices.Clone(n.Subnets4), slices.Clone(n.Subnets6)
	for _, subnets := range [][]cnm.Subnet{common.Subnets4, common.Subnets6} {
		for i := range subnets {
			subnets[i].Host = netip.Prefix{} // each host has its own
		}
	}
	err := t.store.Update(ctx, func(tx cnm.Tx) error {
		if err := absent(tx, keyName+url.PathEscape(n.Name), cnm.NetworkNameError(n.Name)); err != nil {
			return err
		}
		if err := absent(tx, keyNetwork+n.ID, cnm.E("", cnm.Exists, fmt.Errorf("id %q: a network has it already; choose another or none", n.ID))); err != nil {
			return err
		}
		if err := put(tx, keyName+url.PathEscape(n.Name), n.ID); err != nil {
			return err
		}
		return put(tx, keyNetwork+n.ID, &common)
	})
	if err != nil {
		return err
	}
	u.Push("take the network from other hosts", func(ctx context.Context) error { return t.removeNetwork(ctx, n, nil) })
	return nil
}

// ReleaseNetwork takes a network from all hosts, with those of its endpoints that go with it: they are this host's. One with others is
// refused.
func (t *Table) ReleaseNetwork(ctx context.Context, u *undo.Stack, n *cnm.Network, gone []*cnm.Endpoint) error {
	if err := t.removeNetwork(ctx, n, gone); err != nil {
		return err
	}
	u.Push("give the network to other hosts again", func(ctx context.Context) error {
		err := t.ClaimNetwork(ctx, &undo.Stack{}, n)
		for _, ep := range gone {
			if err != nil {
				return err
			}
			var release func()
			if release, err = t.ClaimEndpoint(ctx, &undo.Stack{}, n, ep); err == nil {
				release()
			}
		}
		return err
	})
	return nil
}

// ChangePolicies implements the feature's Claims. If another host has changed them meanwhile, it is a Conflict.
func (t *Table) ChangePolicies(ctx context.Context, u *undo.Stack, was, is *cnm.Network) error {
	change := func(ctx context.Context, from int, to *cnm.Network) error {
		return t.store.Update(ctx, func(tx cnm.Tx) error {
			value, err := tx.Get(keyNetwork + is.ID)
			if errors.Is(err, cnm.NotFound) {
				return &cnm.UnknownNetworkError{Name: is.Name, ID: is.ID}
			}
			if err != nil {
				return err
			}
			stored, err := decode[cnm.Network](value)
			if err != nil {
				return cnm.Wrap(fmt.Sprintf("record %q", keyNetwork+is.ID), err)
			}
			common := *stored
			if common.PolicyRevision != from {
				return cnm.E("", cnm.Conflict, errors.New("another host has changed the network's policies at the same time; try again"))
			}
			common.Schema, common.Policies, common.Source, common.PolicyRevision = cluster.RecordVersion, to.Policies, to.Source, from+1
			edited, err := rewrite(value, stored, &common)
			if err != nil {
				return cnm.E("", cnm.Internal, fmt.Errorf("record %q: %w", keyNetwork+is.ID, err))
			}
			return put(tx, keyNetwork+is.ID, edited)
		})
	}
	if err := change(ctx, was.PolicyRevision, is); err != nil {
		return err
	}
	u.Push("give other hosts the policies back", func(ctx context.Context) error { return change(ctx, is.PolicyRevision, was) })
	return nil
}

func (t *Table) removeNetwork(ctx context.Context, n *cnm.Network, gone []*cnm.Endpoint) error {
	return t.store.Update(ctx, func(tx cnm.Tx) error {
		for _, ep := range gone {
			key := placeKey(n.ID, ep.ID)
			if err := dropName(tx, key, &cluster.Place{NetworkID: n.ID, Name: ep.Name}); err != nil {
				return err
			}
			if err := tx.Delete(key); err != nil {
				return err
			}
		}
		left, err := tx.List(keyPlace + n.ID + "/")
		if err != nil {
			return err
		}
		left = slices.DeleteFunc(left, func(entry cnm.KeyValue) bool { // some stores list what was there before
			return slices.ContainsFunc(gone, func(ep *cnm.Endpoint) bool { return entry.Key == placeKey(n.ID, ep.ID) })
		})
		if len(left) > 0 {
			return inUse(n, left)
		}
		if err := tx.Delete(keyName + url.PathEscape(n.Name)); err != nil {
			return err
		}
		return tx.Delete(keyNetwork + n.ID)
	})
}

// inUse says which hosts have endpoints in a network.
func inUse(n *cnm.Network, left []cnm.KeyValue) error {
	hosts := make(map[string]int)
	for _, entry := range left {
		var p cluster.Place
		if err := json.Unmarshal(entry.Value, &p); err != nil {
			return cnm.E("", cnm.Internal, fmt.Errorf("record %q: %w", entry.Key, err))
		}
		hosts[p.Node]++
	}
	var text string
	for _, node := range slices.Sorted(maps.Keys(hosts)) {
		text += fmt.Sprintf(", %d of host %q", hosts[node], node[:min(12, len(node))])
	}
	return cnm.E("", cnm.Forbidden, fmt.Errorf("network %q: has endpoints%s; remove these first", n.Name, text))
}

// ClaimEndpoint makes the endpoint's name its own on all hosts, on a network that is still there.
// Release is called when the endpoint has a record, or will have none.
func (t *Table) ClaimEndpoint(ctx context.Context, u *undo.Stack, n *cnm.Network, ep *cnm.Endpoint) (release func(), err error) {
	key, name := placeKey(n.ID, ep.ID), endNameKey(n.ID, ep.Name)
	release = t.hold(key)
	place := &cluster.Place{Schema: cluster.RecordVersion, Node: t.Node, NetworkID: n.ID, Name: ep.Name}
	err = t.store.Update(ctx, func(tx cnm.Tx) error {
		if _, err := tx.Get(keyNetwork + n.ID); err != nil {
			if errors.Is(err, cnm.NotFound) {
				return &cnm.UnknownNetworkError{Name: n.Name, ID: n.ID}
			}
			return err
		}
		if err := absent(tx, name, errNameTaken()); err != nil {
			return err
		}
		if err := put(tx, name, ep.ID); err != nil {
			return err
		}
		return put(tx, key, place)
	})
	if err != nil {
		release()
		return nil, err
	}
	u.Push("take the endpoint from other hosts", func(ctx context.Context) error {
		defer release()
		return t.remove(ctx, map[string]*cluster.Place{key: place})
	})
	return release, nil
}

// Rename makes another name that of an endpoint on all hosts, and gives back the one it had.
func (t *Table) Rename(ctx context.Context, u *undo.Stack, networkID, id, from, to string) error {
	key := placeKey(networkID, id)
	move := func(ctx context.Context, from, to string) error {
		return t.store.Update(ctx, func(tx cnm.Tx) error {
			if err := absent(tx, endNameKey(networkID, to), errNameTaken()); err != nil {
				return err
			}
			if err := dropName(tx, key, &cluster.Place{NetworkID: networkID, Name: from}); err != nil {
				return err
			}
			return put(tx, endNameKey(networkID, to), id)
		})
	}
	if err := move(ctx, from, to); err != nil {
		return err
	}
	u.Push("take the name back on all hosts", func(ctx context.Context) error { return move(ctx, to, from) })
	return nil
}

func errNameTaken() error {
	return cnm.E("", cnm.Exists, errors.New("the network has an endpoint of that name, here or on another host; choose another or delete it"))
}

// ReleaseEndpoints takes endpoints that were deleted from other hosts, if the store answers; else
// Run does so when it does.
func (t *Table) ReleaseEndpoints(ctx context.Context, gone []*cnm.Endpoint) {
	places := make(map[string]*cluster.Place)
	for _, ep := range gone {
		places[placeKey(ep.NetworkID, ep.ID)] = &cluster.Place{Node: t.Node, NetworkID: ep.NetworkID, Name: ep.Name}
	}
	defer t.Look()
	if t.Away() || len(places) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, releaseTime)
	defer cancel()
	if err := t.remove(ctx, places); err != nil {
		t.log.Warn("take endpoints from other hosts; it is tried again", "error", err)
	}
}

// together is how many endpoints one commit concerns: each is two keys, and all stores can do 50.
const together = 20

// remove takes endpoints from other hosts, unless another host has taken them over meanwhile.
func (t *Table) remove(ctx context.Context, gone map[string]*cluster.Place) error {
	for keys := range slices.Chunk(slices.Sorted(maps.Keys(gone)), together) {
		err := t.store.Update(ctx, func(tx cnm.Tx) error {
			for _, key := range keys {
				if moved, err := isElsewhere(tx, key, gone[key]); moved || err != nil {
					if err != nil {
						return err
					}
					continue
				}
				if err := dropName(tx, key, gone[key]); err != nil {
					return err
				}
				if err := tx.Delete(key); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// isElsewhere reports whether an endpoint is another host's than the one that had the place.
func isElsewhere(tx cnm.Tx, key string, had *cluster.Place) (bool, error) {
	value, err := tx.Get(key)
	if errors.Is(err, cnm.NotFound) {
		return false, nil
	}
	var now cluster.Place
	if err == nil && json.Unmarshal(value, &now) != nil {
		return false, nil //nolint:nilerr // nobody can read it
	}
	return now.Node != had.Node, err
}

// dropName gives an endpoint's name back, unless another endpoint has it meanwhile.
func dropName(tx cnm.Tx, key string, p *cluster.Place) error {
	name := endNameKey(p.NetworkID, p.Name)
	value, err := tx.Get(name)
	if errors.Is(err, cnm.NotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	var owner string
	if err := json.Unmarshal(value, &owner); err != nil || placeKey(p.NetworkID, owner) != key {
		return nil //nolint:nilerr // what cannot be read is not ours
	}
	return tx.Delete(name)
}
