package agent

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/ipams/shared"
)

// makeRoom deletes the networks in the cluster store that collide with n, a network in use on this host, so that n can be stored. It
// deletes nothing unless all of them are unused and older than n, as is typical of networks that a restore has brought back.
func (a *Agent) makeRoom(ctx context.Context, n *cnm.Network) error {
	stored := a.Table.Networks()
	var rivals []*cnm.Network
	for _, id := range slices.Sorted(maps.Keys(stored)) {
		if stored[id] == nil || id == n.ID || collision(n, stored[id]) == "" {
			continue
		}
		rival, err := a.Table.ReadNetwork(ctx, id)
		if err != nil {
			return err
		} else if rival == nil {
			continue
		}
		what := fmt.Sprintf("the cluster's network %q (%.12s) has its %s", rival.Name, rival.ID, collision(n, rival))
		if !rival.Created.Before(n.Created) {
			return cnm.E("", cnm.Exists, fmt.Errorf("%s, and is newer", what))
		}
		if err := a.Table.CheckUnused(ctx, rival); err != nil {
			return fmt.Errorf("%s, and %w", what, err)
		}
		rivals = append(rivals, rival)
	}
	for _, rival := range rivals {
		r := a.compare(rival, n)
		if err := a.Table.ReplaceNetwork(ctx, rival, r, func(tx cnm.Tx) error { return dropPools(tx, rival) }); err != nil {
			return err
		}
		a.options.Log.Warn("a restore has brought back a deleted network whose name or subnet is in use, so it is deleted again",
			"network", rival.Name, "replaced by", n.Name, "no longer in force", r.Lost, "only in the newer network", r.Added)
	}
	return nil
}

// collision returns the property in which two networks conflict: "name", "VNI" or "subnet". It returns "" if there is none.
func collision(n, other *cnm.Network) string {
	switch {
	case n.Name == other.Name:
		return "name"
	case n.TunnelID != 0 && n.TunnelID == other.TunnelID:
		return "VNI"
	case n.IPAM.Driver != other.IPAM.Driver || n.IPAM.AddressSpace != other.IPAM.AddressSpace || n.IPAM.Driver != "default":
		return ""
	}
	for _, own := range slices.Concat(n.Subnets4, n.Subnets6) {
		for _, its := range slices.Concat(other.Subnets4, other.Subnets6) {
			if allocated(n, own).Overlaps(allocated(other, its)) {
				return "subnet"
			}
		}
	}
	return ""
}

// allocated returns the range from which a network allocates addresses: its sub-pool if it has one, or else the whole subnet.
func allocated(n *cnm.Network, subnet cnm.Subnet) netip.Prefix {
	return cmp.Or(cnm.RequestFor(n, subnet).SubPool, subnet.Pool.Prefix)
}

func dropPools(tx cnm.Tx, n *cnm.Network) error {
	if n.IPAM.Driver != "default" {
		return nil
	}
	for _, subnet := range slices.Concat(n.Subnets4, n.Subnets6) {
		if err := shared.DropPool(tx, subnet.Pool.ID); err != nil {
			return err
		}
	}
	return nil
}

// compare describes what changes for a network's containers if the newer network takes the place of the deleted one.
func (a *Agent) compare(deleted, newer *cnm.Network) store.Replacement {
	r := store.Replacement{Deleted: deleted.Name, NetworkID: newer.ID}
	if deleted.Name != newer.Name { // it has other containers, so there is nothing to compare
		r.Lost = policiesOnlyIn(deleted, new(cnm.Network))
		return r
	}
	r.Lost, r.Added = policiesOnlyIn(deleted, newer), policiesOnlyIn(newer, deleted)
	if deleted.Internal && !newer.Internal {
		r.Lost = append(r.Lost, "the option internal")
	}
	if a.options.Drivers.PlanOf(deleted).Encrypted && !a.options.Drivers.PlanOf(newer).Encrypted {
		r.Lost = append(r.Lost, "encryption")
	}
	if newer.HostAccess && !deleted.HostAccess {
		r.Added = append(r.Added, "host access")
	}
	if trusted := newer.TrustedInterfaces(); trusted != "" && trusted != deleted.TrustedInterfaces() {
		r.Added = append(r.Added, "trusted interfaces")
	}
	if binding := deleted.DefaultBinding(); binding.IsValid() && binding != newer.DefaultBinding() {
		r.Lost = append(r.Lost, "the default address of ports")
	}
	return r
}

// policiesOnlyIn names the policies of n that the other network lacks, or has with other rules.
func policiesOnlyIn(n, other *cnm.Network) (out []string) {
	rules := func(p cnm.Policy) *cnm.Network {
		return &cnm.Network{Policies: []cnm.Policy{{Name: p.Name, To: p.To, From: p.From, Ports: p.Ports, Egress: p.Egress}}}
	}
	for _, p := range n.Policies {
		if !slices.ContainsFunc(other.Policies, func(q cnm.Policy) bool { return cnm.SamePolicies(rules(p), rules(q)) }) {
			out = append(out, "policy "+p.Name+"."+n.Name)
		}
	}
	return out
}
