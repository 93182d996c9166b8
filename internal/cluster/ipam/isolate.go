package ipam

import (
	"context"
	"slices"

	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
)

// Isolate blocks all other hosts' traffic in a network until the local copy of the cluster store has caught up. Call it
// when a container starts without quorum. It does nothing if this host already has a container in the network.
//
// The block is needed because a host without containers in the network does not have to acknowledge the release of an
// IP address before the address is reused. Its copy of the store may therefore be stale, and map the address to the
// wrong container.
func (k *Keeper) Isolate(ctx context.Context, networkID string) error {
	if k.Table.Listed(networkID) {
		return nil
	}
	all := fence{Release: store.Release{NetworkID: networkID}}
	k.mu.Lock()
	if !slices.Contains(k.fences, all) {
		k.fences = append(k.fences, all)
	}
	k.mu.Unlock()
	k.Changed()
	return k.save(ctx)
}

// Isolated reports whether Isolate has cut off all other hosts from a network.
func (k *Keeper) Isolated(networkID string) bool { return k.Fences(networkID, "") }

// stillNeeded reports whether this host must keep blocking other hosts' traffic in a network, as the fence f describes.
// A fence blocks one host (f.Host) that has not acknowledged the release of an address by another (f.Node). If f.Node has
// left the cluster, stillNeeded also changes the fence to wait for a new release by this host.
func (k *Keeper) stillNeeded(ctx context.Context, f fence) (bool, error) {
	if f.Host == "" { // the fence blocks all other hosts; see Isolate
		return k.staysIsolated(ctx, f.NetworkID)
	}

	// The fence stays until both the blocked host and this one have acknowledged the address release.
	const urgent = false
	unaware, err := k.Table.Acks.Unaware(ctx, f.Release, urgent)
	if err != nil || slices.Contains(unaware, f.Host) || slices.Contains(unaware, k.Node) {
		return true, err
	}

	// The list is also empty if f.Node has left the cluster. inheritFence then renews the fence, and returns true.
	return k.inheritFence(ctx, f)
}

// staysIsolated reports whether this host must keep blocking all other hosts in a network in which a container started
// without quorum. It must until it has caught up with the cluster store's address releases and policies.
func (k *Keeper) staysIsolated(ctx context.Context, networkID string) (bool, error) {
	v := k.Core.View()
	if !k.Table.Awaited(networkID) { // other hosts do not wait for this one before they reuse an address
		// This host may still lack address releases. That matters while a container is starting or running here.
		joined := func(ep *cnm.Endpoint) bool { return ep.SandboxID != "" }
		return k.Table.Claiming(networkID) || slices.ContainsFunc(v.EndpointsOf(networkID), joined), nil
	}

	stored, err := k.Table.ReadPolicies(ctx, networkID)
	if err != nil {
		return true, err
	}
	own := v.Network(networkID)
	return own != nil && stored != nil && !cnm.HasStoredPolicies(own, stored), nil
}
