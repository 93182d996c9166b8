// Package builtin is the default IPAM driver. It carves pools for networks out of configured base prefixes, and
// allocates addresses from them. It stores nothing: after a restart the same pools and addresses are requested again,
// in any order, from the records of networks and endpoints.
package builtin

import (
	"context"
	"fmt"
	"net/netip"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
)

// Address space names, unchanged since the first releases.
const (
	// LocalSpace is the address space for the pools of single-host networks (scope cnm.Local).
	LocalSpace = "LocalDefault"
	// GlobalSpace is the address space for the pools of multi-host networks (scope cnm.Global).
	GlobalSpace = "GlobalDefault"
)

// Operation names, which prefix errors.
const (
	opRequestPool    = "request pool"
	opReleasePool    = "release pool"
	opRequestAddress = "request address"
	opReleaseAddress = "release address"
	opStatus         = "pool status"
)

// IPAM allocates pools and addresses in memory, and implements cnm.IPAM. It is safe for concurrent use. Create one with
// New.
//
// A pool's ID is its address space, its prefix and any sub-pool, separated by slashes:
// LocalDefault/172.17.0.0/16/172.17.1.0/24.
type IPAM struct {
	neverUse      []netip.Prefix
	local, global *space

	// mu guards pools and the spaces' lists. It may be held while taking a pool's lock, but not the other way round.
	mu    sync.RWMutex
	pools map[string]*pool // by id
}

// space is an address space: a set of pools that do not overlap.
type space struct {
	bases     []PoolBase
	uncommon  []PoolBase // replaces bases for cnm.PoolRequest.Uncommon
	allocated prefixes
	pools     map[netip.Prefix]*pool // the pool for each prefix in allocated
}

// New returns an IPAM driver. It returns Invalid if a base prefix or pool size is invalid.
func New(config Config) (*IPAM, error) {
	const op = "create IPAM driver"
	for _, b := range config.supplies() {
		if err := b.check(); err != nil {
			return nil, cnm.Wrap(op, err)
		}
	}
	if err := checkULA(config.ULA); err != nil {
		return nil, cnm.Wrap(op, err)
	}
	for _, prefix := range config.NeverUse {
		if !prefix.IsValid() {
			return nil, cnm.E(op, cnm.Invalid, fmt.Errorf("prefix %q: cannot be left out, it is not a prefix", prefix))
		}
	}
	return &IPAM{
		neverUse: prefixesOf(config.NeverUse...),
		local:    newSpace(config, config.LocalPools, DefaultLocalPools()),
		global:   newSpace(config, config.GlobalPools, DefaultGlobalPools()),
		pools:    make(map[string]*pool),
	}, nil
}

func newSpace(c Config, configured, defaults []PoolBase) *space {
	return &space{bases: c.bases(configured, defaults), uncommon: c.bases(configured, uncommonPools()), pools: make(map[netip.Prefix]*pool)}
}

func (m *IPAM) space(name string) (*space, error) {
	switch name {
	case LocalSpace:
		return m.local, nil
	case GlobalSpace:
		return m.global, nil
	}
	return nil, cnm.E("", cnm.Invalid, fmt.Errorf("address space %q: is unknown; there are %q and %q", name, LocalSpace, GlobalSpace))
}

// AddressSpaces implements cnm.IPAM. It returns LocalSpace and GlobalSpace.
func (*IPAM) AddressSpaces(context.Context) (local, global string, err error) {
	return LocalSpace, GlobalSpace, nil
}

// RequestPool implements cnm.IPAM. It allocates the subnet r.Pool, or picks a free one if that is zero. An r.Pool with
// an unspecified address, such as 0.0.0.0/24 or ::/80, requests any pool of that length.
//
// It returns Invalid for a request that can never succeed, Exists if the chosen pool overlaps another in the address
// space, and Exhausted if no automatic pool is left.
func (m *IPAM) RequestPool(_ context.Context, r cnm.PoolRequest) (cnm.Pool, error) {
	s, err := m.space(r.AddressSpace)
	if err == nil {
		err = check(r)
	}
	if err != nil {
		return cnm.Pool{}, cnm.Wrap(opRequestPool, err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	prefix, err := m.choosePool(s, r)
	if err != nil {
		return cnm.Pool{}, cnm.Wrap(opRequestPool, err)
	}
	p := newPool(s, prefix, r)
	s.allocated.add(prefix)
	s.pools[prefix] = p
	m.pools[p.id] = p
	return cnm.Pool{ID: p.id, Prefix: prefix}, nil
}

// ReleasePool implements cnm.IPAM. It frees the pool and all addresses in it.
func (m *IPAM) ReleasePool(_ context.Context, poolID string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	p, ok := m.pools[poolID]
	if !ok {
		return unknown(opReleasePool, poolID)
	}
	p.space.allocated.remove(p.prefix)
	delete(p.space.pools, p.prefix)
	delete(m.pools, poolID)
	return nil
}

func unknown(op, poolID string) error {
	return cnm.E(op, cnm.NotFound, fmt.Errorf("pool %q: does not exist; it was released, or never requested", poolID))
}

func (m *IPAM) pool(op, poolID string) (*pool, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if p, ok := m.pools[poolID]; ok {
		return p, nil
	}
	return nil, unknown(op, poolID)
}

// RequestAddress implements cnm.IPAM. It allocates r.Address or, if that is zero, the lowest free address. With
// r.Serial it takes the next free address after the last one allocated, wrapping around at the end. r.Serial is ignored
// for a gateway.
//
// It returns Invalid for an address that the pool cannot provide, Exists if the address is taken, Exhausted if none is
// free, and NotFound for an unknown pool.
func (m *IPAM) RequestAddress(_ context.Context, r cnm.AddressRequest) (cnm.Address, error) {
	p, err := m.pool(opRequestAddress, r.PoolID)
	if err != nil {
		return cnm.Address{}, err
	}
	prefix, err := p.request(r)
	if err != nil {
		return cnm.Address{}, cnm.Wrap(opRequestAddress, err)
	}
	return cnm.Address{Prefix: prefix}, nil
}

// ReleaseAddress implements cnm.IPAM. It makes the address available again. It returns Invalid for an address outside
// the pool, and NotFound for an unknown pool.
func (m *IPAM) ReleaseAddress(_ context.Context, poolID string, address netip.Addr) error {
	p, err := m.pool(opReleaseAddress, poolID)
	if err != nil {
		return err
	}
	return cnm.Wrap(opReleaseAddress, p.release(address))
}
