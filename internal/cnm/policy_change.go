package cnm

import (
	"maps"
	"reflect"
	"slices"
	"strings"
)

// This file finds the containers that a change of policies concerns, so that its cost does not depend on the other
// containers' policies.

// ChangedPolicies returns the policies that only one of a network's two records has. A policy with other rules is listed in
// both versions.
func ChangedPolicies(pair Pair[Network]) (changed []*Policy) {
	if pair.Was == pair.Is {
		return nil
	}
	var was, is []Policy
	if pair.Was != nil {
		was = pair.Was.Policies
	}
	if pair.Is != nil {
		is = pair.Is.Policies
	}

	// Both lists are sorted by name. If they were not, the result would only have more policies.
	for len(was)+len(is) > 0 {
		switch {
		case len(was) > 0 && len(is) > 0 && hasSameRules(&was[0], &is[0]):
			was, is = was[1:], is[1:]
		case len(is) == 0 || (len(was) > 0 && was[0].Name <= is[0].Name):
			changed = append(changed, &was[0])
			was = was[1:]
		default:
			changed = append(changed, &is[0])
			is = is[1:]
		}
	}
	return changed
}

// hasSameRules reports whether two policies lead to the same firewall rules.
func hasSameRules(p, q *Policy) bool {
	if p.Name != q.Name || p.Number != q.Number || !maps.Equal(p.To, q.To) || !slices.Equal(p.Ports, q.Ports) {
		return false
	}

	samePeer := func(a, b PolicyPeer) bool {
		return a.Everybody == b.Everybody && a.Network == b.Network && a.Prefix == b.Prefix && maps.Equal(a.Labels, b.Labels)
	}
	return slices.EqualFunc(p.From, q.From, samePeer) && (p.Egress == q.Egress || reflect.DeepEqual(p.Egress, q.Egress))
}

// PolicyIndex finds the policies whose selector, Policy.To, matches a container, without trying each policy. The zero
// value has no policies.
type PolicyIndex struct {
	// byLabel has each policy under one label of its selector, and under its digest. Those with an empty selector are in forAll.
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

		digest := label{rarest.key, digestValue(rarest.value)}
		index.byLabel[digest] = append(index.byLabel[digest], p)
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
//
// The second group is found once for each change. The policy feature's lock keeps it valid until the change is committed.
func EgressSandboxIDs(v *View, c *Change) []string {
	if c.egressSelected == nil {
		c.egressSelected = []string{}
		for _, pair := range c.Networks {
			if pair.Was != nil && pair.Is != nil {
				c.egressSelected = append(c.egressSelected, SandboxesSelectedBy(v, pair.Is.ID, ChangedEgressPolicies(pair))...)
			}
		}
	}

	ids := append(c.SandboxIDs(), c.egressSelected...)
	slices.Sort(ids)
	return slices.Compact(ids)
}
