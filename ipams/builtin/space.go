package builtin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/docker/libnetwork/datastore"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/ipams/builtin"
)

// ledgerVersion is the version of the format in which an address space's allocations are stored. Any other version is
// rejected.
const ledgerVersion = 1

// ledger lists what is allocated in one address space.
type ledger struct {
	Version int                  `json:"version"`
	Pools   map[string]allocated `json:"pools"`
}

type allocated struct {
	Subnet    netip.Prefix        `json:"subnet"`
	Range     netip.Prefix        `json:"range,omitzero"`
	Addresses map[netip.Addr]bool `json:"addresses"`
}

func (a allocated) sorted() []netip.Addr {
	return slices.SortedFunc(maps.Keys(a.Addresses), netip.Addr.Compare)
}

// space is one IPAM address space. If it has a store, each change is saved by a compare-and-swap of the record that
// lists its allocations.
type space struct {
	name   string
	config builtin.Config
	store  datastore.DataStore // may be nil

	mu sync.Mutex
	// manager is the in-memory allocator. It is nil if it must be rebuilt from the store.
	manager  *builtin.IPAM
	ledger   ledger
	revision uint64
}

// refresh rebuilds the in-memory allocator if the allocations in the store have changed.
func (s *space) refresh() error {
	stored := &record{space: s}
	if s.store != nil {
		if err := s.store.GetObject(datastore.Key(stored.Key()...), stored); err != nil && !errors.Is(err, datastore.ErrKeyNotFound) {
			return err
		}
	}
	if s.manager != nil && stored.revision == s.revision {
		return nil
	}
	manager, err := builtin.New(s.config)
	if err != nil {
		return err
	}
	fresh := ledger{Version: ledgerVersion, Pools: map[string]allocated{}}
	if stored.Exists() {
		if fresh, err = s.replay(manager, stored.value); err != nil {
			// Do not wrap the error with %w. Callers would then see its kind, such as "already exists", and mistake
			// this failure to load for the result of their own allocation request.
			return fmt.Errorf("load address space %s: %s", s.name, err.Error())
		}
	}
	s.manager, s.ledger, s.revision = manager, fresh, stored.revision
	return nil
}

func (s *space) replay(manager *builtin.IPAM, value []byte) (l ledger, err error) {
	if err := json.Unmarshal(value, &l); err != nil {
		return l, err
	}
	if l.Version != ledgerVersion {
		return l, fmt.Errorf("format version %d, but this release reads %d", l.Version, ledgerVersion)
	}
	if l.Pools == nil {
		return l, errors.New("the list of pools is missing")
	}
	for id, pool := range l.Pools {
		got, err := manager.RequestPool(context.Background(), cnm.PoolRequest{AddressSpace: s.name, Pool: pool.Subnet, SubPool: pool.Range, IPv6: pool.Subnet.Addr().Is6()})
		if err != nil || got.ID != id || pool.Addresses == nil {
			return l, errors.Join(fmt.Errorf("pool %q is damaged", id), err)
		}
		for _, address := range pool.sorted() {
			if _, err := manager.RequestAddress(context.Background(), cnm.AddressRequest{PoolID: id, Address: address}); err != nil {
				return l, err
			}
		}
	}
	return l, nil
}

// update runs the change function on the in-memory allocator and saves the allocations. It retries if another writer
// has changed the store first.
func (s *space) update(change func() error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		if err := s.refresh(); err != nil {
			return err
		}
		if err := change(); err != nil || s.store == nil {
			return err
		}
		value, err := json.Marshal(s.ledger)
		next := &record{space: s, value: value, revision: s.revision}
		if err == nil {
			err = s.store.PutObjectAtomic(next)
		}
		if err == nil {
			s.revision = next.revision
			return nil
		}
		s.manager = nil
		if !errors.Is(err, datastore.ErrKeyModified) {
			return fmt.Errorf("save address space %s: %s", s.name, err.Error()) // no %w: callers would mistake the store error's kind for their request's result
		}
	}
}

func (s *space) dump() (text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.refresh(); err != nil {
		return fmt.Sprintf("%s: %v\n", s.name, err)
	}
	for _, id := range slices.Sorted(maps.Keys(s.ledger.Pools)) {
		text += fmt.Sprintf("%s: %v\n", id, s.ledger.Pools[id].sorted())
	}
	return text
}

// record is the stored form of an address space's allocations. It implements datastore.KVObject.
type record struct {
	space    *space
	value    []byte
	revision uint64
}

func (r *record) KeyPrefix() []string         { return []string{"ipam", "default", "config"} }
func (r *record) Key() []string               { return append(r.KeyPrefix(), r.space.name) }
func (r *record) Value() []byte               { return r.value }
func (r *record) SetValue(value []byte) error { r.value = value; return nil }
func (r *record) Index() uint64               { return r.revision }
func (r *record) SetIndex(revision uint64)    { r.revision = revision }
func (r *record) Exists() bool                { return r.revision != 0 }
func (r *record) DataScope() string           { return r.space.store.Scope() }
func (r *record) Skip() bool                  { return false }
