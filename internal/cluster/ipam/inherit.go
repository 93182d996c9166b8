package ipam

import (
	"context"
	"errors"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/ipams/shared"
)

// ReleaseHost frees the IP addresses of a host that was removed from the cluster. That host's endpoints must already be
// gone from the cluster store. Addresses in overlay networks are first transferred to this host. They stay unused until
// the remaining hosts acknowledge that the addresses were released.
func (k *Keeper) ReleaseHost(ctx context.Context, node string) error {
	defer k.Verify() // Verify loads the addresses transferred to this host into its in-memory records

	// This host may lack a network that it has refused or not yet copied, and a restored store may lack one of this host's.
	stored, err := k.Table.ReadNetworks(ctx)
	if err != nil {
		return err
	}
	networks := slices.Concat(stored, k.Core.View().Networks())

	for poolID, n := range k.sharedPoolsOf(ctx, networks) {
		if n.TunnelID == 0 {
			continue
		}
		if err := k.inherit(ctx, n, poolID, node); err != nil && !errors.Is(err, cnm.NotFound) {
			return err
		}
	}
	return k.ReleaseNode(ctx, node)
}

// inherit transfers to this host the addresses that a removed host had allocated from a pool. It skips the addresses
// that the removed host had only as spares, because other hosts have never seen those in use.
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
			// Delete the removed host's endpoints from the local kernel now, and save that state to disk. This cannot
			// be left for later. Before one of the addresses is reused, the other hosts must confirm that they have
			// dropped the old endpoint, but no such check covers this host.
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

// inheritFence keeps a fence from lasting forever. A fence blocks another host's traffic until that host acknowledges
// an address release. No acknowledgement can come if the releasing host has left the cluster. In that case,
// inheritFence makes f wait for a new release by this host, and returns true. Otherwise it returns false.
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
