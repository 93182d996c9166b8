package egress

import (
	"cmp"
	"hash/fnv"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// A denied TCP connection is refused at once, unless the denial may be over when the client sends its SYN again. That is so
// in two cases:
//
//   - The client's own labels are not known yet.
//   - A policy allows the client some containers of its network, and the destination is an address of that network whose
//     container is absent or has no labels yet. A container that is being replaced passes through both states.

// awaiting returns the firewall rule that makes the port's denied connections wait in those cases, if one can arise.
func (p port) awaiting(c cnm.Confinement) []netstate.Intent {
	switch {
	case c.Pending:
		return []netstate.Intent{{Kind: netstate.Await, Link: p.link, PolicyNumber: netstate.PendingPolicy}}
	case p.network != nil && awaitsAnyIn(c, p.network):
		return []netstate.Intent{{Kind: netstate.Await, Link: p.link, PolicyNumber: numberOf(p.network)}}
	}

	return nil
}

// numberOf returns the number that identifies a network in Await and Settled rules. It is odd, unlike zero and
// netstate.PendingPolicy. Two networks with one number do harm only if their subnets overlap too.
func numberOf(n *cnm.Network) uint32 {
	hash := fnv.New32a()
	_, _ = hash.Write([]byte(n.ID))

	return hash.Sum32() | 1
}

func (c peer) isStarting() bool { return c.labels[cnm.LabelRuntimeLabels] == cnm.LabelsPending }

// awaitsAnyIn reports whether a container's allow-list or policies allow containers of network n by their labels or services.
func awaitsAnyIn(c cnm.Confinement, n *cnm.Network) bool {
	return selectAnyIn(c.Policies, n) || selectAnyIn(c.ListPolicies(), n)
}

// selectAnyIn reports whether one of the policies allows containers of network n by their labels or services.
func selectAnyIn(policies []cnm.EgressPolicy, n *cnm.Network) bool {
	return slices.ContainsFunc(policies, func(p cnm.EgressPolicy) bool {
		return slices.ContainsFunc(p.Egress.Allow, func(d cnm.Destination) bool {
			return (len(d.Labels) > 0 || d.Service != "") && p.SelectsIn(&d, n)
		})
	})
}

// settlingNetworks returns the IDs of the networks whose containers may all gain or lose their Settled rules by a change of
// policies. In such a network, a changed policy allows containers, and no unchanged policy does.
func settlingNetworks(v *cnm.View, c *cnm.Change) (ids []string) {
	changed := c.ChangedAllowLists(v)
	for _, pair := range c.Networks {
		for _, p := range cnm.ChangedEgressPolicies(pair) {
			changed = append(changed, cnm.EgressPolicy{Policy: p, Network: cmp.Or(pair.Is, pair.Was)})
		}
	}
	if len(changed) == 0 {
		return nil
	}

	isChanged := make(map[uint32]bool) // by the policy's number
	for _, p := range changed {
		isChanged[p.Number] = true
	}

	for _, n := range v.Networks() {
		if !selectAnyIn(changed, n) {
			continue
		}
		unchanged := slices.DeleteFunc(v.EgressPoliciesInto(n), func(p cnm.EgressPolicy) bool { return isChanged[p.Number] })
		if !selectAnyIn(unchanged, n) {
			ids = append(ids, n.ID)
		}
	}

	return ids
}

// waits reports whether the firewall drops a denied SYN from the container, instead of refusing it. The holders are the
// containers that have the destination address.
func (r *rules) waits(v *cnm.View, sandboxID string, to netip.Addr, holders [][]peer) bool {
	isAwaited := func(ep *cnm.Endpoint) bool {
		n := v.Network(ep.NetworkID)
		if n == nil || !isNeighbourIn(n, to) || !awaitsAnyIn(r.Confinement, n) {
			return false
		}
		return !slices.ContainsFunc(holders, func(some []peer) bool {
			return some[0].network.ID == n.ID && !slices.ContainsFunc(some, peer.isStarting)
		})
	}

	return r.Pending || slices.ContainsFunc(v.Members(sandboxID), isAwaited)
}

// isNeighbourIn reports whether an address is in a subnet of network n, and is not its gateway.
func isNeighbourIn(n *cnm.Network, address netip.Addr) bool {
	return slices.ContainsFunc(slices.Concat(n.Subnets4, n.Subnets6), func(s cnm.Subnet) bool {
		return s.Pool.Prefix.Contains(address) && s.Gateway.Addr() != address
	})
}
