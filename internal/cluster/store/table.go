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
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/record"
	"github.com/docker/libnetwork/internal/cnm"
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

// Local is what the table asks of the rest of this host. Nil functions are left out.
type Local struct {
	// Disk keeps the last view; nil keeps none.
	Disk cnm.Store
	// Network returns this host's copy of a network; nil if it has none. It must not call the table.
	Network func(id string) *cnm.Network
	// Tunneled reports whether other hosts have forwarding entries for the endpoints of a network.
	Tunneled func(networkID string) bool
	// Down reports whether a host answers no probes, and Quiet whether all do.
	Down  func(node string) bool
	Quiet func() bool
	// Yield makes an endpoint give up its name, which another host's has. Forget deletes the record of a service that another
	// host has taken over, and Adopt creates that of one which was handed to this host.
	Yield, Forget func(ctx context.Context, id string) error
	Adopt         func(ctx context.Context, networkID, id string) error
	// Noted is called after any change of endpoints in the store, also one that Changed of the options leaves out. It must not block.
	Noted func()
	// Resync is called when the store may lack something that this host has claimed. It must not block.
	Resync func()
	// Publishing is called before endpoints are written with their addresses, one call at a time. Its error keeps them back.
	Publishing func(context.Context, map[string]*cluster.Place) error
}

// Table implements cluster.Table. New makes one; Run keeps it up to date.
type Table struct {
	cluster.Options
	local Local
	store cnm.Store
	log   *slog.Logger
	// outage is set while the store does not answer, and trouble while this host's records are not published.
	outage  atomic.Pointer[Outage]
	trouble atomic.Pointer[error]
	// refusal is set while the cluster has no room for this host.
	refusal atomic.Pointer[error]
	// These have room for one. due says that this host is to report at once, and outdated at the next heartbeat.
	wake, recheck, unsaved chan struct{}
	due, outdated          atomic.Bool
	allStale               atomic.Bool // the next comparison is of all endpoints
	questions              *questions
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
	// applied is what this host knows of others by network, and silent what hosts knew of this one that have
	// not answered in time.
	applied map[string]known
	silent  known
	// others are the other hosts, by key; nil until they were read. Seen is when this host last heard of their daemons.
	others map[string]cluster.Host
	// recorded is this host's address in its record.
	recorded netip.Addr
	// heard is when other hosts have reported since this one listens, by key.
	heard     map[string]time.Time
	listening time.Time
	// networks are those in the store, by id; nil until they were read. One whose record cannot be read is nil.
	networks map[string]*cnm.Network

	// published is what the last place was published with; publishing guards it.
	published int64
	// acknowledged is what the store has of applied; nil before it was read. Only Run uses it, and reread makes it read again.
	acknowledged map[string]known
	reread       atomic.Bool
	// receipts are those that this host has written, by key; zero if that is in doubt. Only Run uses them.
	receipts map[string]receipt
}

// New returns a table over a store.
func New(store cnm.Store, options cluster.Options, log *slog.Logger) *Table {
	signal := func() chan struct{} { return make(chan struct{}, 1) }
	t := &Table{
		Options: options, log: log, wake: signal(), recheck: signal(), unsaved: signal(), publishing: signal(), questions: newQuestions(),
		view: newView(), vetting: newVetting(), claimed: make(map[string]int), stale: make(map[string]bool), applied: make(map[string]known), silent: make(known),
		receipts: make(map[string]receipt),
	}
	t.store = watched{watchable(store), t}
	return t
}

// Use connects the table to the rest of this host, before Load and Run.
func (t *Table) Use(local Local) { t.local = local }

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
	t.reread.Store(true)
	t.allStale.Store(true)
	if t.local.Resync != nil {
		t.local.Resync()
	}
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
