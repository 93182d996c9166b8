// Package shared is the IPAM driver for global networks. It keeps pools and addresses in the store that all hosts of a
// cluster share.
//
// Each host mirrors the store's contents in a local IPAM driver, the replica. The replica proposes pools and addresses,
// and the store decides whether this host gets them. Each address has its own key, so claiming it takes one
// transaction, which fails only if that address was claimed meanwhile. Hosts that claim different addresses never
// conflict. If a claim fails because the replica is stale, the host tries another address. If that happens often, it
// picks addresses at random.
//
// Each entry names the host that claimed it. A restarted host therefore gets its addresses back by requesting them
// again, as the IPAM contract requires. Sweep releases the addresses that it does not request again. ReleaseNode
// releases the addresses of a host that is gone.
package shared

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
)

// Operation names, which prefix errors.
const (
	opRequestPool    = "request pool"
	opReleasePool    = "release pool"
	opRequestAddress = "request address"
	opReleaseAddress = "release address"
)

// Key prefixes in the store.
const (
	// Keys is the prefix of all this package's keys.
	Keys        = "ipam/"
	poolKeys    = Keys + "pools/"     // followed by the pool's ID
	addressKeys = Keys + "addresses/" // followed by poolRecord.Instance, a slash and the address
)

// maxNode is the maximum length of a node name, in bytes.
const maxNode = 256

// Options configures the IPAM driver on one host.
type Options struct {
	// Node is this host's name in the store, and is required. It must stay the same across restarts, and only one IPAM
	// may use it at a time.
	Node string
	// NoReplay is set if the caller keeps its own record of the addresses that this host has claimed. By default,
	// RequestAddress grants an address again if this host claimed it before a restart. With NoReplay, such an address
	// counts as taken.
	NoReplay bool
	// Log receives errors from cleaning up entries. If it is nil, nothing is logged.
	Log *slog.Logger
}

// IPAM allocates pools and addresses in a store that all hosts of a cluster share, and implements cnm.IPAM. It is safe
// for concurrent use. Create one with New. Pool IDs have the format of the IPAM driver passed to New.
type IPAM struct {
	store   cnm.Store
	replica func() (cnm.IPAM, error)
	node    string
	replays bool
	log     *slog.Logger
	// local and global are the names of the default address spaces. All pools are allocated in the global space. The
	// name of the local space is kept only for AddressSpaces to return.
	local, global string

	mu    sync.Mutex // guards pools
	pools map[string]*pool
}

// New returns an IPAM driver that uses the given store, and never closes that store. The replica callback must return a
// new, empty IPAM driver, usually from package builtin, with the same configuration on all hosts. New returns Invalid
// if options.Node is missing.
func New(store cnm.Store, replica func() (cnm.IPAM, error), options Options) (*IPAM, error) {
	const op = "create shared IPAM driver"
	if options.Node == "" || len(options.Node) > maxNode {
		return nil, cnm.E(op, cnm.Invalid, fmt.Errorf("node %q: needs a name of 1 to %d bytes", options.Node, maxNode))
	}
	first, err := replica()
	if err != nil {
		return nil, cnm.Wrap(op, err)
	}
	local, global, err := first.AddressSpaces(context.Background())
	if err != nil {
		return nil, cnm.Wrap(op, err)
	}
	if options.Log == nil {
		options.Log = slog.New(slog.DiscardHandler)
	}
	return &IPAM{
		store: store, replica: replica, node: options.Node, replays: !options.NoReplay, log: options.Log, local: local, global: global,
		pools: make(map[string]*pool),
	}, nil
}

// AddressSpaces implements cnm.IPAM. It returns the default address spaces of the driver passed to New. Pools can be
// requested only from the global space.
func (m *IPAM) AddressSpaces(context.Context) (local, global string, err error) {
	return m.local, m.global, nil
}

// schemaVersion is the format version of the stored pool and address records. Records with a higher version are
// rejected.
const schemaVersion = 1

// poolRecord is the JSON value that the cluster store holds for an allocated address pool.
type poolRecord struct {
	Schema int `json:"schema"`
	// Instance distinguishes this pool from an earlier one with the same ID. Addresses belong to an instance, so
	// releasing the pool releases all of them at once.
	Instance string       `json:"instance"`
	ID       string       `json:"id"`
	Prefix   netip.Prefix `json:"prefix"`
	SubPool  netip.Prefix `json:"subPool,omitzero"`
	Holder   string       `json:"holder,omitempty"`
	// Node is the host that requested the pool first. It is empty in records written by older versions.
	Node string `json:"node,omitempty"`
}

// addressRecord is the value that the store holds for a claimed address. The address itself is part of the store key.
type addressRecord struct {
	Schema int    `json:"schema"`
	Node   string `json:"node"`
	// Gateway is set for a network's gateway, which all hosts share.
	Gateway bool   `json:"gateway,omitempty"`
	MAC     string `json:"mac,omitempty"`
	Idle
}

func decode(key string, value []byte, record any, schema *int) error {
	if err := json.Unmarshal(value, record); err != nil {
		return cnm.E("", cnm.Internal, fmt.Errorf("key %q: is damaged: %w", key, err))
	}
	if *schema < 1 || *schema > schemaVersion {
		return cnm.E("", cnm.Unsupported, fmt.Errorf("key %q: has schema %d, and this version knows %d; update it", key, *schema, schemaVersion))
	}
	return nil
}

func decodePool(key string, value []byte) (poolRecord, error) {
	var r poolRecord
	err := decode(key, value, &r, &r.Schema)
	return r, err
}

func decodeAddress(key string, value []byte) (addressRecord, error) {
	var r addressRecord
	err := decode(key, value, &r, &r.Schema)
	return r, err
}

func put(tx cnm.Tx, key string, record any) error {
	value, err := json.Marshal(record)
	if err != nil {
		return cnm.E("", cnm.Internal, err)
	}
	return tx.Put(key, value)
}

// RequestPool implements cnm.IPAM. It allocates a pool and records the pool in the cluster store. If the same network
// (r.Holder) already has the requested pool, the request succeeds, because each host requests its networks' pools again
// at startup. Otherwise the IPAM driver that was passed to New allocates the pool, and its errors are returned.
func (m *IPAM) RequestPool(ctx context.Context, r cnm.PoolRequest) (cnm.Pool, error) {
	if r.AddressSpace != m.global {
		return cnm.Pool{}, cnm.E(opRequestPool, cnm.Invalid, fmt.Errorf("address space %q: is not shared by hosts; use %q", r.AddressSpace, m.global))
	}
	var allocated cnm.Pool
	err := m.store.Update(ctx, func(tx cnm.Tx) error {
		records, err := listPools(tx)
		if err != nil {
			return err
		}
		for _, held := range records {
			// When creating a network, do not reuse a pool that another host requested under the same network name.
			// Both hosts may be creating that network at once, and the one that fails would release the shared pool.
			if r.Creating && held.Node != m.node {
				continue
			}
			if r.Holder != "" && held.Holder == r.Holder && held.Prefix == r.Pool && held.SubPool == r.SubPool {
				allocated = cnm.Pool{ID: held.ID, Prefix: held.Prefix}
				return nil
			}
		}
		replica, err := m.replicaWith(ctx, records)
		if err != nil {
			return err
		}
		if allocated, err = replica.RequestPool(ctx, r); err != nil {
			return err
		}
		instance, err := newInstance()
		if err != nil {
			return err
		}
		return put(tx, poolKeys+allocated.ID, poolRecord{
			Schema: schemaVersion, Instance: instance, ID: allocated.ID, Prefix: allocated.Prefix, SubPool: r.SubPool, Holder: r.Holder, Node: m.node,
		})
	})
	if err != nil {
		return cnm.Pool{}, cnm.Wrap(opRequestPool, err)
	}
	return allocated, nil
}

func newInstance() (string, error) {
	id := make([]byte, 8)
	if _, err := rand.Read(id); err != nil {
		return "", cnm.E("", cnm.Internal, err)
	}
	return hex.EncodeToString(id), nil
}

func listPools(tx cnm.Tx) ([]poolRecord, error) {
	entries, err := tx.List(poolKeys)
	if err != nil {
		return nil, err
	}
	out := make([]poolRecord, len(entries))
	for i, e := range entries {
		if out[i], err = decodePool(e.Key, e.Value); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// replicaWith returns a new in-memory IPAM driver in which the given pools are already allocated.
func (m *IPAM) replicaWith(ctx context.Context, records []poolRecord) (cnm.IPAM, error) {
	replica, err := m.replica()
	if err != nil {
		return nil, err
	}
	for _, r := range records {
		_, err := replica.RequestPool(ctx, cnm.PoolRequest{AddressSpace: m.global, Pool: r.Prefix, SubPool: r.SubPool, Holder: r.Holder})
		if err != nil {
			return nil, cnm.E("", cnm.Internal, fmt.Errorf("the store holds an invalid pool %q: %w", r.ID, err))
		}
	}
	return replica, nil
}

// ReleasePool implements cnm.IPAM. It deletes the pool from the cluster store, which also frees its addresses.
func (m *IPAM) ReleasePool(ctx context.Context, poolID string) error {
	var record poolRecord
	err := m.store.Update(ctx, func(tx cnm.Tx) (err error) {
		if record, err = getPool(tx, poolID); err != nil {
			return err
		}
		return tx.Delete(poolKeys + poolID)
	})
	if err != nil {
		return cnm.Wrap(opReleasePool, err)
	}
	m.forget(poolID, record.Instance)
	// Deleting the pool's record has already freed its addresses. Delete their store entries only to save space.
	if err := m.deleteAddresses(ctx, addressKeys+record.Instance+"/", nil); err != nil {
		m.log.Info("entries of a released pool stay in the store until the next sweep", "pool", poolID, "error", err)
	}
	return nil
}

// DropPool deletes a pool within the caller's transaction, which frees its addresses. SweepPools deletes their entries later.
func DropPool(tx cnm.Tx, poolID string) error { return tx.Delete(poolKeys + poolID) }

func getPool(tx cnm.Tx, poolID string) (poolRecord, error) {
	value, err := tx.Get(poolKeys + poolID)
	if errors.Is(err, cnm.NotFound) {
		return poolRecord{}, cnm.E("", cnm.NotFound, fmt.Errorf("pool %q: does not exist; it was released, or never requested", poolID))
	}
	if err != nil {
		return poolRecord{}, err
	}
	return decodePool(poolKeys+poolID, value)
}

// deleteBatch is how many entries one transaction deletes. It is within the transaction size limit of every store.
const deleteBatch = 50

// deleteAddresses deletes, in batches, the address entries under a key prefix for which match returns true. A nil match
// deletes all of them.
func (m *IPAM) deleteAddresses(ctx context.Context, prefix string, match func(key string, record addressRecord) bool) error {
	var found []cnm.KeyValue
	err := m.store.View(ctx, func(tx cnm.Tx) (err error) {
		found, err = tx.List(prefix)
		return err
	})
	for err == nil && len(found) > 0 {
		part := found[:min(deleteBatch, len(found))]
		found = found[len(part):]
		err = m.store.Update(ctx, func(tx cnm.Tx) error {
			for _, e := range part {
				if err := deleteIf(tx, e.Key, match); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return err
}

func deleteIf(tx cnm.Tx, key string, match func(string, addressRecord) bool) error {
	if match != nil {
		value, err := tx.Get(key)
		if errors.Is(err, cnm.NotFound) {
			return nil
		}
		if err != nil {
			return err
		}
		if record, _ := decodeAddress(key, value); !match(key, record) { // ignore the error: Node is decoded even from a newer schema
			return nil
		}
	}
	return tx.Delete(key)
}

// ReleaseNode releases all addresses that a node claimed, except gateways, which belong to networks. It is for a host
// that has left permanently.
func (m *IPAM) ReleaseNode(ctx context.Context, node string) error {
	err := m.deleteAddresses(ctx, addressKeys, func(_ string, r addressRecord) bool { return r.Node == node && !r.Gateway })
	return cnm.Wrap(fmt.Sprintf("release addresses of node %q", node), err)
}

// Sweep releases the addresses that this node claimed before its last restart and has not requested since. Such an
// address is left over if the daemon crashed after claiming it but before storing its endpoint. Sweep also deletes the
// entries of released pools. Call it once all endpoints are restored.
func (m *IPAM) Sweep(ctx context.Context) error {
	const op = "release unused claims"
	var records []poolRecord
	var addresses []cnm.KeyValue
	err := m.store.View(ctx, func(tx cnm.Tx) (err error) {
		if records, err = listPools(tx); err == nil {
			addresses, err = tx.List(addressKeys)
		}
		return err
	})
	instances := make(map[string]*pool, len(records))
	for _, r := range records {
		if err == nil {
			instances[r.Instance], err = m.pool(ctx, r.ID)
		}
	}
	left := make(map[string]bool) // store keys to delete; the value is true if the address's pool was released
	for _, e := range addresses {
		instance, text, _ := strings.Cut(strings.TrimPrefix(e.Key, addressKeys), "/")
		p, exists := instances[instance]
		address, parseErr := netip.ParseAddr(text)
		if !exists || (p != nil && parseErr == nil && p.abandon(address)) {
			left[e.Key] = !exists
		}
	}
	if err == nil && len(left) > 0 {
		err = m.deleteAddresses(ctx, addressKeys, func(key string, r addressRecord) bool {
			orphan, ok := left[key]
			return ok && (orphan || r.Node == m.node)
		})
	}
	return cnm.Wrap(op, err)
}
