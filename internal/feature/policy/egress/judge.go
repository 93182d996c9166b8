package egress

import (
	"net/netip"
	"slices"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// dnsPort is the standard DNS port (RFC 1035 section 4.2).
const dnsPort = 53

// Judge returns the firewall's current verdict on a new connection from a container. Use port zero for ICMP.
func (f *Feature) Judge(sandboxID string, protocol netstate.Protocol, to netip.AddrPort) cnm.EgressVerdict {
	c := f.container(sandboxID)
	if c == nil || !c.rules().Selected() {
		return cnm.EgressVerdict{Allowed: true}
	}
	r, v := c.rules(), f.Core.View()
	out := cnm.EgressVerdict{Confinement: r.Confinement, Allowed: true}
	owners := sync.OnceValue(func() []peer { return peersAt(v, to.Addr()) })
	for i, x := range r.indexes {
		if slices.ContainsFunc(x.others, func(d cnm.Destination) bool {
			selects := func(p peer) bool { return r.Policies[i].SelectsIn(&d, p.network) && d.Selects(p.labels, p.names) }
			if !d.Ports.Cover(uint8(protocol), to.Port()) {
				return false
			}
			return d.Everything || d.Prefix.Contains(to.Addr()) || (!d.Prefix.IsValid() && slices.ContainsFunc(owners(), selects))
		}) {
			out.By = r.Policies[i].Title()
			return out
		}
	}
	if out.Name, out.By = c.grantedBy(r, protocol, to); out.Name != "" {
		return out
	}
	sb := v.Sandbox(sandboxID)
	out.Allowed = sb != nil && sb.Namespace.Kind == cnm.Handover && to == netip.AddrPortFrom(f.DNS, dnsPort) && protocol != netstate.SCTP
	return out
}

// peer describes a container in one network, for matching against policy destinations.
type peer struct {
	network *cnm.Network
	labels  map[string]string
	names   []string
}

// peersAt returns the containers, on any host, that have the given address.
func peersAt(v *cnm.View, address netip.Addr) (out []peer) {
	for _, n := range v.Networks() {
		if !slices.ContainsFunc(slices.Concat(n.Subnets4, n.Subnets6), func(s cnm.Subnet) bool { return s.Pool.Prefix.Contains(address) }) {
			continue
		}
		for _, ep := range v.EndpointsOf(n.ID) {
			if ep.SandboxID != "" && slices.Contains(cnm.Addresses(ep), address) {
				out = append(out, peer{n, cnm.LabelsOf(ep, v.Sandbox(ep.SandboxID)), ep.MemberOf()})
			}
		}
		for place := range cnm.RemotesOf(v, n.ID).Values() {
			if !place.MAC.IsZero() && slices.Contains(place.Addresses, address) {
				out = append(out, peer{n, place.Labels, backendNames(place)})
			}
		}
	}
	return out
}

// grantedBy returns the DNS name whose answer made the firewall allow the given destination, and the name
// (POLICY.NETWORK) of the policy that lists that DNS name. Both are empty if no DNS answer allows the destination.
func (c *container) grantedBy(r *rules, protocol netstate.Protocol, to netip.AddrPort) (name, policy string) {
	c.mu.Lock()
	g := c.grants[to.Addr()]
	c.mu.Unlock()
	for _, h := range g.holders {
		if by := r.byName(h.name, uint8(protocol), to.Port()); by != "" && !r.until(h).IsZero() && !c.f.isHost(to.Addr()) {
			return h.name, by
		}
	}
	return "", ""
}
