package cnm

import (
	"maps"
	"reflect"
	"slices"
	"strings"
)

// This file finds the containers that a change of policies concerns, so that its cost does not depend on the other
// containers' policies.

// ChangedPolicies returns the policies that only one of a network's two records has. An edited policy is listed in both
// versions.
func ChangedPolicies(pair Pair[Network]) (changed []*Policy) {
	if pair.Was == pair.Is {
		return nil
	}

	old := make(map[string]*Policy)
	for i := 0; pair.Was != nil && i < len(pair.Was.Policies); i++ {
		old[pair.Was.Policies[i].Name] = &pair.Was.Policies[i]
	}
	for i := 0; pair.Is != nil && i < len(pair.Is.Policies); i++ {
		p := &pair.Is.Policies[i]
		if reflect.DeepEqual(old[p.Name], p) {
			delete(old, p.Name)
		} else {
			changed = append(changed, p)
		}
	}
	return slices.AppendSeq(changed, maps.Values(old))
}

// PolicyIndex finds the policies whose selector, Policy.To, matches a container, without trying each policy. The zero
// value has no policies.
type PolicyIndex struct {
	// byLabel has each policy under one label of its selector. Those with an empty selector are in forAll.
	byLabel map[label][]*Policy
	forAll  []*Policy
}

type label struct{ key, value string }

// IndexPolicies returns an index of the given policies.
func IndexPolicies(policies []*Policy) PolicyIndex {
	index := PolicyIndex{byLabel: make(map[label][]*Policy)}
	for _, p := range policies {
		if len(p.To) == 0 {
			index.forAll = append(index.forAll, p)
			continue
		}

		// Choose the label with the fewest policies, since selectors often share one, such as their project's.
		var rarest label
		fewest := len(policies)
		for key, value := range p.To {
			if count := len(index.byLabel[label{key, value}]); count < fewest {
				rarest = label{key, value}
				fewest = count
			}
		}
		index.byLabel[rarest] = append(index.byLabel[rarest], p)
	}
	return index
}

// Matching returns the policies whose selector matches a container's labels, including those of an untrusted image. A
// policy may be listed twice, and the order is random. [AppliesTo] says whether a policy is in force.
func (x PolicyIndex) Matching(labels map[string]string) []*Policy {
	labels = withImageLabels(labels)
	found := slices.Clone(x.forAll)
	for key, value := range labels {
		found = append(found, x.byLabel[label{key, value}]...)
	}
	if names := labels[LabelName]; strings.Contains(names, "\n") {
		for name := range strings.SplitSeq(names, "\n") {
			found = append(found, x.byLabel[label{LabelName, name}]...)
		}
	}
	return slices.DeleteFunc(found, func(p *Policy) bool { return !Selected(p.To, labels) })
}

// SandboxesSelectedBy returns the IDs of the sandboxes in a network that one of the policies may select. That includes
// each container whose runtime has not reported its labels yet.
func SandboxesSelectedBy(v *View, networkID string, policies []*Policy) (ids []string) {
	if len(policies) == 0 {
		return nil
	}

	index := IndexPolicies(policies)
	for _, ep := range v.EndpointsOf(networkID) {
		if ep.SandboxID == "" {
			continue
		}
		labels := LabelsOf(ep, v.Sandbox(ep.SandboxID))
		if labels[LabelRuntimeLabels] == LabelsPending || len(index.Matching(labels)) > 0 {
			ids = append(ids, ep.SandboxID)
		}
	}
	return ids
}

// ChangedEgressPolicies returns the egress policies among [ChangedPolicies].
func ChangedEgressPolicies(pair Pair[Network]) []*Policy {
	return slices.DeleteFunc(ChangedPolicies(pair), func(p *Policy) bool { return p.Egress == nil })
}

// EgressSandboxIDs returns the sorted IDs of the sandboxes for which a change may alter the result of [EgressOf]: those
// of the change itself, and those that a created, edited or deleted egress policy may select.
func EgressSandboxIDs(v *View, c *Change) []string {
	ids := c.SandboxIDs()
	for _, pair := range c.Networks {
		if pair.Was != nil && pair.Is != nil {
			ids = append(ids, SandboxesSelectedBy(v, pair.Is.ID, ChangedEgressPolicies(pair))...)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
