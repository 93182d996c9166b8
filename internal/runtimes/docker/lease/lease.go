// Package lease is a persistent IPAM driver. It stores each allocation before it answers, and reloads all allocations
// after a restart. It is meant for callers that do not repeat their allocations when the driver restarts, such as
// Docker calling an IPAM plugin.
//
// Package ipams/builtin chooses the pools and addresses.
package lease

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/ipams/builtin"
)

// ReplayTime is how long after an allocation a repeated request gets the same answer, in case this process exited
// before it could reply. Docker retries for 30 seconds.
const ReplayTime = time.Minute

// OptionSerial is an option of a pool request. If it is "true", the pool allocates addresses in sequence, so that recently
// used ones are avoided.
const OptionSerial = "com.docker.network.ipam.serial"

// Options configures Open.
type Options struct {
	// Pools lists the address ranges from which pools are allocated automatically.
	Pools builtin.Config
	// Avoid, if not nil, returns further prefixes that automatic pools must not overlap.
	Avoid func(context.Context) ([]netip.Prefix, error)
	// Now is the clock; nil means time.Now.
	Now func() time.Time
}

// Book is an IPAM driver that saves each allocation in a store. It implements cnm.IPAM, and is safe for concurrent use.
// Create one with Open.
type Book struct {
	options Options
	store   cnm.Store
	manager *builtin.IPAM
	// lock is held for each operation, so that the store and the in-memory allocator change together. It costs no
	// concurrency, since the store would serialise the commits anyway.
	lock chan struct{}

	// The fields below are guarded by lock.
	pools map[string]*Pool // by id
	// networks maps Docker's network IDs to the daemon's networks that they stand for.
	networks map[string]Network
	// These two maps hold the allocations whose reply may not have reached the caller. Each maps an allocation's store
	// key to its allocation time. Book.open has the allocations of this process, until PoolAnswered or AddressAnswered
	// confirms them. Book.replayable has the allocations from before a restart.
	open, replayable map[string]time.Time
}

// Pool is a subnet that this IPAM driver has allocated.
type Pool struct {
	ID     string
	Prefix netip.Prefix
	// SubPool is the part of the pool from which addresses are allocated automatically. Zero means the whole pool.
	SubPool netip.Prefix
	// Serial is set if addresses are allocated in sequence, so that recently used ones are avoided.
	Serial  bool
	Granted time.Time // when the pool was allocated
	// Addresses lists the addresses allocated from the pool.
	Addresses map[netip.Addr]Address
}

// Address holds the details of an IP address that was allocated from a Pool.
type Address struct {
	// Gateway is set if the address was requested for the gateway.
	Gateway bool
	Granted time.Time // when the address was allocated
}

// Open loads a Book from the store. The caller closes the store after the Book's last use.
func Open(ctx context.Context, store cnm.Store, o Options) (*Book, error) {
	const op = "open address book"
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Avoid == nil {
		o.Avoid = func(context.Context) ([]netip.Prefix, error) { return nil, nil }
	}
	manager, err := builtin.New(o.Pools)
	if err != nil {
		return nil, cnm.Wrap(op, err)
	}
	b := &Book{
		options: o, store: store, manager: manager, lock: make(chan struct{}, 1),
		open: make(map[string]time.Time),
	}
	if b.pools, b.replayable, err = load(ctx, store); err != nil {
		return nil, cnm.Wrap(op, err)
	}
	if b.networks, err = loadNetworks(ctx, store); err != nil {
		return nil, cnm.Wrap(op, err)
	}
	for _, p := range b.pools {
		if err := b.take(ctx, p); err != nil {
			return nil, cnm.Wrap(op, err)
		}
	}
	return b, nil
}

// take re-allocates a stored pool and its addresses in b.manager, the in-memory allocator.
func (b *Book) take(ctx context.Context, p *Pool) error {
	space, err := spaceOf(p.ID)
	if err != nil {
		return err
	}
	again, err := b.manager.RequestPool(ctx, cnm.PoolRequest{AddressSpace: space, Pool: p.Prefix, SubPool: p.SubPool})
	if err != nil {
		return err
	}
	if again.ID != p.ID {
		return cnm.E("", cnm.Internal, fmt.Errorf("pool %q: is now called %q", p.ID, again.ID))
	}
	for address := range p.Addresses {
		if _, err := b.manager.RequestAddress(ctx, cnm.AddressRequest{PoolID: p.ID, Address: address}); err != nil {
			return err
		}
	}
	return nil
}

// acquire takes b.lock, or fails when ctx is done.
func (b *Book) acquire(ctx context.Context) (release func(), err error) {
	select {
	case b.lock <- struct{}{}:
		return func() { <-b.lock }, nil
	case <-ctx.Done():
		return nil, cnm.E("wait for other requests for addresses", cnm.Timeout, ctx.Err())
	}
}

// AddressSpaces implements cnm.IPAM. It returns the built-in driver's local and global address spaces.
func (b *Book) AddressSpaces(ctx context.Context) (local, global string, err error) {
	return b.manager.AddressSpaces(ctx)
}

// RequestPool implements cnm.IPAM. It allocates a pool and saves it in the store, so that it stays allocated across
// restarts until it is released.
func (b *Book) RequestPool(ctx context.Context, r cnm.PoolRequest) (cnm.Pool, error) {
	release, err := b.acquire(ctx)
	if err != nil {
		return cnm.Pool{}, err
	}
	defer release()
	chosen := r.Pool.IsValid() && !r.Pool.Addr().IsUnspecified()
	if !chosen {
		avoid, err := b.options.Avoid(ctx)
		if err != nil {
			return cnm.Pool{}, cnm.Wrap("request pool", err)
		}
		r.Avoid = append(avoid, r.Avoid...)
	} else if p := b.replayedPool(r); p != nil {
		return cnm.Pool{ID: p.ID, Prefix: p.Prefix}, nil
	}
	pool, err := b.manager.RequestPool(ctx, r)
	if err != nil {
		return cnm.Pool{}, err
	}
	p := &Pool{
		ID: pool.ID, Prefix: pool.Prefix, SubPool: r.SubPool, Serial: r.Options[OptionSerial] == "true", Granted: b.now(),
		Addresses: make(map[netip.Addr]Address),
	}
	err = b.commit(ctx, chosen, keyPool(p.ID), p.Granted, func(t cnm.Tx) error { return putPool(t, p) })
	if err != nil {
		return cnm.Pool{}, errors.Join(err, b.manager.ReleasePool(context.WithoutCancel(ctx), p.ID))
	}
	b.pools[p.ID] = p
	return pool, nil
}

// replayedPool returns the pool that was allocated for an identical request before a restart, if the reply to that
// request may have been lost. Otherwise it returns nil.
func (b *Book) replayedPool(r cnm.PoolRequest) *Pool {
	for _, p := range b.pools {
		space, err := spaceOf(p.ID)
		same := err == nil && space == r.AddressSpace && p.Prefix == r.Pool && p.SubPool == r.SubPool
		if same && len(p.Addresses) == 0 && b.replays(keyPool(p.ID)) {
			return p
		}
	}
	return nil
}

// replays reports whether a request should get the same reply as before a restart. That is the case if the allocation
// is younger than ReplayTime and its reply may never have reached the caller. The allocation then moves to b.open, the
// map of allocations that await confirmation. The key parameter is the allocation's store key.
func (b *Book) replays(key string) bool {
	allocated, ok := b.replayable[key]
	delete(b.replayable, key)
	if ok = ok && b.now().Sub(allocated) < ReplayTime; ok {
		b.open[key] = allocated
	}
	return ok
}

// ReleasePool implements cnm.IPAM. It frees the pool and its addresses, and deletes them from the store.
func (b *Book) ReleasePool(ctx context.Context, poolID string) error {
	release, err := b.acquire(ctx)
	if err != nil {
		return err
	}
	defer release()
	p, ok := b.pools[poolID]
	if !ok {
		return b.manager.ReleasePool(ctx, poolID) // the pool is unknown, so let the allocator return its usual error
	}
	b.forget(keyPool(poolID))
	for address := range p.Addresses {
		b.forget(keyAddress(poolID, address))
	}
	err = b.store.Update(ctx, func(t cnm.Tx) error {
		for address := range p.Addresses {
			if err := t.Delete(keyAddress(poolID, address)); err != nil {
				return err
			}
		}
		return errors.Join(t.Delete(keyPool(poolID)), putOpen(t, b.unconfirmed()))
	})
	if err != nil {
		return cnm.Wrap("release pool", err)
	}
	delete(b.pools, poolID)
	return b.manager.ReleasePool(context.WithoutCancel(ctx), poolID)
}

// RequestAddress implements cnm.IPAM. It allocates an address and saves the allocation in the store. After a restart, a
// caller may retry an unanswered request for a specific address. The retry succeeds if it comes within ReplayTime of
// the allocation.
func (b *Book) RequestAddress(ctx context.Context, r cnm.AddressRequest) (cnm.Address, error) {
	release, err := b.acquire(ctx)
	if err != nil {
		return cnm.Address{}, err
	}
	defer release()
	p, chosen := b.pools[r.PoolID], r.Address.IsValid()
	if p != nil && chosen {
		given, taken := p.Addresses[r.Address]
		if taken && given.Gateway == r.Gateway && b.replays(keyAddress(p.ID, r.Address)) {
			return cnm.Address{Prefix: netip.PrefixFrom(r.Address, p.Prefix.Bits())}, nil
		}
	}
	r.Serial = r.Serial || (p != nil && p.Serial)
	got, err := b.manager.RequestAddress(ctx, r)
	if err != nil {
		return cnm.Address{}, err
	}
	address, entry := got.Prefix.Addr(), Address{Gateway: r.Gateway, Granted: b.now()}
	key := keyAddress(p.ID, address)
	err = b.commit(ctx, chosen, key, entry.Granted, func(t cnm.Tx) error { return putAddress(t, key, entry) })
	if err != nil {
		return cnm.Address{}, errors.Join(err, b.manager.ReleaseAddress(context.WithoutCancel(ctx), p.ID, address))
	}
	p.Addresses[address] = entry
	return got, nil
}

// ReleaseAddress implements cnm.IPAM. It frees the address and deletes it from the store.
func (b *Book) ReleaseAddress(ctx context.Context, poolID string, address netip.Addr) error {
	release, err := b.acquire(ctx)
	if err != nil {
		return err
	}
	defer release()
	address = address.Unmap()
	p := b.pools[poolID]
	if p == nil {
		return b.manager.ReleaseAddress(ctx, poolID, address) // the pool is unknown, so let the allocator return its usual error
	}
	if _, allocated := p.Addresses[address]; allocated {
		key := keyAddress(poolID, address)
		b.forget(key)
		err := b.store.Update(ctx, func(t cnm.Tx) error { return errors.Join(t.Delete(key), putOpen(t, b.unconfirmed())) })
		if err != nil {
			return cnm.Wrap("release address", err)
		}
		delete(p.Addresses, address)
	}
	return b.manager.ReleaseAddress(context.WithoutCancel(ctx), poolID, address)
}

func (b *Book) now() time.Time { return b.options.Now().UTC().Truncate(time.Millisecond) }

// unconfirmed returns the allocations, younger than ReplayTime, whose reply may not have reached the caller. They are
// saved so that the reply can be repeated after a restart.
func (b *Book) unconfirmed() map[string]time.Time {
	out := maps.Clone(b.open)
	maps.Copy(out, b.replayable)
	now := b.now()
	maps.DeleteFunc(out, func(_ string, allocated time.Time) bool { return now.Sub(allocated) >= ReplayTime })
	return out
}

// forget removes an allocation from the unconfirmed ones, so that a repeated request no longer gets the same reply.
func (b *Book) forget(key string) {
	delete(b.open, key)
	delete(b.replayable, key)
}

// commit stores an allocation. The chosen parameter is true if the caller asked for this specific pool or address. In
// that case commit also marks the reply as unconfirmed, so that the reply can be repeated after a restart. Automatic
// allocations are not marked, because a repeated request for one looks like a new request.
func (b *Book) commit(ctx context.Context, chosen bool, key string, allocated time.Time, put func(cnm.Tx) error) error {
	if chosen {
		b.open[key] = allocated
	}
	err := b.store.Update(ctx, func(t cnm.Tx) error { return errors.Join(put(t), putOpen(t, b.unconfirmed())) })
	if err != nil {
		delete(b.open, key)
	}
	return err
}

// PoolAnswered records that the caller has received the reply to its request for a pool. An identical request is then
// no longer treated as a retry. PoolAnswered does nothing if the driver, rather than the caller, chose the pool.
func (b *Book) PoolAnswered(ctx context.Context, poolID string) error {
	return b.answered(ctx, keyPool(poolID))
}

// AddressAnswered records that the caller has received the reply to its request for an address. An identical request is
// then no longer treated as a retry. AddressAnswered does nothing if the driver, rather than the caller, chose the
// address.
func (b *Book) AddressAnswered(ctx context.Context, poolID string, address netip.Addr) error {
	return b.answered(ctx, keyAddress(poolID, address))
}

func (b *Book) answered(ctx context.Context, key string) error {
	release, err := b.acquire(ctx)
	if err != nil {
		return err
	}
	defer release()
	if _, ok := b.open[key]; !ok {
		return nil
	}
	delete(b.open, key)
	return cnm.Wrap("record a response", b.store.Update(ctx, func(t cnm.Tx) error { return putOpen(t, b.unconfirmed()) }))
}
