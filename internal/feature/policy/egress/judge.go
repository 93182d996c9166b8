package egress

import (
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/feature/policy/duplicates"
	"github.com/docker/libnetwork/internal/netstate"
)

// dnsPort is the standard DNS port (RFC 1035 section 4.2).
const dnsPort = 53

// Judge returns the firewall's current verdict on a new connection from a container. Use port zero for ICMP.
func (f *Feature) Judge(sandboxID string, protocol netstate.Protocol, to netip.AddrPort) cnm.EgressVerdict {
	c := f.container(sandboxID)
	if c == nil {
		return cnm.EgressVerdict{Allowed: true}
	}
	return c.judge(c.rules(), protocol, to)
}

// Snapshot is a copy of a container's egress rules and of the addresses that DNS answers have allowed for it. It outlasts the
// container.
type Snapshot struct {
	container *container
	rules     *rules
}

// Snapshot returns a sandbox's current state, or nil if the sandbox does not exist.
func (f *Feature) Snapshot(sandboxID string) *Snapshot {
	c := f.container(sandboxID)
	if c == nil {
		return nil
	}
	r := c.rules()

	c.mu.Lock()
	defer c.mu.Unlock()
	return &Snapshot{&container{f: f, id: sandboxID, grants: maps.Clone(c.grants)}, r}
}

// Judge is like [Feature.Judge], but uses the snapshot's rules.
func (s *Snapshot) Judge(protocol netstate.Protocol, to netip.AddrPort) cnm.EgressVerdict {
	return s.container.judge(s.rules, protocol, to)
}

func (c *container) judge(r *rules, protocol netstate.Protocol, to netip.AddrPort) cnm.EgressVerdict {
	if !r.Selected() {
		return cnm.EgressVerdict{Allowed: true}
	}

	f, v := c.f, c.f.Core.View()
	out := cnm.EgressVerdict{Confinement: r.Confinement, Allowed: true}
	owners := sync.OnceValue(func() [][]peer { return peersAt(v, to.Addr()) })

	by, isListed := f.judgeAddress(r, protocol, to, owners)
	if out.By = by; by != "" {
		return out
	}
	if out.Name, out.By, out.ChecksName = c.grantedBy(r, protocol, to); out.Name != "" {
		return out
	}
	out.Allowed = to == netip.AddrPortFrom(f.DNS, dnsPort) && protocol != netstate.SCTP
	out.Unlisted = !out.Allowed && !isListed
	out.Refused = !out.Passes() && protocol == netstate.TCP && !r.waits(v, c.id, to.Addr(), owners())
	return out
}

// judgeAddress returns the title of a policy or allow-list that allows a connection without any DNS name, or "". It also
// reports whether the allow-list alone does, which is true without a list. The function owners calls peersAt.
func (f *Feature) judgeAddress(r *rules, protocol netstate.Protocol, to netip.AddrPort, owners func() [][]peer) (by string, isListed bool) {
	coversPort := func(ports cnm.PolicyPorts) bool { return ports.Cover(uint8(protocol), to.Port()) }
	allows := func(x *index, allIncludes bool, policies ...cnm.EgressPolicy) bool {
		byAddress := func(d cnm.Destination) bool {
			return coversPort(d.Ports) && ((d.Everything && allIncludes) || d.Prefix.Contains(to.Addr()))
		}
		bySelector := func(p cnm.EgressPolicy) bool {
			selects := func(holders []peer) bool { return slices.ContainsFunc(portsToAll(p, holders), coversPort) }
			return p.NamesContainers() && slices.ContainsFunc(owners(), selects)
		}
		return slices.ContainsFunc(x.others, byAddress) || slices.ContainsFunc(policies, bySelector)
	}

	if r.List != nil && !allows(r.list, r.list.everything && f.isInternet(r.Confinement, to.Addr()), r.ListPolicies()...) {
		return "", false
	}
	if !r.SelectedByLabel() {
		return cnm.AllowListName, true
	}

	for i, x := range r.indexes {
		if allows(x, true, r.Policies[i]) {
			return r.Policies[i].Title(), true
		}
	}
	return "", true
}

// peersAt returns the containers, on any host, that have the given address. It groups them by network.
func peersAt(v *cnm.View, address netip.Addr) (out [][]peer) {
	for _, n := range v.Networks() {
		if !slices.ContainsFunc(slices.Concat(n.Subnets4, n.Subnets6), func(s cnm.Subnet) bool { return s.Pool.Prefix.Contains(address) }) {
			continue
		}
		var holders []peer
		for _, ep := range v.EndpointsOf(n.ID) {
			if ep.SandboxID != "" && slices.Contains(cnm.Addresses(ep), address) {
				holders = append(holders, peerOf(v, n, duplicates.Local(ep)))
			}
		}
		for id, place := range cnm.RemotesOf(v, n.ID).All() {
			if !place.MAC.IsZero() && slices.Contains(place.Addresses, address) {
				holders = append(holders, peerOf(v, n, duplicates.Remote(id, place)))
			}
		}
		if len(holders) > 0 {
			out = append(out, holders)
		}
	}
	return out
}

// grantedBy returns the DNS name whose answer made the firewall allow the given destination, and the name
// (POLICY.NETWORK) of the policy that lists that DNS name. Both are empty if no DNS answer allows the destination. It prefers a
// name that allows the connection without a check of its server name.
func (c *container) grantedBy(r *rules, protocol netstate.Protocol, to netip.AddrPort) (name, policy string, isChecked bool) {
	c.mu.Lock()
	g := c.grants[to.Addr()]
	c.mu.Unlock()
	for _, h := range g.holders {
		by := r.byName(h.name, to.Addr(), uint8(protocol), to.Port())
		switch {
		case by == "" || r.until(h).IsZero() || c.f.IsHost(to.Addr()):
		case protocol != netstate.TCP || covers(r.uncheckedPorts(h.name, to.Addr()), protocol, to.Port()):
			return h.name, by, false
		case name == "":
			name, policy = h.name, by
		}
	}
	return name, policy, name != ""
}
