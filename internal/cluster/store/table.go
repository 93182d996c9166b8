// Package store shares networks, endpoints and hosts through a store that all hosts reach, and keeps names and IDs
// unique. Changes to the cluster need the store, but running containers do not. Each host keeps a copy of the host and
// endpoint records on disk, called its view.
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

// Keys in the cluster store. The shared IPAM driver has its own keys next to these.
const (
	keyNetwork  = record.Networks
	keyName     = "global/name/" // followed by the network's name, URL-escaped
	keyEndpoint = record.Endpoints
	// keyReleased is the key prefix of the address release counters. The rest of the key is a network ID and a host ID.
	// Each counter counts the commits that deleted endpoints of that host in that network.
	keyReleased = "global/endpoint-released/"
	// keyEndpoints is the common prefix of the endpoint records (keyEndpoint) and the address release counters
	// (keyReleased). One watch on this prefix delivers the changes to both in commit order.
	keyEndpoints = "global/endpoint"
	// keyTaken is the key prefix of takeover notices. The rest of the key is a host ID and a service ID. A notice tells
	// that host that another host has taken over the service.
	keyTaken = "global/taken/"
)

// endpointsPerCommit is the maximum number of endpoints written in one commit. Each endpoint needs two keys, and all
// supported stores accept at least 50 keys per commit.
const endpointsPerCommit = 20

// Spares manages this host's spare addresses: addresses claimed in advance and listed on disk, so that containers can
// start without quorum.
type Spares interface {
	// Withdraw removes the endpoints' addresses from the list of spare addresses on disk. It is called before the
	// endpoints are written to the cluster store, and an error prevents that write. Calls are never concurrent. The outage
	// argument is nil while the store is reachable.
	Withdraw(ctx context.Context, endpoints map[string]*cnm.RemoteEndpoint, outage *Outage) error
}

// Options are the dependencies of a Table.
type Options struct {
	// Store is the cluster store.
	Store    cnm.Store
	Local    *local.Host
	Liveness *liveness.Monitor
	// Disk is the local store, in which the table saves a copy of itself. Disk and Spares may be nil.
	Disk   cnm.Store
	Spares Spares
	Log    *slog.Logger
}

// Table caches the hosts, networks and endpoints in the cluster store, and publishes this host's own. It implements
// cluster.Table. The three caches share one lock, because records in each are checked against the others.
type Table struct {
	// notCopied maps the ID of each cluster network that this host refuses to copy to the error.
	notCopied sync.Map

	// Node is this host's ID.
	Node     string
	Acks     *Acks
	Requests *Requests

	local    *local.Host
	liveness *liveness.Monitor
	spares   Spares
	store    cnm.Store
	// disk is the local store in which the table saves a copy of itself, or nil if no copy is saved. The field is
	// guarded by Table.saving.
	disk cnm.Store
	log  *slog.Logger
	// outage is set while the store does not answer.
	outage atomic.Pointer[Outage]
	// slow is set from when a read of Refresh times out until the store answers again.
	slow atomic.Bool
	// trouble holds the error, if any, of the last attempt to write this host's records to the cluster store.
	trouble atomic.Pointer[error]
	// refusal holds the error that all writes return while this host cannot join, because the cluster already has its
	// maximum number of hosts. Otherwise it is nil.
	refusal atomic.Pointer[error]
	// These channels wake the loops that publish, check for quorum, and save to disk. Each has a buffer of one.
	wake, recheck, unsaved chan struct{}
	// publishNow asks Run to publish, and to send the result on the given channel.
	publishNow chan chan<- error
	progress   *progress
	// These flags request a write of this host's record to the cluster store. The "due" flag requests the write
	// immediately, and the "outdated" flag requests it at the next heartbeat.
	due, outdated atomic.Bool
	allStale      atomic.Bool // makes the next comparison cover all endpoints
	// reporting is held while this host's record is written, and while the answers to its requests are deleted.
	reporting keylock.Mutex
	// reported is the version of this host's record that was last written to the cluster store. It is nil if this host
	// does not know which version the store has.
	reported atomic.Pointer[reported]
	// publishing is a lock, held from reading this host's endpoints until they are written to the store.
	publishing chan struct{}
	saving     keylock.Mutex
	// hostsSaving is a lock, held while a write that saveHosts has started is under way.
	hostsSaving chan struct{}

	mu sync.Mutex // guards what follows
	view
	vetting
	// claimed counts the running operations on each endpoint, by store key. An operation counts while it is changing
	// the endpoint in the cluster store and has not yet committed the change locally.
	claimed map[string]int
	// changing counts this host's unpublished changes of each declared service, by store key; see BeginChange.
	changing map[string]int
	// withdrawn has the keys of the endpoint records that this host has deleted, but that the view may still show.
	withdrawn map[string]bool
	// written has the endpoint records that this host has written, but that the view does not show yet, by store key.
	written map[string]*cluster.RemoteEndpoint
	// stale has the keys of this host's endpoints that may differ from the store.
	stale map[string]bool
	// others holds the records of the other hosts, by store key. It is nil until they have been read. Each record's
	// Seen field is the time when this host last heard from that host's daemon.
	others map[string]cluster.Host
	// probed caches the result of ProbeTargets, and is reset to nil when hosts or backends change. probedFor is the set of
	// network IDs for which that result was computed.
	probed, probedFor map[string]bool
	// recorded is this host's IP address according to the cluster store, or to the copy of the store on disk.
	recorded netip.Addr
	// heard has the time of each host's last heartbeat, by store key.
	heard map[string]time.Time
	// listening is when this host began to watch for heartbeats.
	listening time.Time
	// networks has the networks in the store, by ID, or is nil until they are read. A network whose record cannot be
	// decoded is nil.
	networks map[string]*cnm.Network

	// published is the last sequence number (cluster.RemoteEndpoint.Published) that this host gave to an endpoint record written
	// to the cluster store. The publishing lock guards it.
	published int64
	// compared is true once this process has looked for services that it has lost. The publishing lock guards it.
	compared bool
}

// New returns a table that has not read the store yet.
func New(o Options) *Table {
	signal := func() chan struct{} { return make(chan struct{}, 1) }
	t := &Table{
		Node: o.Local.ID(), local: o.Local, liveness: o.Liveness, spares: o.Spares, disk: o.Disk, log: o.Log,
		wake: signal(), recheck: signal(), unsaved: signal(), publishing: signal(), publishNow: make(chan chan<- error), progress: newProgress(),
		view: newView(), vetting: newVetting(), claimed: make(map[string]int), withdrawn: make(map[string]bool), stale: make(map[string]bool),
		changing: make(map[string]int), written: make(map[string]*cluster.RemoteEndpoint), hostsSaving: signal(),
	}
	t.store, t.Acks, t.Requests = watched{watchable(o.Store), t}, newAcks(t), newRequests(t)
	return t
}

func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default: // a wake-up is already pending
	}
}

// lockPublishing acquires the lock that serializes writes of this host's endpoints to the cluster store. It returns a
// Timeout error if ctx is done first.
func (t *Table) lockPublishing(ctx context.Context) (unlock func(), err error) {
	select {
	case t.publishing <- struct{}{}:
		return func() { <-t.publishing }, nil
	case <-ctx.Done():
		return nil, cnm.E("", cnm.Timeout, fmt.Errorf("this host's endpoints are being published: %w", context.Cause(ctx)))
	}
}

// resync compares this host's records with the cluster store, in which a restore may have dropped records or brought old ones back.
func (t *Table) resync() {
	t.Acks.relist.Store(true)
	t.Acks.reread.Store(true)
	t.doubtWritten()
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

// absent returns nil if key does not exist in the store, and the given error if it does.
func absent(tx cnm.Tx, key string, taken error) error {
	value, err := get(tx, key)
	if value != nil {
		return taken
	}
	return err
}

// list returns the store's entries under a prefix.
func (t *Table) list(ctx context.Context, prefix string) (out []cnm.KeyValue, err error) {
	err = t.store.View(ctx, func(tx cnm.Tx) (err error) {
		out, err = tx.List(prefix)
		return err
	})
	return out, err
}

// deleteAll deletes all keys that have both the given prefix and the given suffix.
func (t *Table) deleteAll(ctx context.Context, prefix, suffix string) error {
	return t.deleteSome(ctx, prefix, func(key string) bool { return strings.HasSuffix(key, suffix) })
}

// deleteSome deletes the keys under a prefix for which match returns true.
func (t *Table) deleteSome(ctx context.Context, prefix string, match func(key string) bool) error {
	there, err := t.list(ctx, prefix)
	there = slices.DeleteFunc(there, func(entry cnm.KeyValue) bool { return !match(entry.Key) })
	for some := range slices.Chunk(there, endpointsPerCommit) {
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
