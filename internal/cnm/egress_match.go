package cnm

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
)

// EgressSchemaVersion is the schema version of stored networks that have egress policies, and of sandboxes that have
// allow-lists or taps.
const EgressSchemaVersion = 4

// HasEgress reports whether the network has an egress policy. The network may be nil.
func (n *Network) HasEgress() bool {
	return n != nil && slices.ContainsFunc(n.Policies, func(p Policy) bool { return p.Egress != nil })
}

// StoredVersion returns the lowest schema version that can represent the network in the local store.
func (n *Network) StoredVersion() int {
	if n.HasEgress() {
		return EgressSchemaVersion
	}
	return SchemaVersion
}

// EgressPolicy is an egress policy with its network.
type EgressPolicy struct {
	*Policy
	Network *Network
}

// Title returns the policy's qualified name, POLICY.NETWORK, or [AllowListName].
func (p EgressPolicy) Title() string {
	if p.IsAllowList() {
		return AllowListName
	}
	return p.Name + "." + p.Network.Name
}

// Confinement describes the egress policies that apply to one container. The zero value allows everything.
type Confinement struct {
	// Policies are the egress policies that select the container. It may reach any destination that one of them allows.
	Policies []EgressPolicy
	// Audit is true if all policies in the Policies field are in audit mode. That field never mixes modes: if any
	// enforcing policy selects the container, the field omits the audit policies.
	Audit bool
	// Pending is true if the runtime has not reported the container's labels yet, and an egress policy might select the
	// container once it does. Until then, the container can reach only the destinations that the Policies field allows.
	Pending bool
	// Closed is true if the container has lost egress policies; see [Closure]. It too can reach only the destinations that the
	// Policies field allows.
	Closed bool
	// List is the container's allow-list, or nil. A connection must pass it, and also what the fields above describe.
	List *Policy
	// Networks are the container's networks. They are set only with List.
	Networks []*Network
}

// Selected reports whether an allow-list or egress policies apply to the container, or might apply once its labels are known.
func (c Confinement) Selected() bool { return c.List != nil || c.SelectedByLabel() }

// SelectedByLabel is like Selected, but ignores the allow-list.
func (c Confinement) SelectedByLabel() bool { return c.Pending || c.Closed || len(c.Policies) > 0 }

// ListPolicies returns the allow-list as a policy of each of the container's networks.
func (c Confinement) ListPolicies() (out []EgressPolicy) {
	for _, n := range c.Networks {
		out = append(out, EgressPolicy{c.List, n})
	}
	return out
}

// EgressOf returns the egress policies that apply to a container, from all its networks. The sandboxes that serve the
// host itself and WireGuard peers (see [Access]) have none.
func EgressOf(v *View, sb *Sandbox) (out Confinement) {
	if sb == nil || sb.Access.Kind != "" {
		return out
	}
	out.Closed = sb.Closed.Egress
	var audits, byImage []EgressPolicy
	for _, ep := range v.Members(sb.ID) {
		n := v.Network(ep.NetworkID)
		if !n.HasEgress() {
			continue
		}
		labels := LabelsOf(ep, sb)
		withImage := withImageLabels(labels)
		for i := range n.Policies {
			switch p := &n.Policies[i]; {
			case p.Egress == nil:
			case !Selected(p.To, withImage):
				// The policy does not select the container now, but may do so once the runtime reports more about the
				// container. The runtime reports the labels together with the container's name. If the name is known, a
				// label selector therefore cannot match later. A selector by name still can, because aliases are
				// reported last.
				_, byName := p.To[LabelName]
				maySelect := labels[LabelRuntimeLabels] == LabelsPending && (byName || sb.Runtime.Name == "")
				out.Pending = out.Pending || (!p.Egress.Audit && maySelect)
			case p.Egress.Audit:
				audits = append(audits, EgressPolicy{p, n})
			case !Selected(p.To, labels):
				byImage = append(byImage, EgressPolicy{p, n})
			default:
				out.Policies = append(out.Policies, EgressPolicy{p, n})
			}
		}
	}
	// The byImage list holds the policies that select the container only by a label of its image, which is untrusted.
	// Use these policies only if no other policy applies. An image label can thus restrict the container, but can never
	// allow traffic that other policies forbid.
	if !out.Selected() {
		out.Policies = byImage
	}
	if out.List = sb.AllowList; out.List != nil {
		for _, p := range allowListIn(v, out.List, v.Members(sb.ID)) {
			out.Networks = append(out.Networks, p.Network)
		}
	}
	if !out.Selected() && len(audits) > 0 {
		out.Policies, out.Audit = audits, true
	}
	return out
}

// EgressVerdict is the result of evaluating egress policies for a new connection or a DNS query.
type EgressVerdict struct {
	Confinement
	// Allowed is true if a policy allows the traffic, or if no policy selects the container. In audit mode, traffic
	// passes even if Allowed is false.
	Allowed bool
	// By is the name (POLICY.NETWORK) of the policy that allows the traffic. Name is the DNS name that matched, if any.
	By, Name string
	// Unlisted is true if the container's allow-list does not allow the traffic.
	Unlisted bool
	// ChecksName is true if the connection is allowed only if it also asks for an allowed site, by its TLS server name or HTTP
	// host.
	ChecksName bool
	// Refused is true if the connection is denied with a TCP reset. Other denied traffic is dropped.
	Refused bool
}

// Passes reports whether the packet is not dropped.
func (v EgressVerdict) Passes() bool { return v.Allowed || v.Audit }

// Cover reports whether p includes the given protocol and port. The zero PolicyPorts covers everything. Use port zero
// for ICMP.
func (p PolicyPorts) Cover(protocol uint8, port uint16) bool {
	return p.Protocol == 0 || (p.Protocol == protocol && p.Port <= port && port <= p.PortEnd)
}

// SelectsIn reports whether destination d of the policy can match containers in network n. The policy of a cluster-wide
// network never matches in a local network, because local networks differ from host to host.
func (p EgressPolicy) SelectsIn(d *Destination, n *Network) bool {
	if p.IsAllowList() { // it is a policy of each network of its container, and reaches no other
		return n.ID == p.Network.ID && (d.Network == "" || d.Network == n.Name)
	}
	if d.Network == "" {
		return n.ID == p.Network.ID
	}
	return d.Network == n.Name && (p.Network.Scope != Global || n.Scope == Global)
}

// EgressPoliciesInto returns the egress policies that may allow traffic to containers in n: the policies of n, and
// those of other networks that name n in a destination. It includes the allow-lists of n's containers that name containers.
func (v *View) EgressPoliciesInto(n *Network) (out []EgressPolicy) {
	all := make(map[string]*Network)
	v.records.mu.RLock()
	for id, other := range v.records.networks {
		if other.HasEgress() {
			all[id] = other
		}
	}
	v.records.mu.RUnlock()
	for _, c := range v.changes {
		for _, p := range c.Networks {
			put(all, p, func(n *Network) string { return n.ID })
		}
	}
	all[n.ID] = n
	for _, id := range slices.Sorted(maps.Keys(all)) {
		for i := range all[id].Policies {
			p := EgressPolicy{&all[id].Policies[i], all[id]}
			if p.Egress != nil && (id == n.ID || slices.ContainsFunc(p.Egress.Allow, func(d Destination) bool { return p.SelectsIn(&d, n) })) {
				out = append(out, p)
			}
		}
	}

	for _, list := range v.allowListsNamingContainers() {
		if list.Network.ID == n.ID {
			out = append(out, list)
		}
	}
	return out
}

// EgressTargets returns the IDs of the networks that egress policies name as destinations. It considers only the
// policies of the networks that this change creates, edits or deletes, and [Change.ChangedAllowLists].
func (c *Change) EgressTargets(v *View) (ids []string) {
	if c.Repair {
		return nil
	}
	var names []string
	for _, pair := range c.Networks {
		for _, n := range []*Network{pair.Was, pair.Is} {
			for i := 0; n != nil && pair.Was != pair.Is && i < len(n.Policies); i++ {
				names = append(names, n.Policies[i].NamedNetworks()...)
			}
		}
	}
	for _, list := range c.ChangedAllowLists(v) {
		names = append(names, list.Network.Name)
	}

	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if n := v.NetworkByName(name); n != nil {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// NamedNetworks returns the network names in the destinations of an egress policy.
func (p *Policy) NamedNetworks() (names []string) {
	for i := 0; p.Egress != nil && i < len(p.Egress.Allow); i++ {
		if name := p.Egress.Allow[i].Network; name != "" {
			names = append(names, name)
		}
	}
	return names
}

// Selects reports whether the destination matches a container with the given labels and service names. It does not
// check the container's network; see SelectsIn.
func (d *Destination) Selects(labels map[string]string, names []string) bool {
	return (len(d.Labels) > 0 && Selected(d.Labels, labels)) || (d.Service != "" && slices.Contains(names, d.Service))
}

// egressWarnings returns warnings about selectors and destinations of an egress policy that match no container or have
// no effect.
func (n *Network) egressWarnings(p *Policy, containers []map[string]string) (out []string) {
	warn := func(format string, values ...any) {
		out = append(out, fmt.Sprintf("policy %q: ", p.Name+"."+n.Name)+fmt.Sprintf(format, values...))
	}
	unmatched := func(selector map[string]string) bool {
		return len(selector) > 0 && !slices.ContainsFunc(containers, func(has map[string]string) bool { return Selected(selector, has) })
	}
	if len(p.To) > 0 && selectsNone(p.To, containers) {
		warn("for %q selects no container yet", FormatSelector(p.To))
	}
	if unknown := unlabelled(p.To, containers); unknown > 0 {
		warn("the runtime does not report the labels of %d of the network's containers, so for %q leaves them unrestricted; select them with name=, or see dnet doctor",
			unknown, FormatSelector(p.To))
	}
	const listed = 7
	for _, d := range p.Egress.Allow {
		switch local, is := strings.CutSuffix(d.Name, "."+n.Name); {
		case len(out) >= listed:
			return out
		case d.Lookup, d.Network != "":
		case is && local != "*":
			warn("allow %q: the name of a container or service opens nothing; write name=%[2]s or service:%[2]s", d, local)
		case unmatched(d.Labels), d.Service != "" && unmatched(map[string]string{LabelName: d.Service}):
			warn("allow %q selects no container", d)
		}
	}
	return out
}

// PublicAddress reports, in its second result, whether address is a public Internet address. The first result is the
// address itself or, for NAT64, the embedded IPv4 address. A DNS name in an egress policy allows connections only to
// public addresses.
func PublicAddress(address netip.Addr) (netip.Addr, bool) {
	bytes := address.AsSlice()
	switch {
	case !address.IsGlobalUnicast() || address.IsPrivate() || address.Is4In6():
		return address, false
	case address.Is4() && (bytes[0] == 0 || bytes[0] >= 240): // 0/8, 240/4
		return address, false
	case address.Is4() && bytes[0] == 100 && bytes[1]&0xc0 == 64: // 100.64/10 (RFC 6598)
		return address, false
	case address.Is6() && string(bytes[:4]) == "\x00\x64\xff\x9b": // NAT64 (RFC 6052, RFC 8215)
		return PublicAddress(netip.AddrFrom4([4]byte(bytes[12:])))
	case address.Is6() && bytes[0]&0xe0 != 0x20: // only 2000::/3 is assigned (RFC 4291)
		return address, false
	}
	return address, true
}
