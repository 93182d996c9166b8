package policy

import (
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/feature/policy/duplicates"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file handles addresses that several containers hold. The rules for such an address depend on all its holders, so a commit
// that changes one of them locks the network exclusively, and describes the rules of the network's other containers too.

// lister computes the firewall rules that list one network's containers as sources.
type lister struct {
	view    *cnm.View
	network *cnm.Network
	sources *cnm.PolicySources
	finder  *duplicates.Finder
}

func newLister(v *cnm.View, n *cnm.Network) lister {
	return lister{view: v, network: n, sources: sourcesOf(v, n), finder: duplicates.In(v, n)}
}

// listsOf returns the numbers of the lists in use that name a container.
func (l lister) listsOf(h duplicates.Holder) []uint32 {
	if h.Remote != nil {
		return listing(l.sources, h.Remote.Labels, h.Remote.Networks)
	}
	labels := cnm.LabelsOf(h.Local, l.view.Sandbox(h.Local.SandboxID))
	return listing(l.sources, labels, cnm.SharedNetworks(l.view, h.Local.SandboxID, l.network))
}

// permits returns the rules that allow traffic from a container's addresses. A list gets an address only if it names all the
// containers that hold the address.
func (l lister) permits(h duplicates.Holder, addresses []netip.Addr) (out []netstate.Intent) {
	lists := l.listsOf(h)
	if len(lists) == 0 {
		return nil
	}

	for _, address := range addresses {
		others := l.finder.Others(h, address)
		if !h.Owns(others) {
			continue
		}
		for _, number := range lists {
			isUnlisted := func(other duplicates.Holder) bool { return !slices.Contains(l.listsOf(other), number) }
			if !slices.ContainsFunc(others, isUnlisted) {
				out = append(out, netstate.Intent{Kind: netstate.Permit, Source: address, PolicyNumber: number})
			}
		}
	}
	return out
}

// changedHolders returns the old and new records of the containers in a network whose addresses or rights a change may alter.
func changedHolders(v *cnm.View, c *cnm.Change, networkID string) (out []duplicates.Holder) {
	after := v.With(c)
	for _, id := range c.SandboxIDs() {
		for _, ep := range slices.Concat(v.Members(id), after.Members(id)) {
			if ep.NetworkID == networkID {
				out = append(out, duplicates.Local(ep))
			}
		}
	}

	for _, p := range c.Forwarding {
		if p.Is.NetworkID != networkID || p.Was == nil {
			continue
		}
		for _, id := range p.Is.Altered {
			for _, r := range []*cnm.RemoteEndpoint{p.Was.Endpoints.Get(id), p.Is.Endpoints.Get(id)} {
				if r != nil {
					out = append(out, duplicates.Remote(id, r))
				}
			}
		}
	}
	return out
}

// holdersUnderPolicies is changedHolders for an overlay network whose containers are sources or destinations of policies. For any
// other network, and for a repair, it returns nil.
func holdersUnderPolicies(v *cnm.View, c *cnm.Change, n *cnm.Network) []duplicates.Holder {
	if c.Repair || n == nil || n.TunnelID == 0 {
		return nil
	}
	if len(n.Policies) == 0 && len(v.EgressPoliciesInto(n)) == 0 {
		return nil
	}

	return changedHolders(v, c, n.ID)
}

// touchesDuplicate reports whether one of the holders shares an address, before or after a change.
func touchesDuplicate(v *cnm.View, c *cnm.Change, n *cnm.Network, holders []duplicates.Holder) bool {
	return slices.ContainsFunc(holders, duplicates.In(v, n).Shares) ||
		slices.ContainsFunc(holders, duplicates.In(v.With(c), n).Shares)
}

// location is an address in a network.
type location struct {
	networkID string
	address   netip.Addr
}

// announce notes that a commit changes these holders of addresses, until done is called. It reports whether a running commit has
// announced one of their addresses too. Neither commit sees the other's records, so the later one must wait.
func (g *gates) announce(networkID string, holders []duplicates.Holder) (collides bool, done func()) {
	own := make(map[location]bool)
	for _, h := range holders {
		for _, address := range h.Addresses() {
			own[location{networkID, address}] = true
		}
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	if g.changing == nil {
		g.changing = make(map[location]int)
	}
	for at := range own {
		collides = collides || g.changing[at] > 0
		g.changing[at]++
	}

	return collides, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		for at := range own {
			if g.changing[at]--; g.changing[at] == 0 {
				delete(g.changing, at)
			}
		}
	}
}

// findDuplicates returns the IDs of the locked networks in which a change concerns an address with several holders, or may do so
// together with a running commit. Call done when the locks are released.
func (f *Feature) findDuplicates(v *cnm.View, c *cnm.Change, locked map[string]bool) (networkIDs []string, done func()) {
	var withdrawals []func()
	for id := range locked {
		n := v.With(c).Network(id)
		holders := holdersUnderPolicies(v, c, n)
		if len(holders) == 0 {
			continue
		}

		collides, withdraw := f.gates.announce(id, holders) // first, so that of two commits at least one notices the other
		withdrawals = append(withdrawals, withdraw)
		if collides || touchesDuplicate(v, c, n, holders) {
			networkIDs = append(networkIDs, id)
		}
	}

	slices.Sort(networkIDs)
	return networkIDs, func() {
		for _, withdraw := range withdrawals {
			withdraw()
		}
	}
}
