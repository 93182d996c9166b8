package ipam

import (
	"context"
	"errors"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/ipams/shared"
)

// ReleaseHost frees the addresses of a removed host, whose endpoints are already gone from the store. This host takes
// over the addresses in overlay networks, which then rest until the other hosts acknowledge their release.
func (k *Keeper) ReleaseHost(ctx context.Context, node string) error {
	defer k.Verify() // Verify adds the inherited claims to the ledger
	for poolID, n := range k.sharedPools(ctx) {
		if n.TunnelID == 0 {
			continue
		}
		if err := k.inherit(ctx, n, poolID, node); err != nil && !errors.Is(err, cnm.NotFound) {
			return err
		}
	}
	return k.ReleaseNode(ctx, node)
}

// inherit transfers a removed host's claims in a pool to this host. It skips spares, which no other host knows.
func (k *Keeper) inherit(ctx context.Context, n *cnm.Network, poolID, node string) error {
	claims, err := k.Claims(ctx, poolID)
	if err != nil {
		return err
	}
	var resting *shared.Idle
	for _, c := range claims {
		if c.Node != node || c.Spare || isAuxiliary(n, c.Address) {
			continue
		}
		if resting == nil {
			release, err := k.Table.CountRelease(ctx, n.ID)
			if err != nil {
				return err
			}
			// No host waits for the releasing host's own acknowledgement, so apply and save the deletions here first.
			if err := errors.Join(k.applyFences(ctx, n.ID), k.Table.Save(ctx)); err != nil {
				return err
			}
			resting = &shared.Idle{Resting: true, Count: release.Count}
		}
		_, _, err := k.Swap(ctx, poolID, c.Address, func(stored *shared.Claim) bool {
			if stored.Node != node {
				return false
			}
			stored.Node, stored.Idle = k.Node, *resting
			return true
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// inheritFence makes a fence wait for a release by this host, if the host whose release it waited for has left the cluster. It
// reports whether it did.
func (k *Keeper) inheritFence(ctx context.Context, f fence) (bool, error) {
	if f.Node == k.Node || k.Core.View().Network(f.NetworkID) == nil {
		return false, nil
	}
	if counted, err := k.Table.Counted(ctx, f.Release); counted || err != nil {
		return false, err
	}
	release, err := k.Table.CountRelease(ctx, f.NetworkID)
	if err != nil {
		return false, err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if i := slices.Index(k.fences, f); i >= 0 {
		k.fences[i].Release = release
	}
	return true, nil
}
