package ipam

import (
	"context"
	"errors"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/ipams/shared"
)

// This file keeps the addresses that a network's record lists for a name; see [cnm.KeptName].
//
// A kept address that no endpoint uses is a resting one that is not freed. Its heir takes it over on any host, as an endpoint
// with a fixed address would, so the rules for acknowledgements are the same.

// SetAside returns an unused address of each of a network's families, and holds it for a name until the network's record keeps
// it. It prefers the addresses that are held for that name already.
func (k *Keeper) SetAside(ctx context.Context, n *cnm.Network, holder string) (out []netip.Addr, err error) {
	for _, subnets := range [][]cnm.Subnet{n.Subnets4, n.Subnets6} {
		for _, subnet := range subnets {
			if k.sharedPoolsOf(ctx, []*cnm.Network{n})[subnet.Pool.ID] == nil {
				continue
			}

			var address netip.Addr
			if address, err = k.setAsideIn(ctx, n, cnm.AddressRequest{PoolID: subnet.Pool.ID, Holder: holder}); err == nil {
				out = append(out, address)
			}
			if !errors.Is(err, cnm.Exhausted) {
				break
			}
		}
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

func (k *Keeper) setAsideIn(ctx context.Context, n *cnm.Network, r cnm.AddressRequest) (netip.Addr, error) {
	if at, c, _ := k.held(r); c != nil && c.state == resting && !n.KeptNames.Has(at.Address) {
		return at.Address, nil
	}

	defer k.beginRequest()()
	allocated, err := k.allocateUnkept(ctx, n, r)
	if err == nil {
		k.layUp(key{r.PoolID, allocated.Prefix.Addr()}, r.Holder)
	}
	return allocated.Prefix.Addr(), err
}

// layUp makes an address that this host has just claimed a resting one. It is held for a name, unless that is empty.
func (k *Keeper) layUp(at key, holder string) {
	defer k.Changed()
	k.mu.Lock()
	defer k.mu.Unlock()

	if c := k.claims[at]; c != nil && c.state == used { // a VIP of this host has waited for the claim
		return
	}
	k.claims[at] = &claim{state: resting, stored: &shared.Idle{}}
	if holder != "" {
		k.claims[at].hold = k.newHold(holder, cnm.Identity{})
	}
}

// allocateUnkept claims a free address in the cluster store. Unless the request names the address, it passes over those that a
// network, which may be nil, keeps. They are free only if their host has left, or if the store was restored.
func (k *Keeper) allocateUnkept(ctx context.Context, n *cnm.Network, r cnm.AddressRequest) (cnm.Address, error) {
	for {
		allocated, err := k.IPAM.RequestAddress(ctx, r)
		if err != nil || r.Address.IsValid() || n == nil || !n.KeptNames.Has(allocated.Prefix.Addr()) {
			return allocated, err
		}
		k.layUp(key{r.PoolID, allocated.Prefix.Addr()}, "")
	}
}

// isKept reports whether an address must stay claimed for a name. The caller may hold mu.
func isKept(n *cnm.Network, at key, c *claim) bool {
	return c.hold.lasts() || (n != nil && n.KeptNames.Has(at.Address))
}

// takeKept takes the address that a network keeps for the request's holder. It returns the zero Addr if there is none, or if it
// cannot be had.
func (k *Keeper) takeKept(ctx context.Context, n *cnm.Network, r cnm.AddressRequest) netip.Addr {
	isInPool := func(address netip.Addr) bool { return cnm.PoolOf(n, address).ID == r.PoolID }
	i := slices.IndexFunc(n.KeptNames, func(entry cnm.KeptName) bool {
		return entry.Heir() == r.Holder && slices.ContainsFunc(entry.Addresses, isInPool)
	})
	if i < 0 || r.Address.IsValid() || k.Table.NoQuorum() {
		return netip.Addr{}
	}

	entry := n.KeptNames[i]
	r.Address = entry.Addresses[slices.IndexFunc(entry.Addresses, isInPool)]
	at, user := key{r.PoolID, r.Address}, k.Table.Holder(n.ID, r.Address)

	switch {
	case entry.IsTaken(cnm.DirectoryOf(k.Core.View(), n.ID), n.NameClaims):
		return netip.Addr{}
	case entry.Service != "" && (user != nil || k.inUse(at)):
		k.share(at, r)
		return r.Address
	case k.inUse(at), user != nil && k.Table.Down(user.Node):
		return netip.Addr{}
	}

	_, err := k.allocate(ctx, r)
	if errors.Is(err, cnm.Exists) {
		_, err = k.contend(ctx, n, r, err)
	}
	if err != nil {
		k.logLost(n, at, r.Holder, err.Error())
		return netip.Addr{}
	}
	return r.Address
}

// share gives a service the address of its only container as its first VIP. Clients translate a VIP in their own namespaces, so
// both can have the address until the container is replaced. If the claim is another host's, settle gets it once it is freed.
func (k *Keeper) share(at key, r cnm.AddressRequest) {
	defer k.Changed()
	k.mu.Lock()
	defer k.mu.Unlock()

	if c := k.claims[at]; c == nil || c.state != used {
		k.claims[at] = &claim{endpoint: r.Endpoint}
	}
}

// findSharer returns the ID of a local endpoint that still has an address which another endpoint is releasing, or "".
func (k *Keeper) findSharer(n *cnm.Network, address netip.Addr) string {
	if !n.KeptNames.Has(address) {
		return ""
	}

	for one := range cnm.DirectoryOf(k.Core.View(), n.ID).At(address) {
		if one.Host == "" {
			return one.ID
		}
	}
	return ""
}

// isVIP reports whether a service has an address of an endpoint's network.
func (l *Ledger) isVIP(ep *cnm.Endpoint, address netip.Addr) bool {
	v := l.Core.View()
	if n := v.Network(ep.NetworkID); n == nil || !n.KeptNames.Has(address) {
		return false
	}

	return slices.ContainsFunc(slices.Collect(cnm.DirectoryOf(v, ep.NetworkID).At(address)), func(one *cnm.Named) bool { return one.Service })
}
