package ipam

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/ipams/shared"
)

// settle writes this host's address reservations to the cluster store. It also frees each released address once all
// hosts have acknowledged the release. Their receipts queue it again; it returns core.ErrPending while it waits for
// anything else.
func (k *Keeper) settle(ctx context.Context) error {
	if k.Table.Failing() || !k.Table.Synced() {
		// Once the cluster store is reachable, Verify queues this work again. Save the holds now: the last hosts of a
		// cluster that shuts down stop their containers without quorum.
		return k.save(ctx)
	}
	var errs []error
	pending := false
	for _, step := range []func(context.Context) error{k.verify, k.settleClaims, k.liftFences, k.stock} {
		if err := step(ctx); errors.Is(err, core.ErrPending) || k.Table.Failing() {
			pending = true
		} else {
			errs = append(errs, err)
		}
		if k.Table.Failing() {
			break
		}
	}
	// Save the spare addresses to disk even after an error. If a store outage has just begun and this host restarts
	// during it, the host must still know the addresses that it has claimed.
	if err := errors.Join(append(errs, k.save(ctx))...); err != nil || !pending {
		return err
	}
	return core.ErrPending
}

// sharedPools is sharedPoolsOf for this host's networks.
func (k *Keeper) sharedPools(ctx context.Context) map[string]*cnm.Network {
	return k.sharedPoolsOf(ctx, k.Core.View().Networks())
}

// sharedPoolsOf maps the ID of each pool in the cluster's address space to the one of the networks that uses it.
func (k *Keeper) sharedPoolsOf(ctx context.Context, networks []*cnm.Network) map[string]*cnm.Network {
	_, space, _ := k.AddressSpaces(ctx) // AddressSpaces never fails
	out := make(map[string]*cnm.Network)
	for _, n := range networks {
		for _, subnet := range slices.Concat(n.Subnets4, n.Subnets6) {
			if strings.HasPrefix(subnet.Pool.ID, space+"/") && n.Scope == cnm.Global && n.IPAM.Driver == "default" {
				out[subnet.Pool.ID] = n
			}
		}
	}
	return out
}

// verify compares this host's in-memory address reservations with the cluster store. A reservation that only the store
// has is left over from a crash. Its address is treated as released, or as reserved in advance if the store marks it as
// spare.
func (k *Keeper) verify(ctx context.Context) (err error) {
	k.mu.Lock()
	verified, swept, recheck := k.verified, k.swept, k.recheck
	k.verified, k.swept, k.recheck = true, true, false
	k.mu.Unlock()
	if verified && !recheck {
		return nil
	}
	read := k.Claims
	if verified {
		read = k.TouchedClaims
	}
	if !swept {
		err = k.SweepPools(ctx)
	}
	for poolID, n := range k.sharedPools(ctx) {
		// Ignore NotFound: it means that the network was deleted, or that its record is being written back to the
		// cluster store.
		if poolErr := k.verifyPool(ctx, n, poolID, read); err == nil && !errors.Is(poolErr, cnm.NotFound) {
			err = poolErr
		}
	}
	if err != nil {
		k.mu.Lock()
		k.verified, k.recheck = k.verified && verified, true
		k.mu.Unlock()
	}
	return err
}

func (k *Keeper) verifyPool(ctx context.Context, n *cnm.Network, poolID string, read func(context.Context, string) ([]shared.Claim, error)) error {
	k.mu.Lock()
	requests, idle := k.requests, k.pending == 0
	k.mu.Unlock()
	claims, err := read(ctx, poolID)
	if err != nil {
		return err
	}
	own := make(map[netip.Addr]*shared.Idle)
	for _, c := range claims {
		if c.Node == k.Node {
			own[c.Address] = &c.Idle
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for at, c := range k.claims {
		if at.Pool == poolID {
			c.stored, c.acknowledged = own[at.Address], false // a restore may have undone the release
			delete(own, at.Address)
		}
	}
	if len(own) > 0 && (!idle || requests != k.requests) {
		return core.ErrPending // retry later: an address that only the store lists may belong to a request still in progress
	}
	for address, stored := range own {
		switch p := k.Table.Holder(n.ID, address); {
		case isAuxiliary(n, address), p != nil && p.HandedOver:
		case stored.Spare:
			k.claims[key{poolID, address}] = &claim{state: spare, stored: stored}
		default:
			k.claims[key{poolID, address}] = &claim{state: resting, rights: stored.Rights, stored: stored, offered: stored.Resting}
		}
	}
	return nil
}

func isAuxiliary(n *cnm.Network, address netip.Addr) bool {
	for _, subnet := range slices.Concat(n.Subnets4, n.Subnets6) {
		for _, aux := range subnet.Aux {
			if aux == address {
				return true
			}
		}
	}
	return false
}

// settleClaims rewrites each address claim that is out of date in the cluster store, and tries to free the released
// addresses that were waiting for other hosts' acknowledgements.
func (k *Keeper) settleClaims(ctx context.Context) error {
	pools := k.sharedPools(ctx)

	k.mu.Lock()
	due := make(map[key]claim)
	for at, c := range k.claims {
		if c.acknowledged && isKept(pools[at.Pool], at, c) {
			continue
		}
		if c.state == resting || c.lost || c.stored == nil || *c.stored != (shared.Idle{Spare: c.state == spare}) {
			due[at] = *c
		}
	}
	k.mu.Unlock()
	if len(due) == 0 {
		return nil
	}
	pools = k.sharedPools(ctx) // a due claim may be newer than the first list
	var errs []error
	pending := false
	for at, c := range due {
		var err error
		switch n := pools[at.Pool]; {
		case n == nil && c.state == used: // nothing to do yet: the address's network is still being created
		case n == nil:
			err = k.update(ctx, at, c, nil)
		case c.state == resting:
			err = k.rest(ctx, n, at, c)
		default:
			err = k.update(ctx, at, c, &shared.Idle{Spare: c.state == spare})
		}
		if errors.Is(err, core.ErrPending) {
			pending = true
			continue
		}
		errs = append(errs, err)
		if k.Table.Failing() {
			break
		}
	}
	if err := errors.Join(errs...); err != nil || !pending {
		return err
	}
	return core.ErrPending
}

// rest frees a released address once all hosts have acknowledged that its endpoint is gone, and no name keeps it.
// Until then, it marks the address in the cluster store as resting (unused, but not yet reusable). The mark lets a host
// that needs the address find it.
func (k *Keeper) rest(ctx context.Context, n *cnm.Network, at key, c claim) error {
	if c.release == nil {
		release, done, err := k.Table.Acks.Released(ctx, n.ID, c.endpoint, at.Address)
		if !done {
			return cmp.Or(err, core.ErrPending)
		}
		c.release = &release
		k.setRelease(at, c.endpoint, c.release)
	}
	// Save the local copy of the cluster store first: after a restart, this host assumes that it still holds the
	// address of every local endpoint in the saved copy.
	if err := k.Table.Save(ctx); err != nil {
		return err
	}
	unaware, polls := k.Table.Acks.Pending(*c.release)
	if len(unaware) == 0 {
		var rolledBack bool
		var err error
		if unaware, rolledBack, err = k.Table.Acks.Progress(ctx, *c.release, false); err != nil {
			return err
		}
		switch {
		case rolledBack: // a restore may have brought the endpoint back, so wait for its next deletion
			k.setRelease(at, c.endpoint, nil)
			return core.ErrPending
		case len(unaware) > 0:
			polls = true
		case !isKept(n, at, &c), k.Table.Holder(n.ID, at.Address) != nil: // after a restore, another endpoint can have it too
			return k.update(ctx, at, c, nil)
		}
	}
	if mark := c.mark(); c.stored == nil || *c.stored != mark {
		if err := k.update(ctx, at, c, &mark); err != nil {
			return err
		}
	}
	k.noteProgress(at, c, unaware)
	if len(unaware) == 0 || !polls {
		return nil
	}
	return core.ErrPending
}

// setRelease records the release that a resting address waits for, unless another endpoint has had the address since.
func (k *Keeper) setRelease(at key, endpoint string, release *store.Release) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if c := k.claims[at]; c != nil && c.state == resting && c.endpoint == endpoint {
		c.release, c.acknowledged = release, false
	}
}

// update marks an address as spare or resting (released, but not yet reusable) in the cluster store, or frees it if idle
// is nil. The seen parameter is the caller's copy of the in-memory claim. Nothing is done if the claim has changed since
// that copy was made, or is already being written.
func (k *Keeper) update(ctx context.Context, at key, seen claim, idle *shared.Idle) error {
	k.mu.Lock()
	c := k.claims[at]
	if c == nil || c.busy || c.state != seen.state || c.endpoint != seen.endpoint {
		k.mu.Unlock()
		return nil
	}
	c.busy, c.offered = true, c.offered || (idle != nil && idle.Resting)
	k.mu.Unlock()
	var err error
	if idle == nil || (seen.stored != nil && seen.stored.Spare) {
		err = k.saveRemovals(ctx) // update the disk first, so that a restart does not load the address as still reserved and unused
	}
	own := false
	if err == nil {
		_, own, err = k.Swap(ctx, at.Pool, at.Address, func(stored *shared.Claim) bool { return k.rewrite(stored, idle) })
	}
	defer k.Table.Wake()
	k.mu.Lock()
	defer k.mu.Unlock()
	c.busy = false
	switch {
	case errors.Is(err, cnm.NotFound) && c.state == used:
		return nil // the cluster store has lost the pool, which is restored when its network is written back
	case err != nil && !errors.Is(err, cnm.NotFound):
		if idle == nil { // despite the error, the store may have freed the address, so prevent its early reuse
			c.state, c.rights = resting, ""
		}
		return err
	case own && idle != nil:
		c.stored, c.lost = idle, false
	case c.state == used:
		k.lose(at, c)
		return core.ErrPending // claim the address as soon as the other host frees it, or a third endpoint could get it
	case k.claims[at] == c:
		delete(k.claims, at)
	}
	return nil
}

// lose records that the store assigns the address of a local endpoint to another host. The caller holds mu.
func (k *Keeper) lose(at key, c *claim) {
	if ep := k.Core.View().Endpoint(c.endpoint); !c.lost && ep != nil && !ep.Balanced { // not an error for a service, whose VIP moves with it to another host
		k.Log.Error("another host uses the address of a local container, which loses traffic; disconnect the container from the network, and reconnect it",
			"endpoint", ep.Name, "address", at.Address)
	}
	c.lost, c.private = true, false
}

// rewrite marks a stored address claim as spare or resting (released, but not yet reusable), or frees the address if
// idle is nil. It returns false if another host has claimed the address.
func (k *Keeper) rewrite(stored *shared.Claim, idle *shared.Idle) bool {
	if idle != nil {
		return k.write(stored, *idle)
	}
	mine := stored.Node == k.Node
	if mine {
		stored.Node = ""
	}
	return mine
}

// liftFences unblocks each blocked host that has now acknowledged the address release for which it was blocked.
func (k *Keeper) liftFences(ctx context.Context) error {
	k.mu.Lock()
	fences := slices.Clone(k.fences)
	k.mu.Unlock()
	var result error
	for _, f := range fences {
		kept, err := k.stillNeeded(ctx, f)
		if err != nil {
			return err
		}
		if kept {
			result = core.ErrPending
			continue
		}
		k.mu.Lock()
		k.fences = slices.DeleteFunc(k.fences, func(other fence) bool { return other == f })
		k.mu.Unlock()
		if err := k.applyFences(ctx, f.NetworkID); err != nil {
			return err
		}
	}
	return result
}
