package agent

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// AddressConflict is an address that several containers hold, as after a split cluster was joined again.
type AddressConflict struct {
	Network *cnm.Network
	Address netip.Addr
	// Containers has at least two entries. The first may keep the address, and the others need a new one.
	Containers []PlacedContainer
}

// PlacedContainer names a container and its host.
type PlacedContainer struct {
	Name string
	// Node is the host's ID.
	Node string
}

// AddressConflicts returns the network's duplicate IP addresses, sorted. A duplicate address may stay with the container whose host has
// claimed it in the cluster store. Without quorum, it stays with the container on the host with the lowest ID.
func (a *Agent) AddressConflicts(ctx context.Context, n *cnm.Network) (out []AddressConflict) {
	if a.Table == nil || n.Scope != cnm.Global {
		return nil
	}
	v, holders := a.core.View(), make(map[netip.Addr][]PlacedContainer)
	note := func(c PlacedContainer, addresses []netip.Addr) {
		for _, address := range addresses {
			holders[address] = append(holders[address], c)
		}
	}
	for _, ep := range v.EndpointsOf(n.ID) {
		if sb := v.Sandbox(ep.SandboxID); sb != nil && !ep.Balanced {
			note(PlacedContainer{sb.Called(), a.Table.Node}, cnm.Addresses(ep))
		}
	}
	for _, p := range a.Table.RemoteEndpoints(n.ID) {
		if !p.Service {
			note(PlacedContainer{cmp.Or(cnm.RemoteName(p), p.Name), p.Node}, p.Addresses)
		}
	}
	maps.DeleteFunc(holders, func(_ netip.Addr, containers []PlacedContainer) bool { return len(containers) < 2 })
	if len(holders) == 0 {
		return nil
	}
	claimants := a.claimants(ctx, n)
	for _, address := range slices.SortedFunc(maps.Keys(holders), netip.Addr.Compare) {
		containers := holders[address]
		slices.SortFunc(containers, func(p, q PlacedContainer) int {
			return cmp.Or(cmp.Compare(p.Node, q.Node), cmp.Compare(p.Name, q.Name))
		})
		if i := slices.IndexFunc(containers, func(c PlacedContainer) bool { return c.Node == claimants[address] }); i > 0 {
			containers[0], containers[i] = containers[i], containers[0]
		}
		out = append(out, AddressConflict{n, address, containers})
	}
	return out
}

// claimants returns the ID of the host that has claimed each address of a network, as far as the cluster store says.
func (a *Agent) claimants(ctx context.Context, n *cnm.Network) map[netip.Addr]string {
	out := make(map[netip.Addr]string)
	for _, subnet := range slices.Concat(n.Subnets4, n.Subnets6) {
		if a.Table.Failing() {
			break
		}
		claims, _ := a.pools.Claims(ctx, subnet.Pool.ID) // an IPAM plugin's pool has none
		for _, c := range claims {
			out[c.Address] = c.Node
		}
	}
	return out
}
