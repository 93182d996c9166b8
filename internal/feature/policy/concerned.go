package policy

import (
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// This file chooses the containers whose rules a change may alter. Parts runs with the old and with the new records, and
// a container that only one run describes would lose its rules. So the choice depends only on the change, and on the
// labels of containers that are not part of it.

// plannedSandboxes returns the sorted IDs of the sandboxes for which a change may alter the policies that select them.
func plannedSandboxes(v *cnm.View, c *cnm.Change) []string {
	ids := c.SandboxIDs()
	for _, p := range c.Networks {
		if edited(p) {
			ids = slices.Concat(ids, reselected(v, c, p), routersIn(v, p))
		} else if !c.Repair && (p.Was == nil || p.Is == nil) {
			for _, networkID := range naming(v, p) {
				ids = append(ids, sandboxesIn(v, networkID)...)
			}
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// reselected returns the IDs of the sandboxes that an edit of a network's policies gives other ingress policies, or other
// lists of sources.
func reselected(v *cnm.View, c *cnm.Change, p cnm.Pair[cnm.Network]) []string {
	changed := slices.DeleteFunc(cnm.ChangedPolicies(p), func(policy *cnm.Policy) bool { return policy.Egress != nil })
	return cnm.SandboxesSelectedBy(v, p.Is.ID, append(changed, regrouped(c, p.Is.ID)...))
}

func sandboxesIn(v *cnm.View, networkID string) (ids []string) {
	for _, ep := range v.EndpointsOf(networkID) {
		if ep.SandboxID != "" {
			ids = append(ids, ep.SandboxID)
		}
	}
	return ids
}

// relisted returns the networks in which a change may alter the lists of sources, by ID. Each has a function that reports
// whether that concerns a local container.
func relisted(v *cnm.View, c *cnm.Change) map[string]func(*cnm.Endpoint) bool {
	out := make(map[string]func(*cnm.Endpoint) bool)
	for _, p := range c.Sources {
		lists := changedLists(p)
		if len(lists) == 0 {
			continue
		}
		out[p.Is.NetworkID] = func(ep *cnm.Endpoint) bool {
			labels := cnm.LabelsOf(ep, v.Sandbox(ep.SandboxID))
			networks := cnm.SharedNetworks(v, ep.SandboxID, v.Network(ep.NetworkID))
			return slices.ContainsFunc(lists, func(list *cnm.Policy) bool { return list.Names(labels, networks) })
		}
	}

	for _, id := range c.Duplicated {
		out[id] = func(*cnm.Endpoint) bool { return true }
	}
	return out
}
