package core

import (
	"maps"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// fastPaths computes the desired eBPF fast path configuration from the rest of the desired kernel state. If a firewall
// rule excludes a sandbox from the fast path, all of the sandbox's endpoints are excluded.
func (c *Core) fastPaths(v *cnm.View, parts []netstate.Part) []netstate.Part {
	if c.NoFastPath {
		return nil
	}
	clearances := netstate.Clearances(parts)
	out := netstate.FastPaths(parts, func(owner string) netstate.Clearance {
		switch ep := v.Endpoint(OwnerID("endpoint", owner)); {
		case ep == nil:
			return clearances[owner]
		case v.Sandbox(ep.SandboxID) == nil || cnm.WantsFullPath(ep, v.Sandbox(ep.SandboxID)):
			return netstate.ClearNothing
		default:
			return max(clearances[owner], clearances[v.Sandbox(ep.SandboxID).Owner()])
		}
	})
	if len(out) == 0 || c.host.Features().FastPath() != nil {
		return nil
	}
	return out
}

// withFastPaths adds the eBPF fast path configuration to the kernel state before and after a change. The "there"
// parameter is the state before, and "wanted" is the state after. The results also cover networks and sandboxes outside
// the change, because a change such as a new policy can move them on or off the fast path.
func (c *Core) withFastPaths(before, after *cnm.View, change *cnm.Change, there, wanted []netstate.Part) (from, to []netstate.Part, err error) {
	if change.Repair { // the observed state already includes fast paths
		return there, append(wanted, c.fastPaths(after, wanted)...), nil
	}
	others := cleared(after, change, there, wanted)
	complete := func(v *cnm.View, parts []netstate.Part) ([]netstate.Part, error) {
		all := parts
		if len(others.Networks)+len(others.Sandboxes) > 0 {
			rest, err := c.featureParts(v, others)
			if err != nil {
				return nil, err
			}
			all = slices.Concat(parts, rest)
		}
		// Remove any fast paths from the "parts" slice. It can contain some if it holds observed kernel state
		// (Change.Found). Filter a copy, because the slice may share memory with the desired state.
		parts = slices.DeleteFunc(slices.Clone(parts), func(p netstate.Part) bool { return len(p.FastPaths) > 0 })
		return append(parts, c.fastPaths(v, all)...), nil
	}
	if from, err = complete(before, there); err != nil {
		return nil, nil, err
	}
	to, err = complete(after, wanted)
	return from, to, err
}

// cleared returns the networks and sandboxes that become eligible or ineligible for the fast path as a side effect of a
// change. It omits those that are part of the change itself.
func cleared(v *cnm.View, change *cnm.Change, there, wanted []netstate.Part) *cnm.Change {
	was, is := netstate.Clearances(there), netstate.Clearances(wanted)
	out := &cnm.Change{}
	if maps.Equal(was, is) {
		return out
	}
	seen := make(map[string]bool)
	for _, id := range slices.Concat(change.NetworkIDs(), change.SandboxIDs()) {
		seen[id] = true
	}
	for _, p := range slices.Concat(there, wanted) {
		if was[p.Owner] == is[p.Owner] {
			continue
		}
		sandboxID := OwnerID("sandbox", p.Owner)
		if ep := v.Endpoint(OwnerID("endpoint", p.Owner)); ep != nil {
			sandboxID = ep.SandboxID
		}
		if sb := v.Sandbox(sandboxID); sb != nil && !seen[sb.ID] {
			seen[sb.ID] = true
			out.Sandboxes = append(out.Sandboxes, cnm.Pair[cnm.Sandbox]{Was: sb, Is: sb})
		}
		if n := v.Network(OwnerID("network", p.Owner)); n != nil && !seen[n.ID] {
			seen[n.ID] = true
			out.Networks = append(out.Networks, cnm.Pair[cnm.Network]{Was: n, Is: n})
		}
	}
	return out
}
