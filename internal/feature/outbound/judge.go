package outbound

import (
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/netstate"
)

// dnsPort is that of RFC 1035 section 4.2.
const dnsPort = 53

// Judge returns what the firewall does now with a new connection of a container. The port of ICMP is zero.
func (f *Feature) Judge(sandboxID string, protocol netstate.Protocol, to netip.AddrPort) cnm.EgressVerdict {
	c := f.container(sandboxID)
	if c == nil || !c.rules().Selected() {
		return cnm.EgressVerdict{Allowed: true}
	}
	r, v := c.rules(), f.View()
	out := cnm.EgressVerdict{Confinement: r.Confinement, Allowed: true}
	for i, x := range r.indexes {
		selects := f.containerAt(v, r.Policies[i].Network, to.Addr())
		if slices.ContainsFunc(x.others, func(d cnm.Destination) bool {
			return d.Ports.Cover(uint8(protocol), to.Port()) && (d.Everything || d.Prefix.Contains(to.Addr()) || selects(&d))
		}) {
			out.By = r.Policies[i].Title()
			return out
		}
	}
	if out.Name = c.grantedBy(protocol, to); out.Name != "" {
		out.By = r.byName(out.Name, uint8(protocol), to.Port())
		return out
	}
	sb := v.Sandbox(sandboxID)
	out.Allowed = sb != nil && sb.Namespace.Kind == cnm.Handover && to == netip.AddrPortFrom(f.DNS, dnsPort) && protocol != netstate.SCTP
	return out
}

// containerAt returns a function that reports whether a destination is the container that has an address in a network.
func (f *Feature) containerAt(v *cnm.View, n *cnm.Network, address netip.Addr) func(*cnm.Destination) bool {
	if slices.ContainsFunc(slices.Concat(n.Subnets4, n.Subnets6), func(s cnm.Subnet) bool { return s.Pool.Prefix.Contains(address) }) {
		for _, ep := range v.EndpointsOf(n.ID) {
			if ep.SandboxID != "" && slices.Contains(core.Addresses(ep), address) {
				labels := cnm.LabelsOf(ep, v.Sandbox(ep.SandboxID))
				return func(d *cnm.Destination) bool { return d.Selects(labels, ep.MemberOf()) }
			}
		}
		for _, place := range f.View().Remotes(n.ID) {
			if !place.MAC.IsZero() && slices.Contains(place.Addresses, address) {
				return func(d *cnm.Destination) bool { return d.Selects(place.Labels, backendNames(place)) }
			}
		}
	}
	return func(*cnm.Destination) bool { return false }
}

// grantedBy returns the DNS name for which a destination is open; empty if it is not.
func (c *container) grantedBy(protocol netstate.Protocol, to netip.AddrPort) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if name := c.grants.valid(target{to.Addr(), protocol, to.Port()}, now); name != "" {
		return name
	}
	return c.grants.valid(target{address: to.Addr()}, now)
}
