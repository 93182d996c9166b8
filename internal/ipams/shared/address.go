package shared

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
)

// pool is this host's cached view of an address pool in the cluster store.
type pool struct {
	id       string
	instance string
	// automatic is the range from which addresses are allocated automatically: the sub-pool if there is one, and
	// otherwise the whole pool.
	automatic netip.Prefix

	mu sync.Mutex // guards the fields below; never held during I/O
	// replica is an in-memory IPAM driver that holds a copy of this pool, including the addresses that were taken when
	// the store was last read. It chooses which address this host tries to claim next.
	replica cnm.IPAM
	// earlier holds the addresses that this node claimed before its last restart and has not requested again.
	earlier map[netip.Addr]bool
	// touched holds the addresses that this node had when the pool was loaded, or may have claimed or freed since. It stops
	// growing once it has more than mostTouched entries.
	touched map[netip.Addr]bool
	// heat is the pool's collision score. It rises when this host tries to claim an address that another host has just
	// taken, up to maxHeat.
	heat int
}

// pool returns this host's state of a pool, and loads it from the store on first use.
func (m *IPAM) pool(ctx context.Context, poolID string) (*pool, error) {
	if p := m.cached(poolID); p != nil {
		return p, nil
	}
	p, err := m.load(ctx, poolID)
	if err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	// If another goroutine has loaded the pool meanwhile, use its copy and discard ours. This process may already have
	// claimed addresses through the other copy. Our copy would mistake those for claims made before the process
	// restarted.
	if first := m.pools[poolID]; first != nil {
		return first, nil
	}
	m.pools[poolID] = p
	return p, nil
}

func (m *IPAM) forget(poolID, instance string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := m.pools[poolID]; p != nil && p.instance == instance {
		delete(m.pools, poolID)
	}
}

// load reads a pool and its claimed addresses from the cluster store.
func (m *IPAM) load(ctx context.Context, poolID string) (*pool, error) {
	var record poolRecord
	var entries []cnm.KeyValue
	err := m.store.View(ctx, func(tx cnm.Tx) (err error) {
		if record, err = getPool(tx, poolID); err != nil {
			return err
		}
		entries, err = tx.List(addressKeys + record.Instance + "/")
		return err
	})
	if err != nil {
		return nil, err
	}
	replica, err := m.replicaWith(ctx, []poolRecord{record})
	if err != nil {
		return nil, err
	}
	p := &pool{id: poolID, instance: record.Instance, automatic: record.Prefix, replica: replica, earlier: make(map[netip.Addr]bool), touched: make(map[netip.Addr]bool)}
	if record.SubPool.IsValid() {
		p.automatic = record.SubPool
	}
	for _, e := range entries {
		address, err := netip.ParseAddr(strings.TrimPrefix(e.Key, addressKeys+record.Instance+"/"))
		if err == nil {
			_, err = replica.RequestAddress(ctx, cnm.AddressRequest{PoolID: poolID, Address: address})
		}
		if err != nil {
			m.log.Debug("ignoring a claim of no address in its pool", "key", e.Key, "error", err)
			continue
		}
		// The address has been marked as taken above, whether or not its record can be decoded. If this node claimed the
		// address before restarting, remember that in p.earlier, so that this node may request the address again.
		if claimed, err := decodeAddress(e.Key, e.Value); err == nil && claimed.Node == m.node && !claimed.Gateway {
			p.touch(address)
			if m.replays {
				p.earlier[address] = true
			}
		}
	}
	return p, nil
}

// refresh reloads the pool's in-memory replica from the cluster store, so that it knows the addresses that are taken
// now.
func (m *IPAM) refresh(ctx context.Context, p *pool) error {
	now, err := m.load(ctx, p.id)
	if err != nil {
		return err
	}
	if now.instance != p.instance {
		return errReplaced
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.replica = now.replica
	return nil
}

// touch adds an address to p.touched. The pool may be nil.
func (p *pool) touch(address netip.Addr) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.touched) <= mostTouched {
		p.touched[address] = true
	}
}

// cached returns this host's state of a pool, or nil if it is not loaded.
func (m *IPAM) cached(poolID string) *pool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.pools[poolID]
}

// abandon removes an address from the set that this node claimed before its last restart, and reports whether it was in
// that set.
func (p *pool) abandon(address netip.Addr) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	was := p.earlier[address]
	delete(p.earlier, address)
	return was
}

// A pool's collision score (pool.heat) measures how often this host tries to claim an address that another host has
// just taken. Each collision adds one, up to maxHeat. Each claim without a collision subtracts one with probability
// 1/coolEach.
const (
	maxHeat  = 6
	coolEach = 8
	// scatterFrom is the collision score (pool.heat) at which this host starts to choose addresses at random. Without
	// random choice, all hosts would compete for the lowest free address, which only one can get.
	scatterFrom = 2
	// scatterTries is how many random addresses are tried before falling back to the lowest free one.
	scatterTries = 4
)

// suggest picks an address to claim, and marks it as taken in this host's in-memory copy of the pool. If other hosts
// have recently often claimed the same addresses as this host, suggest picks at random. Otherwise it uses the normal
// allocation order.
func (p *pool) suggest(ctx context.Context, r cnm.AddressRequest) (cnm.Address, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.heat >= scatterFrom && !r.Address.IsValid() && !r.Serial && !r.Gateway {
		for range scatterTries {
			chosen := r
			chosen.Address = randomIn(p.automatic)
			if suggestion, err := p.replica.RequestAddress(ctx, chosen); err == nil {
				return suggestion, nil
			}
		}
	}
	return p.replica.RequestAddress(ctx, r)
}

// collided updates the pool's collision score, p.heat, after an attempt to claim an address. Pass true if another host
// already had the address.
func (p *pool) collided(collided bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case collided:
		p.heat = min(p.heat+1, maxHeat)
	case p.heat > 0 && rand.IntN(coolEach) == 0:
		p.heat--
	}
}

// randomIn returns a random address in a prefix.
func randomIn(prefix netip.Prefix) netip.Addr {
	b := prefix.Addr().AsSlice()
	for bit := prefix.Bits(); bit < len(b)*8; bit++ {
		if rand.IntN(2) == 0 {
			b[bit/8] |= 0x80 >> (bit % 8)
		}
	}
	address, _ := netip.AddrFromSlice(b) // the length is unchanged, so this cannot fail
	return address
}

// untake marks an address as free in this host's in-memory copy of the pool. It does not change the store.
func (p *pool) untake(ctx context.Context, address netip.Addr) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.replica.ReleaseAddress(ctx, p.id, address)
}

// refreshEach is the number of consecutive failed attempts to claim an address that triggers a reload of the pool from
// the cluster store.
const refreshEach = 6

// RequestAddress implements cnm.IPAM. It claims an address for this node in the cluster store. A claimed address can be
// requested again in two cases: once by this node after it has restarted, and by every host if the address is a
// network's gateway. After an Unavailable error, the claim may or may not have been committed. If it was, Sweep
// releases it after the next restart.
func (m *IPAM) RequestAddress(ctx context.Context, r cnm.AddressRequest) (cnm.Address, error) {
	r.Address = r.Address.Unmap()
	var allocated cnm.Address
	err := m.onPool(ctx, r.PoolID, func(p *pool) (err error) {
		allocated, err = m.request(ctx, p, r)
		return err
	})
	return allocated, cnm.Wrap(opRequestAddress, err)
}

// errReplaced means that the pool was released and requested again, possibly by another host, so the cached state
// describes an earlier pool with the same ID.
var errReplaced = errors.New("was released and requested again")

// replacedLimit is the maximum number of attempts at a request that keeps failing with errReplaced.
const replacedLimit = 5

// onPool calls fn with a pool's cached state. If the pool has been released and recreated with the same ID, onPool
// reloads the state and calls fn again.
func (m *IPAM) onPool(ctx context.Context, poolID string, fn func(*pool) error) error {
	for range replacedLimit {
		p, err := m.pool(ctx, poolID)
		if err != nil {
			return err
		}
		err = fn(p)
		if errors.Is(err, cnm.NotFound) || errors.Is(err, errReplaced) {
			m.forget(poolID, p.instance)
		}
		if !errors.Is(err, errReplaced) {
			return err
		}
	}
	return cnm.E("", cnm.Conflict, fmt.Errorf("pool %q: %w repeatedly", poolID, errReplaced))
}

func (m *IPAM) request(ctx context.Context, p *pool, r cnm.AddressRequest) (cnm.Address, error) {
	fresh := false
	for collisions := 0; ; {
		suggestion, err := p.suggest(ctx, r)
		known := errors.Is(err, cnm.Exists)
		if errors.Is(err, cnm.Exhausted) && !fresh {
			// The pool looks full, but other hosts may have released addresses since it was loaded. Reload it and try
			// again.
			if err := m.refresh(ctx, p); err != nil {
				return cnm.Address{}, err
			}
			fresh = true
			continue
		}
		if err != nil && !known {
			return cnm.Address{}, err
		}
		address := r.Address
		if !address.IsValid() {
			address = suggestion.Prefix.Addr()
		}
		allocated, claimErr := m.claim(ctx, p, address, r)
		if !errors.Is(claimErr, cnm.Exists) {
			p.touch(address)
		}
		switch {
		case claimErr != nil:
			if !known {
				_ = p.untake(ctx, address) // cannot fail, since the address is in the pool
			}
			return cnm.Address{}, claimErr
		case allocated && known: // the in-memory pool had the address as taken, and so returned no prefix length
			return m.prefixed(ctx, p, address)
		case allocated:
			if collisions == 0 {
				p.collided(false)
			}
			return suggestion, nil
		case known:
			return cnm.Address{}, err
		case r.Address.IsValid():
			continue // the in-memory pool now has the address as taken, so the retry fails with an error that names the holder
		}
		p.collided(true)
		if collisions++; collisions%refreshEach == 0 {
			if err := m.refresh(ctx, p); err != nil {
				return cnm.Address{}, err
			}
		}
		fresh = false
	}
}

// prefixed returns an address with its pool's prefix length.
func (m *IPAM) prefixed(ctx context.Context, p *pool, address netip.Addr) (cnm.Address, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.replica.ReleaseAddress(ctx, p.id, address); err != nil {
		return cnm.Address{}, err
	}
	return p.replica.RequestAddress(ctx, cnm.AddressRequest{PoolID: p.id, Address: address})
}

// claim claims an address for this node in one transaction, and reports whether it succeeded.
func (m *IPAM) claim(ctx context.Context, p *pool, address netip.Addr, r cnm.AddressRequest) (allocated bool, err error) {
	key := addressKeys + p.instance + "/" + address.String()
	earlier := r.Address.IsValid() && p.abandon(address)
	err = m.store.Update(cnm.Optimistic(ctx), func(tx cnm.Tx) error {
		allocated = false
		record, err := getPool(tx, p.id)
		if err != nil {
			return err
		}
		if record.Instance != p.instance {
			return errReplaced
		}
		value, err := tx.Get(key)
		if errors.Is(err, cnm.NotFound) {
			allocated = true
			claimed := addressRecord{Schema: schemaVersion, Node: m.node, Gateway: r.Gateway}
			if !r.MAC.IsZero() {
				claimed.MAC = r.MAC.String()
			}
			return put(tx, key, claimed)
		}
		if err != nil {
			return err
		}
		held, err := decodeAddress(key, value)
		ownClaim := err == nil && earlier && held.Node == m.node
		sharedGateway := err == nil && r.Gateway && held.Gateway && r.Address.IsValid()
		allocated = ownClaim || sharedGateway
		return nil
	})
	if err != nil && earlier { // the store update failed, so allow the address to be requested again
		p.mu.Lock()
		p.earlier[address] = true
		p.mu.Unlock()
	}
	return allocated, err
}

// ReleaseAddress implements cnm.IPAM. It deletes the address's claim from the cluster store, even if another node made
// it.
func (m *IPAM) ReleaseAddress(ctx context.Context, poolID string, address netip.Addr) error {
	address = address.Unmap()
	return cnm.Wrap(opReleaseAddress, m.onPool(ctx, poolID, func(p *pool) error { return m.release(ctx, p, address) }))
}

func (m *IPAM) release(ctx context.Context, p *pool, address netip.Addr) error {
	// Free the address in the in-memory copy of the pool first, because that call checks that the address is in the pool.
	// If the store update then fails, the only harm is that a later claim collides and is retried.
	if err := p.untake(ctx, address); err != nil {
		return err
	}
	p.abandon(address)
	err := m.store.Update(ctx, func(tx cnm.Tx) error {
		record, err := getPool(tx, p.id)
		if err != nil {
			return err
		}
		if record.Instance != p.instance {
			return errReplaced
		}
		key := addressKeys + p.instance + "/" + address.String()
		if _, err := tx.Get(key); err != nil {
			if errors.Is(err, cnm.NotFound) {
				return nil
			}
			return err
		}
		return tx.Delete(key)
	})
	if err == nil {
		err = p.untake(ctx, address)
	}
	return err
}
