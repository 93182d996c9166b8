// Package encrypt keeps this host's keys for encrypted networks, and gives them to the kernel with those of the other hosts:
// WireGuard in a cluster with a store, and IPsec in a Docker Swarm.
package encrypt

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	overlaydriver "github.com/docker/libnetwork/internal/drivers/overlay"
	"github.com/docker/libnetwork/internal/feature/event"
	"github.com/docker/libnetwork/internal/feature/overlay"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/undo"
)

// keyEncryption is where this host's records have its keys for encrypted networks.
const keyEncryption = "encryption"

// Options are what WireGuard and Channels work with.
type Options struct {
	Core *core.Core
	Host sys.Host
	// Plan is that of a network's driver.
	Plan func(*cnm.Network) cnm.Plan
	// HoldParents keeps the links that networks share from coming and going, until release is called.
	HoldParents func(context.Context) (release func(), err error)
	Overlay     *overlay.Feature
	Events      *event.Feature
	Log         *slog.Logger
}

// WireGuard is this host's part in encrypted networks. It has no keys before Open.
type WireGuard struct {
	Options
	// RotateAfter is how old a key gets; zero keeps it until a rotation is asked for.
	RotateAfter time.Duration
	// Changed publishes this host's new keys.
	Changed func()

	sys.WireGuard
	shared *store.Table
	disk   cnm.Store
	// refused says why there can be none; nil if there can be some.
	refused error
	// links is held while links that encrypt come or go.
	links sync.Mutex
	// keys are nil if there can be no encrypted networks. waits is why a change of them cannot go on.
	keys    atomic.Pointer[cluster.Keys]
	derived atomic.Pointer[derivedLinks]
	waits   atomic.Pointer[string]
	// asked is the number of the latest request for new keys that was made here.
	asked atomic.Int64
	// wake has room for one: the next step of a change may be due.
	wake chan struct{}
}

// Open finds out whether this host can have encrypted networks, and reads its keys from its own records.
func (w *WireGuard) Open(ctx context.Context, shared *store.Table, disk cnm.Store) {
	w.shared, w.disk, w.wake = shared, disk, make(chan struct{}, 1)
	var err error
	if w.WireGuard, err = w.Host.WireGuard(""); err != nil {
		w.refused = cnm.E("", cnm.Unsupported,
			errors.New("this program has not linked encryption: import github.com/docker/libnetwork/encryption, or create the network with encrypted=false"))
		return
	}
	keys, err := loadKeys(ctx, disk)
	if err != nil {
		w.Log.Error("restore: encrypted networks are unavailable", "error", err)
		w.refused = err
		return
	}
	w.keys.Store(keys)
}

// Keys returns this host's keys, the sending one first; nil if it can have no encrypted networks.
func (w *WireGuard) Keys() []cluster.OwnKey {
	if keys := w.keys.Load(); keys != nil {
		return keys.All()
	}
	return nil
}

// Hold keeps the WireGuard links from coming and going, until release is called.
func (w *WireGuard) Hold() (release func()) {
	w.links.Lock()
	return w.links.Unlock
}

// Forget deletes a host's keys from its records.
func Forget(ctx context.Context, disk cnm.Store) error {
	return disk.Update(ctx, func(tx cnm.Tx) error { return tx.Delete(keyEncryption) })
}

// loadKeys returns the keys that are in the records, which get there the first time.
func loadKeys(ctx context.Context, disk cnm.Store) (*cluster.Keys, error) {
	keys := new(cluster.Keys)
	err := disk.View(ctx, func(tx cnm.Tx) error {
		value, err := tx.Get(keyEncryption)
		if err != nil {
			return err
		}
		err = json.Unmarshal(value, keys)
		return errors.Join(cnm.CheckVersion(keys.Schema, cnm.SchemaVersion), err)
	})
	if errors.Is(err, cnm.NotFound) {
		if keys, err = cluster.NewKeys(time.Now()); err == nil {
			err = saveKeys(ctx, disk, keys)
		}
	}
	if err == nil && keys.Own.Port == 0 {
		err = errors.New("it has no key")
	}
	if err != nil {
		return nil, cnm.E(fmt.Sprintf("record %q: read this host's keys", keyEncryption), cnm.KindOf(err), err)
	}
	return keys, nil
}

func saveKeys(ctx context.Context, disk cnm.Store, keys *cluster.Keys) error {
	value, err := json.Marshal(keys)
	if err != nil {
		return err
	}
	return disk.Update(ctx, func(tx cnm.Tx) error { return tx.Put(keyEncryption, value) })
}

// Encrypted says how this host reaches others encrypted.
func (w *WireGuard) Encrypted() overlaydriver.Encrypted {
	return overlaydriver.Encrypted{Refused: w.refused, Hosts: netstate.EncryptedHosts(), Links: w.ownLinks()}
}

// derivedLinks are the WireGuard links of a set of keys.
type derivedLinks struct {
	keys   *cluster.Keys
	links  []overlaydriver.EncryptingLink
	public []cluster.PublicKey
}

// ownLinks returns this host's WireGuard links, the sending one first.
func (w *WireGuard) ownLinks() []overlaydriver.EncryptingLink {
	if keys := w.keys.Load(); keys != nil {
		return w.derive(keys).links
	}
	return nil
}

// derive keeps its last result: every call of the overlay driver needs it, and deriving a public key takes longer than the rest of
// such a call.
func (w *WireGuard) derive(keys *cluster.Keys) *derivedLinks {
	derived := w.derived.Load()
	if derived == nil || derived.keys != keys {
		derived = &derivedLinks{keys: keys}
		for _, k := range keys.All() {
			public := k.Key.Public()
			derived.links = append(derived.links, overlaydriver.EncryptingLink{Name: public.Link(), Address: public.Address()})
			derived.public = append(derived.public, public)
		}
		w.derived.Store(derived)
	}
	return derived
}

// Describe adds this host's keys to what it publishes.
func (w *WireGuard) Describe(h *cluster.Host) {
	keys := w.keys.Load()
	if keys == nil || !h.Address.IsValid() {
		return
	}
	for i, k := range keys.All() {
		h.Keys = append(h.Keys, cluster.Peer{Key: w.derive(keys).public[i], Endpoint: netip.AddrPortFrom(h.Address, k.Port)})
	}
	h.Rotation = keys.Rotation
	if waits := w.waits.Load(); waits != nil {
		h.Waits = *waits
	}
}

// Counts returns how many bytes have come from other hosts, by their keys; nil without encrypted networks.
func (w *WireGuard) Counts(ctx context.Context) map[cluster.PublicKey]int64 {
	keys := w.Keys()
	if keys == nil {
		return nil
	}
	received := make(map[cluster.PublicKey]int64)
	for _, k := range keys {
		by, err := w.Received(ctx, k.Link())
		if err != nil {
			w.Log.Debug("read the counters of traffic from other hosts", "error", err)
		}
		for key, bytes := range by {
			received[key] += bytes
		}
	}
	return received
}

// Connect gives the links that encrypt the keys of all hosts, if the network is encrypted. It returns these hosts.
func (w *WireGuard) Connect(ctx context.Context, n *cnm.Network) (map[netip.Addr]bool, error) {
	if !w.Plan(n).Encrypted || w.shared == nil {
		return nil, nil
	}
	w.links.Lock()
	defer w.links.Unlock()
	return w.greet(ctx)
}

// kindPeers is that of the core's scope for the peers of this host's links.
const kindPeers = "the WireGuard peers of other hosts"

// greet is Connect for who holds links.
func (w *WireGuard) greet(ctx context.Context) (map[netip.Addr]bool, error) {
	reached := make(map[netip.Addr]bool)
	hosts, keys := w.Core.View().Cluster(), w.keys.Load()
	if hosts == nil || hosts.Nodes == nil || hosts.Moved || keys == nil {
		return reached, nil
	}
	// A host sends by its new key as soon as a link here answers it, so the firewall must accept that key first.
	if slices.ContainsFunc(hosts.Nodes, func(n cnm.Node) bool { return len(n.Peers) > 1 }) {
		if known, err := w.Overlay.Admit(ctx); !known {
			return reached, err
		}
	}
	for _, n := range hosts.Nodes {
		for _, address := range n.Sources() {
			reached[address] = true
		}
	}
	return reached, w.Core.Keep(ctx, core.Scope{Kind: kindPeers}, func(*cnm.View) (core.Kept, error) {
		return core.OnHost(encryptions(keys, hosts.Nodes)...), nil
	})
}

// encryptions returns what the link of each key is to have. A key that two hosts publish, as clones do, is one peer.
func encryptions(keys *cluster.Keys, nodes []cnm.Node) (out []netstate.Table) {
	var peers []netstate.WireGuardPeer
	seen := make(map[netstate.PublicKey]bool)
	for _, n := range nodes {
		for _, p := range n.Peers {
			if p.Greet = p.Greet || keys.Changing(); !seen[p.Key] {
				seen[p.Key], peers = true, append(peers, p)
			}
		}
	}
	for _, k := range keys.All() {
		out = append(out, netstate.Encryption{Link: k.Link(), Key: k.Key.Secret(), Port: k.Port, Peers: peers})
	}
	return out
}

// Reserve implements cnm.Feature.
func (*WireGuard) Reserve(context.Context, *undo.Stack, *cnm.View, *cnm.Change) error { return nil }

// Parts implements cnm.Feature. The links are the driver's, and their peers in no commit: see Connect.
func (*WireGuard) Parts(*cnm.View, *cnm.Change) ([]netstate.Part, error) { return nil, nil }

// Follow implements cnm.Feature.
func (w *WireGuard) Follow(_ context.Context, v *cnm.View, c *cnm.Change) {
	if c.Cluster != nil {
		w.nudge()
	}
	deleted := func(p cnm.Pair[cnm.Network]) bool { return p.Is == nil && p.Was.TunnelID != 0 }
	if slices.ContainsFunc(c.Networks, deleted) && w.anyEncrypted(v) == nil {
		w.Core.Hold(core.Scope{Kind: kindPeers}, core.Kept{}) // the next link must not get these peers
	}
}

// nudge has the change of keys go on, if it can.
func (w *WireGuard) nudge() {
	select {
	case w.wake <- struct{}{}:
	default: // it looks already
	}
}
