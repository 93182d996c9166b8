package policy

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file maintains the cnm.PolicySources records, which keep the firewall from listing each container once for each policy
// that allows it.
//
// When a list comes into use or goes out of use, the rules of all its containers change. The commit that causes this therefore
// locks the network exclusively, like a change of its policies.

// sourcesOf returns a network's record, which it derives if the view has none.
func sourcesOf(v *cnm.View, n *cnm.Network) *cnm.PolicySources {
	if s := cnm.SourcesOf(v, n); s != nil {
		return s
	}
	return deriveSources(v, n)
}

// lists groups a network's policies by their label and network selectors. The policy with the lowest number stands for a group.
func lists(n *cnm.Network) map[uint32]*cnm.Policy {
	keys, first := make(map[uint32]string), make(map[string]*cnm.Policy)
	for i := range n.Policies {
		p := &n.Policies[i]
		if key := selectorsOf(p); key != "" {
			keys[p.Number] = key
			if first[key] == nil || p.Number < first[key].Number {
				first[key] = p
			}
		}
	}
	out := make(map[uint32]*cnm.Policy, len(keys))
	for number, key := range keys {
		out[number] = first[key]
	}
	return out
}

// selectorsOf returns a text that is equal for policies that allow the same containers, or "" for one that names none.
func selectorsOf(p *cnm.Policy) string {
	var all []string
	for _, peer := range p.From {
		if len(peer.Labels) > 0 || peer.Network != "" {
			all = append(all, fmt.Sprintf("%q%q", peer.Labels, peer.Network))
		}
	}
	slices.Sort(all)
	return strings.Join(slices.Compact(all), "")
}

// deriveSources returns a network's record, with the lists that the containers in v need.
func deriveSources(v *cnm.View, n *cnm.Network) *cnm.PolicySources {
	s := &cnm.PolicySources{NetworkID: n.ID, Policies: n.Policies, List: lists(n), InUse: make(map[*cnm.Policy]bool)}
	if len(s.List) == 0 {
		return s
	}

	var listed []*cnm.Policy
	for i := range n.Policies {
		if p := &n.Policies[i]; s.List[p.Number] != nil {
			listed = append(listed, p)
		}
	}
	s.Listed = cnm.IndexPolicies(listed)

	for _, ep := range v.EndpointsOf(n.ID) {
		maps.Copy(s.InUse, needs(v, n, s, ep))
	}
	return s
}

// needs returns the lists of the policies that select an endpoint's container.
func needs(v *cnm.View, n *cnm.Network, s *cnm.PolicySources, ep *cnm.Endpoint) map[*cnm.Policy]bool {
	sb := v.Sandbox(ep.SandboxID)
	if sb == nil || ep.NetworkID != n.ID {
		return nil
	}

	out := make(map[*cnm.Policy]bool)
	labels := cnm.LabelsOf(ep, sb)
	for _, p := range s.Listed.Matching(labels) {
		if cnm.AppliesTo(n, p, labels) {
			out[s.List[p.Number]] = true
		}
	}
	return out
}

// neededBy returns the lists that the given sandboxes need in a network.
func neededBy(v *cnm.View, n *cnm.Network, s *cnm.PolicySources, sandboxes []string) map[*cnm.Policy]bool {
	out := make(map[*cnm.Policy]bool)
	for _, id := range sandboxes {
		for _, ep := range v.Members(id) {
			maps.Copy(out, needs(v, n, s, ep))
		}
	}
	return out
}

// keepsSources reports whether a change certainly leaves a network's record as it is, although other commits run beside it.
// The caller holds the network's lock shared. The leave callback announces that the change's sandboxes may stop needing a
// list, and returns the sandboxes for which that is announced.
func keepsSources(v *cnm.View, c *cnm.Change, n *cnm.Network, leave func() map[string]bool) bool {
	s := cnm.SourcesOf(v, n)
	if s == nil || len(s.List) == 0 {
		return s != nil
	}
	dropped := neededBy(v, n, s, c.SandboxIDs())
	for list := range neededBy(v.With(c), n, s, c.SandboxIDs()) {
		delete(dropped, list)
		if !s.InUse[list] {
			return false
		}
	}
	if len(dropped) == 0 {
		return true
	}
	leaving := leave() // before the endpoints are read, so that of two commits that leave, at least one sees the other
	for _, ep := range v.EndpointsOf(n.ID) {
		if leaving[ep.SandboxID] {
			continue
		}
		for list := range needs(v, n, s, ep) {
			delete(dropped, list)
		}
		if len(dropped) == 0 {
			return true
		}
	}
	return false
}

// updateSources adds a network's record to a change. The caller holds the network's lock exclusively.
func updateSources(v *cnm.View, c *cnm.Change, n *cnm.Network) {
	var was *cnm.PolicySources
	if old := v.Network(n.ID); old != nil {
		was = sourcesOf(v, old)
	}
	is := was
	if !c.Repair || was == nil {
		is = deriveSources(v.With(c), n)
	}
	c.Sources = append(c.Sources, cnm.Pair[cnm.PolicySources]{Was: was, Is: is})
}

// changedLists returns the policies that stand for the lists that come into use, go out of use, or get other selectors.
func changedLists(p cnm.Pair[cnm.PolicySources]) (changed []*cnm.Policy) {
	if p.Was == nil || p.Was == p.Is {
		return nil
	}

	old := make(map[uint32]*cnm.Policy, len(p.Was.InUse))
	for list := range p.Was.InUse {
		old[list.Number] = list
	}
	for list := range p.Is.InUse {
		if was := old[list.Number]; was != nil && reflect.DeepEqual(was.From, list.From) {
			delete(old, list.Number)
		} else {
			changed = append(changed, list)
		}
	}
	return slices.AppendSeq(changed, maps.Values(old))
}

// regrouped returns the policies of a network that a change leaves in place, but gives another list. That happens if the
// policy that stands for their list comes or goes.
func regrouped(c *cnm.Change, networkID string) (out []*cnm.Policy) {
	for _, pair := range c.Sources {
		if pair.Was == nil || pair.Is.NetworkID != networkID {
			continue
		}
		for i := range pair.Is.Policies {
			p := &pair.Is.Policies[i]
			if was, is := pair.Was.List[p.Number], pair.Is.List[p.Number]; was != nil && is != nil && was.Number != is.Number {
				out = append(out, p)
			}
		}
	}
	return out
}

// listing returns the numbers of the lists in use that have a container.
func listing(s *cnm.PolicySources, labels map[string]string, networks []string) (out []uint32) {
	for list := range s.InUse {
		if list.Names(labels, networks) {
			out = append(out, list.Number)
		}
	}
	slices.Sort(out)
	return out
}

// restrict returns the firewall rules that apply policies to a bridge port, in the order that netstate.Share requires.
func restrict(v *cnm.View, link string, rules cnm.Rules) (out []netstate.Intent) {
	var order []uint32
	groups, sources := make(map[uint32][]uint32), make(map[*cnm.Network]*cnm.PolicySources)
	for _, r := range rules[:min(len(rules), netstate.MostPolicies)] {
		if sources[r.Network] == nil {
			sources[r.Network] = sourcesOf(v, r.Network)
		}
		list := cmp.Or(sources[r.Network].List[r.Number], r.Policy).Number
		if groups[list] == nil {
			order = append(order, list)
		}
		groups[list] = append(groups[list], r.Number)
	}
	place := 0
	for _, list := range order {
		slices.Sort(groups[list])
		group := slices.Compact(groups[list])
		slices.Reverse(group) // the policy that stands for the list has the lowest number
		for i, number := range group {
			out = append(out, netstate.Intent{Kind: netstate.Restrict, Link: link, Place: place, PolicyNumber: number})
			place++
			if number == list {
				continue
			}
			share := netstate.Intent{Kind: netstate.Share, Link: link, PolicyNumber: number, Sources: list}
			if i == len(group)-1 {
				share.Place = place
			}
			out = append(out, share)
		}
	}
	return out
}
