package cnm

import (
	"cmp"
	"maps"
	"slices"
)

// An allow-list is an egress policy that belongs to one sandbox instead of a network. It differs from a network's policy in
// three ways:
//
//   - It narrows the network's policies instead of adding to them: a connection must pass both.
//   - Its destination "all" means the internet; see [netstate.IsInternet].
//   - It hides the names of the containers that it does not allow.

// AllowListName is the name of every allow-list. No policy of a network can have it.
const AllowListName = "(allow-list)"

// The numbers of allow-lists come from a range that [Network.NumberPolicies] leaves free. Each list uses two: its own, which
// is even, and the next one for its destination "all".
const (
	FirstAllowListNumber = 0x7f000000
	LastAllowListNumber  = 0x7ffffffe
)

// ParseAllowList reads destinations in the syntax of [ParseEgress]. The list gets its number when it is committed.
func ParseAllowList(allow []string) (*Policy, error) {
	egress, err := ParseEgress(allow, false)
	if err != nil {
		return nil, Wrap("allow-list", err)
	}
	return NewAllowList(egress.Allow), nil
}

// NewAllowList is like ParseAllowList, for destinations that are parsed already.
func NewAllowList(allow []Destination) *Policy {
	return &Policy{Name: AllowListName, Egress: &Egress{Allow: allow}}
}

// IsAllowList reports whether the policy belongs to a sandbox.
func (p *Policy) IsAllowList() bool { return p.Name == AllowListName }

// NamesContainers reports whether an egress policy allows containers by their labels or services. The policy may be nil.
func (p *Policy) NamesContainers() bool {
	return p != nil && slices.ContainsFunc(p.Egress.Allow, func(d Destination) bool { return len(d.Labels) > 0 || d.Service != "" })
}

// checkAllowList validates the sandbox's allow-list, if it has one.
func (s *Sandbox) checkAllowList() error {
	switch {
	case s.AllowList == nil:
		return nil
	case s.Namespace.Kind == HostNamespace:
		return invalid("allow-list: a container in the host's network namespace cannot be filtered; give it a network of its own")
	case s.Namespace.Kind == Handover:
		return invalid("allow-list: another engine adds interfaces to this container; select it with an egress policy instead")
	}
	return Wrap("allow-list", s.AllowList.checkEgress())
}

// StoredVersion returns the lowest schema version that can represent the sandbox in the local store. Release 0.11.0 refuses
// to open a store with a higher one than [SchemaVersion], and so cannot run a confined container without its allow-list,
// or delete the tap of a running VM.
func (s *Sandbox) StoredVersion() int {
	if s.AllowList != nil || s.Tap != nil {
		return EgressSchemaVersion
	}
	return SchemaVersion
}

// allowListIn returns an allow-list as a policy of each of the endpoints' networks. That is the form in which its labels and
// services select containers.
func allowListIn(v *View, list *Policy, endpoints []*Endpoint) (out []EgressPolicy) {
	for _, ep := range endpoints {
		n := v.Network(ep.NetworkID)
		if n != nil && !slices.ContainsFunc(out, func(p EgressPolicy) bool { return p.Network.ID == n.ID }) {
			out = append(out, EgressPolicy{list, n})
		}
	}
	return out
}

// allowListsNamingContainers returns the allow-lists that have labels or services among their destinations, each as a policy
// of its container's networks. Other lists add nothing to its cost.
func (v *View) allowListsNamingContainers() (out []EgressPolicy) {
	v.records.mu.RLock()
	sandboxes := maps.Clone(v.records.namingContainers)
	v.records.mu.RUnlock()

	for _, c := range v.changes {
		for _, p := range c.Sandboxes {
			indexAllowList(sandboxes, p)
		}
	}

	for _, id := range slices.Sorted(maps.Keys(sandboxes)) {
		out = append(out, allowListIn(v, sandboxes[id].AllowList, v.Members(id))...)
	}
	return out
}

// indexAllowList updates a map of the sandboxes whose allow-lists name containers.
func indexAllowList(naming map[string]*Sandbox, p Pair[Sandbox]) {
	if p.Is != nil && p.Is.AllowList.NamesContainers() {
		naming[p.Is.ID] = p.Is
	} else {
		delete(naming, p.one().ID)
	}
}

// ChangedAllowLists returns the allow-lists that a change makes select other containers: those that name containers, and
// that it creates, replaces, deletes, or moves to other networks. The result is the same for the views before and after the
// change.
func (c *Change) ChangedAllowLists(v *View) (out []EgressPolicy) {
	if c.Repair {
		return nil
	}

	for _, id := range c.SandboxIDs() {
		var was, is *Policy
		if i := slices.IndexFunc(c.Sandboxes, func(p Pair[Sandbox]) bool { return p.one().ID == id }); i >= 0 {
			was, is = cmp.Or(c.Sandboxes[i].Was, &Sandbox{}).AllowList, cmp.Or(c.Sandboxes[i].Is, &Sandbox{}).AllowList
		} else if sb := v.Sandbox(id); sb != nil {
			was, is = sb.AllowList, sb.AllowList
		}
		if !was.NamesContainers() && !is.NamesContainers() {
			continue
		}

		moved := c.movedEndpoints(id)
		if was == is && len(moved) == 0 {
			continue
		}
		for _, list := range slices.Compact([]*Policy{was, is}) {
			if list.NamesContainers() {
				out = append(out, allowListIn(v, list, append(v.Members(id), moved...))...)
			}
		}
	}
	return out
}

// movedEndpoints returns the endpoints that join or leave a sandbox.
func (c *Change) movedEndpoints(sandboxID string) (out []*Endpoint) {
	for _, p := range c.Endpoints {
		was, is := p.Was != nil && p.Was.SandboxID == sandboxID, p.Is != nil && p.Is.SandboxID == sandboxID
		if was != is {
			out = append(out, p.one())
		}
	}
	return out
}
