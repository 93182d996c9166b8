// Package store shares networks, endpoints and hosts through a store that all hosts reach, and keeps names and ids unique.
// The store is needed to change the cluster, never to run it: a host keeps its last view on disk.
package store

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/liveness"
	"github.com/docker/libnetwork/internal/cluster/local"
	"github.com/docker/libnetwork/internal/cluster/record"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/keylock"
)

// Keys of the store. The manager of shared addresses has its own beside them.
const (
	keyNetwork = record.Networks
	keyName    = "global/name/" // and the network's name, escaped
	keyPlace   = record.Endpoints
	// keyReleased, with the ids of a network and a host, counts the commits that deleted that host's endpoints there.
	keyReleased = "global/endpoint-released/"
	// keyEndpoints covers keyPlace and keyReleased, so that one watch has both in order.
	keyEndpoints = "global/endpoint"
	// keyTaken, with the ids of a host and a service, tells the host that another has taken the service over.
	keyTaken = "global/taken/"
)

// together is how many endpoints one commit concerns: each is two keys, and all stores can do 50.
const together = 20

// Spares has this host's spare addresses, which it lists on disk for use without quorum.
type Spares interface {
	// Withdraw takes the addresses of endpoints off that list before they are published, one call at a time. Its error keeps the
	// endpoints back. Outage is nil while the store answers.
	Withdraw(ctx context.Context, endpoints map[string]*cnm.Remote, outage *Outage) error
}

// Options are the dependencies of a Table.
type Options struct {
	// Store is the cluster store.
	Store    cnm.Store
	Local    *local.Host
	Liveness *liveness.Monitor
	// Disk keeps the last view. It and Spares may be nil.
	Disk   cnm.Store
	Spares Spares
	Log    *slog.Logger
}

// Table has the hosts, networks and endpoints of the cluster store, and publishes this host's. It implements cluster.Table. Its three
// lists share one lock, because a record of one is checked against the others.
type Table struct {
	// Node is this host's ID.
	Node     string
	Acks     *Acks
	Requests *Requests

	local    *local.Host
	liveness *liveness.Monitor
	spares   Spares
	store    cnm.Store
	// disk is nil if no last view is kept. saving guards it.
	disk cnm.Store
	log  *slog.Logger
	// outage is set while the store does not answer, and trouble while this host's records are not published.
	outage  atomic.Pointer[Outage]
	trouble atomic.Pointer[error]
	// refusal is set while the cluster has no room for this host.
	refusal atomic.Pointer[error]
	// These have room for one. due says that this host is to report at once, and outdated at the next heartbeat.
	wake, recheck, unsaved chan struct{}
	due, outdated          atomic.Bool
	allStale               atomic.Bool // the next comparison is of all endpoints
	// reporting is held while this host's record is written. reported is nil while it is unknown what the store has of that.
	reporting keylock.Mutex
	reported  atomic.Pointer[reported]
	// publishing is held, by a value in it, from when this host's endpoints are read until they are in the store.
	publishing chan struct{}
	saving     sync.Mutex

	mu sync.Mutex // guards what follows
	view
	vetting
	// claimed counts operations that have claimed a key and have no record yet.
	claimed map[string]int
	// stale has the keys of this host's endpoints that may differ from the store.
	stale map[string]bool
	// others are the other hosts, by key; nil until they were read. Seen is when this host last heard of their daemons.
	others map[string]cluster.Host
	// probed caches the result of ProbeTargets; nil after a change of hosts or backends.
	probed map[string]bool
	// recorded is this host's address in its record.
	recorded netip.Addr
	// heard is when other hosts have reported since this one listens, by key.
	heard     map[string]time.Time
	listening time.Time
	// networks are those in the store, by id; nil until they were read. One whose record cannot be read is nil.
	networks map[string]*cnm.Network

	// published is what the last place was published with; publishing guards it.
	published int64
}

// New returns a table that has not read the store yet.
func New(o Options) *Table {
	signal := func() chan struct{} { return make(chan struct{}, 1) }
	t := &Table{
		Node: o.Local.ID(), local: o.Local, liveness: o.Liveness, spares: o.Spares, disk: o.Disk, log: o.Log,
		wake: signal(), recheck: signal(), unsaved: signal(), publishing: signal(),
		view: newView(), vetting: newVetting(), claimed: make(map[string]int), stale: make(map[string]bool),
	}
	t.store, t.Acks, t.Requests = watched{watchable(o.Store), t}, newAcks(t), newRequests(t)
	return t
}

func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default: // it is due already
	}
}

// lockPublishing waits until no comparison is under way.
func (t *Table) lockPublishing(ctx context.Context) (unlock func(), err error) {
	select {
	case t.publishing <- struct{}{}:
		return func() { <-t.publishing }, nil
	case <-ctx.Done():
		return nil, cnm.E("", cnm.Timeout, fmt.Errorf("this host's endpoints are being published: %w", context.Cause(ctx)))
	}
}

func (t *Table) resync() {
	t.Acks.reread.Store(true)
	t.allStale.Store(true)
	t.local.Core.Queue.Add(local.KindResync, "")
}

// put writes a record as JSON.
func put(tx cnm.Tx, key string, content any) error {
	value, err := json.Marshal(content)
	if err != nil {
		return cnm.E("", cnm.Internal, fmt.Errorf("record %q: %w", key, err))
	}
	return tx.Put(key, value)
}

// get returns the value of a key; nil if there is none.
func get(tx cnm.Tx, key string) ([]byte, error) {
	value, err := tx.Get(key)
	if errors.Is(err, cnm.NotFound) {
		return nil, nil
	}
	return value, err
}

// absent is nil if there is no such key.
func absent(tx cnm.Tx, key string, taken error) error {
	value, err := get(tx, key)
	if value != nil {
		return taken
	}
	return err
}

// list returns what the store has below a prefix.
func (t *Table) list(ctx context.Context, prefix string) (out []cnm.KeyValue, err error) {
	err = t.store.View(ctx, func(tx cnm.Tx) (err error) {
		out, err = tx.List(prefix)
		return err
	})
	return out, err
}

// deleteAll deletes the keys with a prefix and a suffix.
func (t *Table) deleteAll(ctx context.Context, prefix, suffix string) error {
	return t.deleteSome(ctx, prefix, func(key string) bool { return strings.HasSuffix(key, suffix) })
}

// deleteSome deletes the keys with a prefix that match.
func (t *Table) deleteSome(ctx context.Context, prefix string, match func(key string) bool) error {
	there, err := t.list(ctx, prefix)
	there = slices.DeleteFunc(there, func(entry cnm.KeyValue) bool { return !match(entry.Key) })
	for some := range slices.Chunk(there, together) {
		if err != nil {
			break
		}
		err = t.store.Update(ctx, func(tx cnm.Tx) error {
			for _, entry := range some {
				if err := tx.Delete(entry.Key); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return err
}
