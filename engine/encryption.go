package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	overlaydriver "github.com/docker/libnetwork/internal/drivers/overlay"
	"github.com/docker/libnetwork/internal/registry"
)

// keyEncryption is where this host's records have its keys for encrypted networks.
const keyEncryption = "encryption"

// encryption is this host's part in encrypted networks.
type encryption struct {
	cluster.Encrypter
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

// openEncryption finds out whether this host can have encrypted networks, and reads its keys.
func (e opening) openEncryption(ctx context.Context) {
	e.encryption.wake = make(chan struct{}, 1)
	open := registry.Encryption()
	if open == nil {
		e.encryption.refused = cnm.E("", cnm.Unsupported,
			errors.New("this program has not linked encryption: import github.com/docker/libnetwork/encryption, or create the network with encrypted=false"))
		return
	}
	keys, err := loadKeys(ctx, e.store)
	if err != nil {
		e.log.Error("restore: there can be no encrypted networks", "error", err)
		e.encryption.refused = err
		return
	}
	e.encryption.Encrypter = open(e.host.Ports())
	e.encryption.keys.Store(keys)
}

// loadKeys returns the keys that are in the records, which get there the first time.
func loadKeys(ctx context.Context, store cnm.Store) (*cluster.Keys, error) {
	keys := new(cluster.Keys)
	err := store.View(ctx, func(tx cnm.Tx) error {
		value, err := tx.Get(keyEncryption)
		if err != nil {
			return err
		}
		err = json.Unmarshal(value, keys)
		return errors.Join(cnm.CheckVersion(keys.Schema, cnm.SchemaVersion), err)
	})
	if errors.Is(err, cnm.NotFound) {
		if keys, err = cluster.NewKeys(time.Now()); err == nil {
			err = saveKeys(ctx, store, keys)
		}
	}
	if err == nil && keys.Own.Port == 0 {
		err = errors.New("there is none")
	}
	if err != nil {
		return nil, cnm.E(fmt.Sprintf("record %q: read this host's keys", keyEncryption), cnm.KindOf(err), err)
	}
	return keys, nil
}

func saveKeys(ctx context.Context, store cnm.Store, keys *cluster.Keys) error {
	value, err := json.Marshal(keys)
	if err != nil {
		return err
	}
	return store.Update(ctx, func(tx cnm.Tx) error { return tx.Put(keyEncryption, value) })
}

// encrypted says how this host reaches others encrypted.
func (e *Engine) encrypted() overlaydriver.Encrypted {
	return overlaydriver.Encrypted{Refused: e.encryption.refused, Hosts: cluster.EncryptedHosts(), Links: e.encryption.ownLinks()}
}

// derivedLinks are the WireGuard links of a set of keys.
type derivedLinks struct {
	keys  *cluster.Keys
	links []overlaydriver.EncryptingLink
}

// ownLinks returns this host's WireGuard links, the sending one first. Every call of the overlay driver needs them, and deriving a
// public key takes longer than the rest of such a call.
func (c *encryption) ownLinks() []overlaydriver.EncryptingLink {
	keys, derived := c.keys.Load(), c.derived.Load()
	if keys == nil {
		return nil
	}
	if derived == nil || derived.keys != keys {
		derived = &derivedLinks{keys: keys}
		for _, k := range keys.All() {
			derived.links = append(derived.links, overlaydriver.EncryptingLink{Name: k.Link(), Address: k.Key.Public().Address()})
		}
		c.derived.Store(derived)
	}
	return derived.links
}

// self is what this host tells the others of itself.
func (e *Engine) self() cluster.Host {
	now := e.reach.way.Load()
	if now == nil {
		return cluster.Host{} // it shares no store
	}
	return e.selfBy(*now)
}

// selfBy is self for a host that reaches the others in this way.
func (e *Engine) selfBy(now way) cluster.Host {
	out := cluster.Host{Address: now.Address, MTU: now.Own}
	if subnets := e.reach.subnets.Load(); subnets != nil {
		out.Subnets = *subnets
	}
	if keys := e.encryption.keys.Load(); keys != nil && out.Address.IsValid() {
		for _, k := range keys.All() {
			out.Keys = append(out.Keys, cluster.Peer{Key: k.Key.Public(), Endpoint: netip.AddrPortFrom(out.Address, k.Port)})
		}
		out.Rotation = keys.Rotation
		if waits := e.encryption.waits.Load(); waits != nil {
			out.Waits = *waits
		}
	}
	if e.config.Site != nil {
		e.config.Site.Advertise(&out)
	}
	return out
}

// tunnelAddress is where this host takes a network's frames.
func (e *Engine) tunnelAddress(n *cnm.Network) netip.Addr {
	if n.Dynamic {
		return e.clusterAddress()
	}
	if !e.Plan(n).Encrypted {
		return e.underlay().Address
	}
	if links := e.encryption.ownLinks(); links != nil {
		return links[0].Address
	}
	return netip.Addr{}
}

// connect gives the links that encrypt the keys of all hosts, if the network is encrypted. It returns these hosts.
func (e *Engine) connect(ctx context.Context, n *cnm.Network) (map[netip.Addr]bool, error) {
	if !e.Plan(n).Encrypted || e.shared == nil {
		return nil, nil
	}
	e.encryption.links.Lock()
	defer e.encryption.links.Unlock()
	return e.greet(ctx)
}

// repairPeers notes the hosts whose keys a link that encrypts has lost, and gives it these again.
func (e *Engine) repairPeers(ctx context.Context, r *core.Repair) error {
	n, keys := e.anyEncrypted(e.View()), e.encryption.keys.Load()
	if n == nil || keys == nil || e.shared == nil || r.Sandbox != "" || keys.Changing() || e.overlay.Busy() {
		return nil
	}
	peers := e.shared.Peers()
	there, err := e.encryption.Met(ctx, keys.Own.Link())
	if err != nil {
		return nil //nolint:nilerr // a link that is missing is noted with its network
	}
	lost := false
	for _, address := range slices.SortedFunc(maps.Keys(peers), netip.Addr.Compare) {
		if _, has := there[peers[address].Key]; !has && !peers[address].Greet {
			lost = r.Note(core.OfNetwork(n).Subject, fmt.Sprintf("add WireGuard peer %q to %s", e.shared.NameOf(peers[address].Node), keys.Own.Link()))
		}
	}
	if lost {
		_, err = e.connect(ctx, n)
	}
	return err
}

// greet is connect for who holds encryption.links.
func (e *Engine) greet(ctx context.Context) (map[netip.Addr]bool, error) {
	reached := make(map[netip.Addr]bool)
	peers, keys := e.shared.Peers(), e.encryption.keys.Load()
	if peers == nil || keys == nil {
		return reached, nil
	}
	// A host sends by its new key as soon as a link here answers it, so the packet filter must admit that key first.
	if slices.ContainsFunc(slices.Collect(maps.Values(peers)), func(p cluster.Peer) bool { return p.Greet }) {
		if known, err := e.overlay.Admit(ctx); !known {
			return reached, err
		}
	}
	var all []cluster.Peer
	for _, address := range slices.SortedFunc(maps.Keys(peers), netip.Addr.Compare) {
		p := peers[address]
		p.Greet = p.Greet || keys.Changing()
		all, reached[address] = append(all, p), true
	}
	for _, k := range keys.All() {
		if err := e.encryption.Set(ctx, cluster.Encryption{Link: k.Link(), Key: k.Key, Port: k.Port, Peers: all}); err != nil {
			return reached, err
		}
	}
	return reached, nil
}

// look has the change of keys go on, if it can.
func (c *encryption) look() {
	select {
	case c.wake <- struct{}{}:
	default: // it looks already
	}
}

// Plan returns what a network is to its driver, such as whether it is encrypted.
func (e *Engine) Plan(n *Network) cnm.Plan {
	plan, err := e.providers.driver(n.Driver).Plan(n)
	if err != nil {
		return cnm.Plan{} // what the driver cannot read is on no host
	}
	return plan
}
