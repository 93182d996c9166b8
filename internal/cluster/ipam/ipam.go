// Package ipam manages this host's claims in the pools that hosts share. Policies and load balancers know containers by address,
// so an address rests after its release until the other hosts have acknowledged that. Only a container with the same names and labels
// gets it sooner. A few spare addresses let containers start without quorum.
package ipam

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"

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

// Keeper implements cnm.IPAM over the shared IPAM driver.
type Keeper struct {
	*shared.IPAM
	*Ledger
	Options
	// Node is this host's ID.
	Node string
}

// Ledger has this host's claims and fences, and keeps its spares and fences on disk. It never asks the cluster store.
type Ledger struct {
	Core *core.Core
	Disk cnm.Store
	// saving is held from when the record is made until it is on disk.
	saving sync.Mutex
	saved  string

	mu     sync.Mutex // guards what follows, and is not held across I/O
	claims map[key]*claim
	fences []fence
	// requests counts the requests that have begun, and pending those that have not ended.
	requests, pending int
	// verified says that the claims were compared with the store, and need not be again.
	verified, swept bool
	// exposed says that the record on disk may list a spare that is about to be published.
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

// claim is an address that the store has, or is to have, as this host's.
type claim struct {
	state
	// endpoint is the id of its endpoint, and rights that one's as other hosts know it. Either may be unknown.
	endpoint, rights string
	// release is set once the store no longer has the endpoint.
	release *store.Release
	// stored is what the store says of it; nil if that is not known.
	stored *shared.Idle
	// busy says that the claim is being changed in the store.
	busy bool
	// lost says that the store has it as another host's.
	lost bool
	// private says that an endpoint has got it as a spare, and was never offered to the store. It is a spare again after its release.
	private bool
}

// fence keeps a host away from a network's containers here until it has acknowledged a release. One without a Host is that of
// Keeper.Isolate.
type fence struct {
	Host string `json:"host"`
	store.Release
}

// NewLedger returns an empty ledger.
func NewLedger(c *core.Core, disk cnm.Store) *Ledger {
	return &Ledger{Core: c, Disk: disk, claims: make(map[key]*claim)}
}

// New returns a keeper, and registers it with the core's queue.
func New(ipam *shared.IPAM, ledger *Ledger, options Options) *Keeper {
	k := &Keeper{IPAM: ipam, Ledger: ledger, Options: options, Node: options.Local.ID()}
	k.Core.Queue.Handle(local.KindClaims, func(ctx context.Context, _ string) error { return k.settle(ctx) })
	return k
}

// applyFences returns when the kernel has a change of a network's fences.
func (k *Keeper) applyFences(ctx context.Context, networkID string) error {
	if err := k.Local.AwaitLearned(ctx, networkID); err != nil {
		return err
	}
	return k.Overlay.Applied(ctx, networkID)
}

// Changed queues a review of the claims, after a change of endpoints, networks or hosts.
func (l *Ledger) Changed() { l.Core.Queue.Add(local.KindClaims, "") }

// Verify has it compare all claims with the store, which may have lost some. It does not wait.
func (k *Keeper) Verify() {
	k.mu.Lock()
	k.verified = false
	k.mu.Unlock()
	k.Changed()
}

// Fences reports whether a host is kept away from a network.
func (k *Keeper) Fences(networkID, node string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.ContainsFunc(k.fences, func(f fence) bool { return f.NetworkID == networkID && f.Host == node })
}

// networkOf returns the network that has a pool; nil if none has.
func (k *Keeper) networkOf(poolID string) *cnm.Network {
	for _, n := range k.Core.View().Networks() {
		if slices.ContainsFunc(slices.Concat(n.Subnets4, n.Subnets6), func(s cnm.Subnet) bool { return s.Pool.ID == poolID }) {
			return n
		}
	}
	return nil
}

// The record in this host's own store has what cannot be derived from the others.
const (
	keyRecord     = "claims"
	recordVersion = 1
)

type record struct {
	Schema int     `json:"schema"`
	Spares []key   `json:"spares,omitempty"`
	Fences []fence `json:"fences,omitempty"`
}

// Load restores the claims of an earlier process from the records and the last view: of the networks for which shared is true.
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
		if k.networkOf(at.Pool) != nil { // or the process ended before it had saved a deletion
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
	if errors.Is(err, cnm.NotFound) {
		return nil
	}
	return cnm.Wrap(fmt.Sprintf("record %q", keyRecord), err)
}

// Adopt notes the addresses of a service that another host has transferred to this one.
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

// save writes the record if it has changed.
func (l *Ledger) save(ctx context.Context) error {
	l.saving.Lock()
	defer l.saving.Unlock()
	l.mu.Lock()
	r := record{Schema: recordVersion, Fences: slices.Clone(l.fences)}
	for at, c := range l.claims {
		if c.state == spare && !c.busy || c.private && !c.lost {
			r.Spares = append(r.Spares, at)
		}
	}
	l.mu.Unlock()
	slices.SortFunc(r.Spares, func(a, b key) int { return a.Address.Compare(b.Address) })
	value, err := json.Marshal(r)
	if err != nil || string(value) == l.saved || l.saved == "" && len(r.Spares)+len(r.Fences) == 0 {
		return err
	}
	if err := l.Disk.Update(ctx, func(tx cnm.Tx) error { return tx.Put(keyRecord, value) }); err != nil {
		return err
	}
	l.saved = string(value)
	return nil
}

// Discard forgets all claims, also on disk. It is for a host that leaves the cluster.
func (k *Keeper) Discard(ctx context.Context) error {
	k.mu.Lock()
	clear(k.claims)
	k.fences = nil
	k.mu.Unlock()
	return k.save(ctx)
}

// ReleaseAddress implements cnm.IPAM. It never waits for the store.
func (k *Keeper) ReleaseAddress(_ context.Context, poolID string, address netip.Addr) error {
	at, rights, published := key{poolID, address.Unmap()}, "", false
	if n := k.networkOf(poolID); n != nil {
		if p := k.Table.Holder(n.ID, at.Address); p != nil && p.Node == k.Node {
			rights, published = p.Rights, true
		}
	}
	k.mu.Lock()
	c := k.claims[at]
	switch {
	case c == nil:
		k.claims[at] = &claim{state: resting}
	case c.lost:
		delete(k.claims, at)
	case c.state != used:
	case c.private && !published:
		c.state, c.endpoint, c.private = spare, "", false
	default:
		c.state, c.rights, c.release, c.private = resting, rights, nil, false
	}
	k.mu.Unlock()
	k.Changed()
	return nil
}

// ReleasePool implements cnm.IPAM.
func (k *Keeper) ReleasePool(ctx context.Context, poolID string) error {
	k.mu.Lock()
	maps.DeleteFunc(k.claims, func(at key, _ *claim) bool { return at.Pool == poolID })
	k.mu.Unlock()
	k.Changed()
	return k.IPAM.ReleasePool(ctx, poolID)
}

// ForgetNetwork drops the spares of a network that was deleted, on any host. The next network with its subnet has the same pool ID.
func (l *Ledger) ForgetNetwork(n *cnm.Network) {
	l.mu.Lock()
	maps.DeleteFunc(l.claims, func(at key, c *claim) bool { return c.state == spare && cnm.PoolOf(n, at.Address).ID == at.Pool })
	l.mu.Unlock()
	l.Changed()
}
