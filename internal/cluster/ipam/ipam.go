// Package ipam manages the IP addresses that this host has reserved ("claimed") in the cluster's shared pools.
//
// Policies and load balancers identify containers by address. A released address is therefore not reused until the
// other hosts have acknowledged the release. Meanwhile the address is called "resting", and only a container with the
// same names and labels may reuse it. The address of a named container is then "held" a while longer, for that name.
//
// Each host also claims a few "spare" addresses in advance, so that containers can start while the cluster store has no
// quorum.
//
// README.md has the states of an address, and explains why a new container never inherits an old one's access.
package ipam

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cluster/local"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/feature/overlay"
	"github.com/docker/libnetwork/internal/ipams/shared"
)

// Options are the dependencies of a Keeper.
type Options struct {
	Local   *local.Host
	Table   *store.Table
	Overlay *overlay.Feature
	Log     *slog.Logger
}

// Keeper implements cnm.IPAM on top of the shared IPAM driver. It delays the reuse of released addresses. It also
// reserves a few spare addresses in advance, so that containers can start while the cluster store has no quorum.
type Keeper struct {
	*shared.IPAM
	*Ledger
	Options
	// Node is this host's ID.
	Node string
}

// Ledger tracks the addresses that this host has claimed in the cluster's pools. It also tracks fences. A fence blocks
// another host's traffic in one network until that host acknowledges an address release. The Ledger saves the spare
// addresses and the fences to disk, and never queries the cluster store.
type Ledger struct {
	Core *core.Core
	Disk cnm.Store
	// saving serializes writes of the ledger's on-disk record, which lists the spare addresses and blocked hosts. It is
	// held from encoding the record until the write ends.
	saving sync.Mutex
	saved  string

	mu     sync.Mutex // guards what follows, and is not held across I/O
	claims map[key]*claim
	fences []fence
	// yielded holds the spare addresses that this host has recently freed for other hosts to use. The value is the time
	// when the address was freed.
	yielded map[key]time.Time
	// holds is the number of holds ever started.
	holds int
	// requests is the number of address requests ever started, and pending the number still running.
	requests, pending int
	// verified is true once this host's list of its reserved addresses has been compared with the cluster store. swept
	// is true once SweepPools has run.
	verified, swept bool
	// recheck is true if the store must be asked again about the addresses that this process has touched.
	recheck bool
	// exposed is true if the on-disk list of spare addresses may still contain an address that an endpoint now uses.
	// The list must then be rewritten before any endpoint is published to other hosts.
	exposed bool
}

type key struct {
	Pool    string     `json:"pool"`
	Address netip.Addr `json:"address"`
}

type state int

const (
	used state = iota
	resting
	spare
)

// claim is the in-memory state of an IP address that this host has reserved, or is about to reserve, in the cluster
// store.
type claim struct {
	state
	// endpoint is the ID of the endpoint that uses the address, or used it last. rights is a hash of that endpoint's
	// names and labels (cnm.RemoteEndpoint.Rights). Each field is empty if its value is unknown.
	endpoint, rights string
	// release identifies the deletion of the endpoint that used this address. The other hosts must acknowledge that
	// deletion before the address is reused. The field is nil until the endpoint's record has been deleted from the
	// cluster store.
	release *store.Release
	// unaware lists the hosts that had not acknowledged the release at the last check. acknowledged is true if that check
	// found none; it is set only for a held address, since any other is then freed.
	unaware      []string
	acknowledged bool
	hold         hold
	// lastIdentity is that of the container that has last used the address. It is the identity of the address's next hold.
	lastIdentity cnm.Identity
	// stored is the claim's state in the cluster store, or nil if unknown.
	stored *shared.Idle
	// busy is true while the claim is being changed in the store.
	busy bool
	// lost is true if the store assigns the address to another host.
	lost bool
	// offered is true if the store may show the address as resting, which lets another host take it over.
	offered bool
	// private is true if no other host has seen the address in use. That is the case if the address was reserved in
	// advance (a spare), and the endpoint that got it has not been written to the cluster store. When such an address
	// is released, it becomes a spare again at once.
	private bool
}

// fence is a block on another host's traffic to this host's containers in one network. The block lasts until the other
// host acknowledges that an address was released. A fence with an empty Host blocks all other hosts; Keeper.Isolate
// creates such fences.
type fence struct {
	Host string `json:"host"`
	store.Release
	// Probation is set if the fence may be lifted before the acknowledgement. Earlier releases ignore it, and wait.
	Probation probation `json:"probation,omitzero"`
}

// NewLedger returns an empty ledger.
func NewLedger(c *core.Core, disk cnm.Store) *Ledger {
	return &Ledger{Core: c, Disk: disk, claims: make(map[key]*claim), yielded: make(map[key]time.Time)}
}

// New returns a Keeper, and registers its handlers for local.KindClaims and for other hosts' requests.
func New(ipam *shared.IPAM, ledger *Ledger, options Options) *Keeper {
	k := &Keeper{IPAM: ipam, Ledger: ledger, Options: options, Node: options.Local.ID()}
	k.Core.Queue.Handle(local.KindClaims, func(ctx context.Context, _ string) error { return k.settle(ctx) })
	store.Handle(k.Table.Requests, "spare", k.yield)
	return k
}

// applyFences waits until the kernel reflects the current set of hosts that are blocked from a network.
func (k *Keeper) applyFences(ctx context.Context, networkID string) error {
	if err := k.Local.AwaitLearned(ctx, networkID); err != nil {
		return err
	}
	return k.Overlay.Applied(ctx, networkID)
}

// Changed queues a task that updates this host's address reservations in the cluster store. Call it when endpoints,
// networks or hosts have changed.
func (l *Ledger) Changed() { l.Core.Queue.Add(local.KindClaims, "") }

// Verify queues a task that compares this host's address reservations with the cluster store, which may have lost some
// of them. It does not wait for the result.
func (k *Keeper) Verify() {
	k.mu.Lock()
	k.verified = false
	k.mu.Unlock()
	k.Changed()
}

// Recheck is a cheaper Verify, for use after an outage of the cluster store. All hosts run it at the same time, so it limits the load by
// checking only the addresses that this process has held or requested.
func (k *Keeper) Recheck() {
	k.mu.Lock()
	k.recheck = true
	k.mu.Unlock()
	k.Changed()
}

// Fences reports whether this host blocks the given host from a network.
func (k *Keeper) Fences(networkID, node string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.ContainsFunc(k.fences, func(f fence) bool { return f.NetworkID == networkID && f.Host == node })
}

// networkOf returns the network that uses the given pool, or nil if there is none.
func (k *Keeper) networkOf(poolID string) *cnm.Network {
	for _, n := range k.Core.View().Networks() {
		if slices.ContainsFunc(slices.Concat(n.Subnets4, n.Subnets6), func(s cnm.Subnet) bool { return s.Pool.ID == poolID }) {
			return n
		}
	}
	return nil
}

// The store key and format version of the ledger's on-disk record. The record lists the spare addresses, held
// addresses and blocked hosts, which cannot be derived from other records.
const (
	keyRecord     = "claims"
	recordVersion = 1
)

type record struct {
	Schema int           `json:"schema"`
	Spares []key         `json:"spares,omitempty"`
	Fences []fence       `json:"fences,omitempty"`
	Held   []heldAddress `json:"held,omitempty"`
}

// Load restores this host's address reservations after a restart, from the local records and the cached copy of the
// cluster store. The callback "shared" must report whether a network takes its addresses from the cluster's pools.
func (k *Keeper) Load(ctx context.Context, shared func(*cnm.Network) bool) error {
	var r record
	err := k.Disk.View(ctx, func(tx cnm.Tx) error {
		value, err := tx.Get(keyRecord)
		if err != nil {
			return err
		}
		k.saved = string(value)
		return errors.Join(json.Unmarshal(value, &r), cnm.CheckVersion(r.Schema, recordVersion))
	})
	if err != nil {
		r = record{}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.fences = r.Fences
	for _, at := range r.Spares {
		if k.networkOf(at.Pool) != nil { // skip the addresses of a deleted network; the process may have died before removing them from disk
			k.claims[at] = &claim{state: spare}
		}
	}
	v := k.Core.View()
	for _, n := range slices.DeleteFunc(v.Networks(), func(n *cnm.Network) bool { return !shared(n) }) {
		for id, p := range k.Table.OwnPlaces(n.ID) {
			for _, address := range p.Addresses {
				if pool := cnm.PoolOf(n, address); pool.ID != "" {
					k.claims[key{pool.ID, address}] = &claim{state: resting, endpoint: id, rights: p.Rights}
				}
			}
		}
		for _, ep := range v.EndpointsOf(n.ID) {
			k.use(ep)
		}
		for _, subnet := range slices.Concat(n.Subnets4, n.Subnets6) {
			if subnet.Host.IsValid() {
				k.claims[key{subnet.Pool.ID, subnet.Host.Addr()}] = &claim{}
			}
		}
	}
	for _, held := range r.Held {
		if k.claims[held.key] == nil && k.networkOf(held.Pool) != nil {
			k.claims[held.key] = &claim{state: resting, offered: true}
		}
		if c := k.claims[held.key]; c != nil && c.state != used {
			c.hold = k.newHold(held.Holder, held.Identity)
		}
	}
	if errors.Is(err, cnm.NotFound) {
		return nil
	}
	return cnm.Wrap(fmt.Sprintf("record %q", keyRecord), err)
}

// Adopt marks the addresses of a service as used by this host, after another host has transferred the service here.
func (k *Keeper) Adopt(ep *cnm.Endpoint) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.use(ep)
}

func (k *Keeper) use(ep *cnm.Endpoint) {
	for _, at := range []key{{ep.Pool4, ep.IPv4.Addr()}, {ep.Pool6, ep.IPv6.Addr()}} {
		if at.Pool == "" || !at.Address.IsValid() {
			continue
		}
		c := &claim{endpoint: ep.ID}
		if before := k.claims[at]; before != nil {
			c.rights, c.private = before.rights, before.state == spare
		}
		k.claims[at] = c
	}
}

// save writes the ledger's spare (reserved but unused) addresses and blocked hosts to disk, if they have changed.
func (l *Ledger) save(ctx context.Context) error {
	l.saving.Lock()
	defer l.saving.Unlock()
	return l.writeRecord(ctx, l.current())
}

// saveRemovals writes the ledger to disk, so that the saved list of spare (reserved but unused) addresses loses those
// that are no longer spare. If the disk is full, it tries again without the spare addresses added since the last save.
// Omitting them is safe, because after a restart this host finds its reservations in the cluster store.
func (l *Ledger) saveRemovals(ctx context.Context) error {
	l.saving.Lock()
	defer l.saving.Unlock()
	r := l.current()
	if err := l.writeRecord(ctx, r); !errors.Is(err, cnm.Exhausted) {
		return err
	}
	var old record
	_ = json.Unmarshal([]byte(l.saved), &old) // ignore the error: a missing or damaged record counts as having no spare addresses
	r.Spares = slices.DeleteFunc(r.Spares, func(at key) bool { return !slices.Contains(old.Spares, at) })
	r.Held = nil // losing a hold only costs a container its old address
	return l.writeRecord(ctx, r)
}

// current builds the ledger's on-disk record from the spare addresses and blocked hosts in memory.
func (l *Ledger) current() record {
	l.mu.Lock()
	r := record{Schema: recordVersion, Fences: slices.Clone(l.fences)}
	for at, c := range l.claims {
		if (c.state == spare && !c.busy) || c.private {
			r.Spares = append(r.Spares, at)
		}
		if c.state != used && c.hold.lasts() {
			r.Held = append(r.Held, heldAddress{at, c.hold.holder, c.hold.identity, c.hold.order})
		}
	}
	l.mu.Unlock()
	slices.SortFunc(r.Spares, func(a, b key) int { return a.Address.Compare(b.Address) })
	slices.SortFunc(r.Held, func(a, b heldAddress) int { return cmp.Compare(a.order, b.order) })
	return r
}

// writeRecord writes r to disk, unless the disk already holds the same content. The caller must hold l.saving.
func (l *Ledger) writeRecord(ctx context.Context, r record) error {
	value, err := json.Marshal(r)
	if err != nil || string(value) == l.saved || (l.saved == "" && len(r.Spares)+len(r.Fences)+len(r.Held) == 0) {
		return err
	}
	if err := l.Disk.Update(ctx, func(tx cnm.Tx) error { return tx.Put(keyRecord, value) }); err != nil {
		return err
	}
	l.saved = string(value)
	return nil
}

// Discard drops all of this host's address claims, in memory and on disk. Call it when the host leaves the cluster.
func (k *Keeper) Discard(ctx context.Context) error {
	k.mu.Lock()
	clear(k.claims)
	k.fences = nil
	k.mu.Unlock()
	return k.save(ctx)
}

// ReleaseAddress implements cnm.IPAM. It only updates this host's in-memory state, and never waits for the cluster
// store. The address is freed in the background once the other hosts have acknowledged its release.
func (k *Keeper) ReleaseAddress(_ context.Context, poolID string, address netip.Addr) error {
	at, rights, published := key{poolID, address.Unmap()}, "", false
	var sharer string
	if n := k.networkOf(poolID); n != nil {
		if p := k.Table.Holder(n.ID, at.Address); p != nil && p.Node == k.Node {
			rights, published = p.Rights, true
		}
		sharer = k.findSharer(n, at.Address)
	}
	k.mu.Lock()
	c := k.claims[at]
	switch {
	case c == nil:
		k.claims[at] = &claim{state: resting}
	case sharer != "" && c.state == used:
		c.endpoint = sharer
	case c.lost:
		delete(k.claims, at)
	case c.state != used:
	case c.private && !published:
		c.state, c.endpoint, c.private = spare, "", false
	default:
		// Keep the old hash of the endpoint's names and labels (c.rights) if no new hash is available. That happens
		// when the endpoint is already gone from the local copy of the cluster store. The old hash dates from when the
		// endpoint was last published.
		c.state, c.rights, c.release, c.private = resting, cmp.Or(rights, c.rights), nil, false
	}
	k.mu.Unlock()
	k.Changed()
	return nil
}

// ReleasePool implements cnm.IPAM. It also forgets this host's address claims in the pool.
func (k *Keeper) ReleasePool(ctx context.Context, poolID string) error {
	k.mu.Lock()
	maps.DeleteFunc(k.claims, func(at key, _ *claim) bool { return at.Pool == poolID })
	k.mu.Unlock()
	k.Changed()
	return k.IPAM.ReleasePool(ctx, poolID)
}

// ForgetNetwork drops the spare addresses and the holds of a network that this or another host has deleted. They would
// otherwise carry over to the next network with the same subnet, which gets the same pool ID.
func (l *Ledger) ForgetNetwork(n *cnm.Network) {
	l.mu.Lock()
	for at, c := range l.claims {
		if cnm.PoolOf(n, at.Address).ID != at.Pool {
			continue
		}
		c.hold = (hold{})
		if c.state == spare {
			delete(l.claims, at)
		}
	}
	l.mu.Unlock()
	l.Changed()
}
