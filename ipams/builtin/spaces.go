package builtin

import (
	"context"
	"net/netip"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/ipams/internal/adapter"
)

// driver is the IPAM driver that Init registers.
type driver struct {
	adapter.IPAM
	spaces spaces
}

// DumpDatabase lists the pools and their allocated addresses. Package ipam calls it to implement
// Allocator.DumpDatabase.
func (d driver) DumpDatabase() string { return d.spaces.local.dump() + d.spaces.global.dump() }

// spaces implements cnm.IPAM over the two address spaces.
type spaces struct{ local, global *space }

// of returns the address space that id refers to; id is a space's name or a pool ID. For an unknown name it returns the
// local space, whose methods then reject the name.
func (m spaces) of(id string) *space {
	if name, _, _ := strings.Cut(id, "/"); name == m.global.name {
		return m.global
	}
	return m.local
}

func (m spaces) AddressSpaces(context.Context) (local, global string, err error) {
	return m.local.name, m.global.name, nil
}

func (m spaces) RequestPool(ctx context.Context, r cnm.PoolRequest) (pool cnm.Pool, err error) {
	s := m.of(r.AddressSpace)
	err = s.update(func() (err error) {
		if pool, err = s.manager.RequestPool(ctx, r); err == nil {
			s.ledger.Pools[pool.ID] = allocated{Subnet: pool.Prefix, Range: r.SubPool, Addresses: map[netip.Addr]bool{}}
		}
		return err
	})
	return pool, err
}

func (m spaces) ReleasePool(ctx context.Context, id string) error {
	s := m.of(id)
	return s.update(func() error {
		delete(s.ledger.Pools, id)
		return s.manager.ReleasePool(ctx, id)
	})
}

func (m spaces) RequestAddress(ctx context.Context, r cnm.AddressRequest) (address cnm.Address, err error) {
	s := m.of(r.PoolID)
	err = s.update(func() (err error) {
		if address, err = s.manager.RequestAddress(ctx, r); err == nil {
			s.ledger.Pools[r.PoolID].Addresses[address.Prefix.Addr()] = true
		}
		return err
	})
	return address, err
}

func (m spaces) ReleaseAddress(ctx context.Context, id string, address netip.Addr) error {
	s := m.of(id)
	return s.update(func() error {
		delete(s.ledger.Pools[id].Addresses, address)
		return s.manager.ReleaseAddress(ctx, id, address)
	})
}
