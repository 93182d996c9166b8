package shared

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// Idle says why a host keeps an address reserved in the cluster store although no endpoint uses it. The zero Idle means
// that the address is in use.
type Idle struct {
	// Spare is set for an address that the host keeps in reserve, for containers that start while the cluster store has
	// no quorum.
	Spare bool `json:"spare,omitempty"`
	// Resting is set for an address whose endpoint was deleted. The address cannot be reused until the other hosts have
	// acknowledged its release.
	Resting bool `json:"resting,omitempty"`
	// Count is set for a Resting address. It is the sequence number of this host's announcement that the address was
	// freed. The other hosts must acknowledge that number before the address is reused.
	Count int64 `json:"count,omitempty"`
	// Rights is a digest of the names and labels by which policies matched the last endpoint that had the address; see
	// cnm.RightsOf.
	Rights string `json:"rights,omitempty"`
}

// Claim records which host has reserved an address in the cluster store. An empty Node means that the address is free.
type Claim struct {
	Pool    string
	Address netip.Addr
	Node    string
	Idle
}

// Claims returns all hosts' claims in a pool, except for its gateway.
func (m *IPAM) Claims(ctx context.Context, poolID string) (out []Claim, err error) {
	err = m.store.View(ctx, func(tx cnm.Tx) error {
		record, err := getPool(tx, poolID)
		if err != nil {
			return err
		}
		prefix := addressKeys + record.Instance + "/"
		entries, err := tx.List(prefix)
		for _, e := range entries {
			address, parseErr := netip.ParseAddr(strings.TrimPrefix(e.Key, prefix))
			claimed, decodeErr := decodeAddress(e.Key, e.Value)
			if parseErr == nil && decodeErr == nil && !claimed.Gateway {
				out = append(out, Claim{poolID, address, claimed.Node, claimed.Idle})
			}
		}
		return err
	})
	return out, cnm.Wrap(fmt.Sprintf("read pool %q", poolID), err)
}

// mostTouched is the largest number of addresses that TouchedClaims reads one by one. Above it, it reads all claims.
const mostTouched = 64

// TouchedClaims is like Claims, but may omit addresses that this process has never held. Its cost therefore does not grow
// with the cluster, unless the process has held many addresses.
func (m *IPAM) TouchedClaims(ctx context.Context, poolID string) (out []Claim, err error) {
	p := m.cached(poolID)
	if p == nil {
		return m.Claims(ctx, poolID)
	}
	p.mu.Lock()
	addresses := slices.Collect(maps.Keys(p.touched))
	p.mu.Unlock()
	if len(addresses) > mostTouched {
		return m.Claims(ctx, poolID)
	}
	err = m.store.View(ctx, func(tx cnm.Tx) error {
		out = nil
		record, err := getPool(tx, poolID)
		if err != nil {
			return err
		}
		for _, address := range addresses {
			key := addressKeys + record.Instance + "/" + address.String()
			value, err := tx.Get(key)
			if err != nil && !errors.Is(err, cnm.NotFound) {
				return err
			}
			if claimed, err := decodeAddress(key, value); err == nil && !claimed.Gateway {
				out = append(out, Claim{poolID, address, claimed.Node, claimed.Idle})
			}
		}
		return nil
	})
	return out, cnm.Wrap(fmt.Sprintf("read pool %q", poolID), err)
}

// Claimant returns the host that has claimed an address for an endpoint, or "" if none has. The callback get must
// return the value of a store key, or nil if the key does not exist.
func Claimant(get func(key string) []byte, poolID string, address netip.Addr) string {
	pool, err := decodePool(poolID, get(poolKeys+poolID))
	if err != nil {
		return ""
	}
	key := addressKeys + pool.Instance + "/" + address.String()
	claimed, err := decodeAddress(key, get(key))
	if err != nil || claimed.Gateway {
		return ""
	}
	return claimed.Node
}

// Swap updates the claim on an address in one commit, and returns the previous claim. The change callback either edits
// the claim and returns true, or returns false to leave it as it is. The callback may be called more than once,
// possibly with a stale claim.
func (m *IPAM) Swap(ctx context.Context, poolID string, address netip.Addr, change func(*Claim) bool) (was Claim, changed bool, err error) {
	var is Claim
	err = m.store.Update(cnm.Optimistic(ctx), func(tx cnm.Tx) (err error) {
		was, err = swap(tx, poolID, address, func(c *Claim) bool { changed = change(c); is = *c; return changed })
		return err
	})
	p := m.cached(poolID)
	if changed || err != nil {
		p.touch(address)
	}
	if err != nil {
		return was, false, err
	}
	if p != nil && is.Node == "" {
		_ = p.untake(ctx, address) // on error, the address only becomes available later
	} else if p != nil {
		_, _ = p.suggest(ctx, cnm.AddressRequest{PoolID: poolID, Address: address}) // on error, a later claim collides and is retried
	}
	return was, changed, nil
}

// Transfer assigns an address to a host, within the caller's transaction.
func Transfer(tx cnm.Tx, poolID string, address netip.Addr, node string) error {
	_, err := swap(tx, poolID, address, func(c *Claim) bool { c.Node, c.Idle = node, Idle{}; return true })
	return err
}

func swap(tx cnm.Tx, poolID string, address netip.Addr, change func(*Claim) bool) (was Claim, err error) {
	record, err := getPool(tx, poolID)
	if err != nil {
		return was, err
	}
	key, stored := addressKeys+record.Instance+"/"+address.String(), addressRecord{Schema: schemaVersion}
	value, err := tx.Get(key)
	if err == nil {
		stored, err = decodeAddress(key, value)
	}
	if err != nil && !errors.Is(err, cnm.NotFound) {
		return was, err
	}
	was = Claim{poolID, address, stored.Node, stored.Idle}
	is := was
	switch {
	case !change(&is) || is == was:
		return was, nil
	case is.Node == "":
		return was, tx.Delete(key)
	}
	stored.Node, stored.Idle = is.Node, is.Idle
	return was, put(tx, key, stored)
}

// SweepPools deletes the address entries that released pools have left in the store.
func (m *IPAM) SweepPools(ctx context.Context) error {
	stale := make(map[string]bool)
	err := m.store.View(ctx, func(tx cnm.Tx) error {
		records, err := listPools(tx)
		if err != nil {
			return err
		}
		addresses, err := tx.List(addressKeys)
		for _, e := range addresses {
			instance, _, _ := strings.Cut(strings.TrimPrefix(e.Key, addressKeys), "/")
			stale[instance] = true
		}
		for _, r := range records {
			delete(stale, r.Instance)
		}
		return err
	})
	for instance := range stale {
		if err == nil {
			err = m.deleteAddresses(ctx, addressKeys+instance+"/", nil)
		}
	}
	return cnm.Wrap("delete the addresses of released pools", err)
}
