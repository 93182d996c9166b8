package egress

import (
	"net/netip"
	"slices"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file combines a container's allow-list and its policies by label into answers about DNS names.

// rules holds the egress policies in force for one container between two commits.
type rules struct {
	*moment
	cnm.Confinement
	// indexes holds one lookup table of allowed DNS names for each of the container's egress policies, in the same
	// order as the Policies field.
	indexes []*index
	// list is the lookup table of the allow-list, and revealed returns the result of findRevealed. Both are nil without a list.
	list     *index
	revealed func() map[netip.Addr]bool
	// links lists the container's bridge ports.
	links []string
	// addresses lists the container's addresses on those ports.
	addresses []netip.Addr
	// unlabelled is set to the sandbox's record while the daemon waits for the runtime to report the container's
	// labels. It is set only if an egress policy in audit mode might select the container, and is otherwise nil.
	unlabelled *cnm.Sandbox
}

// bothAllow reports whether the allow-list passes a test, and also one of the policies by label. A container that lacks one of
// the two needs only the other.
func (r *rules) bothAllow(allows func(*index) bool) bool {
	byLabel := slices.ContainsFunc(r.indexes, allows)
	if r.List == nil {
		return byLabel
	}
	return allows(r.list) && (byLabel || !r.SelectedByLabel())
}

func (r *rules) resolves(name string) bool {
	return r.bothAllow(func(x *index) bool { return x.resolves(name) })
}

// ports returns the ports that an answer for a DNS name opens at a public address. The address may be zero if it is unknown.
func (r *rules) ports(name string, address netip.Addr) []cnm.PolicyPorts {
	return r.combine((*index).ports, name, address)
}

// uncheckedPorts returns those of the ports at which a connection may ask for any site. The allow-list and the policies by
// label must both allow that.
func (r *rules) uncheckedPorts(name string, address netip.Addr) []cnm.PolicyPorts {
	return r.combine((*index).uncheckedPorts, name, address)
}

// checksNames reports whether the server names of some of the container's connections are checked.
func (r *rules) checksNames() bool {
	return (r.list != nil && r.list.checksNames) || slices.ContainsFunc(r.indexes, func(x *index) bool { return x.checksNames })
}

// combine returns the ports that the allow-list and the policies by label have in common for a name at an address.
func (r *rules) combine(portsOf func(*index, string) []cnm.PolicyPorts, name string, address netip.Addr) []cnm.PolicyPorts {
	var byLabel []cnm.PolicyPorts
	for _, x := range r.indexes {
		byLabel = append(byLabel, portsOf(x, name)...)
	}
	if r.List == nil {
		return byLabel
	}

	listed := portsOf(r.list, name)
	if !r.SelectedByLabel() {
		return listed
	}

	// One side may allow the name, and the other the address. If both allow the address, no grant is needed.
	var labelledAt []cnm.PolicyPorts
	for _, x := range r.indexes {
		labelledAt = append(labelledAt, x.portsAt(address)...)
	}
	return append(commonPorts(listed, append(labelledAt, byLabel...)), commonPorts(r.list.portsAt(address), byLabel)...)
}

// portsAt returns the ports that a policy's subnets, and its destination "all", allow at a public address.
func (x *index) portsAt(address netip.Addr) (out []cnm.PolicyPorts) {
	for _, d := range x.others {
		if d.Everything || d.Prefix.Contains(address) {
			out = append(out, d.Ports)
		}
	}
	return out
}

// byName returns the title of a policy or allow-list by which a DNS name opens a port at an address, or "" if it does not.
func (r *rules) byName(name string, address netip.Addr, protocol uint8, port uint16) string {
	covers := func(p cnm.PolicyPorts) bool { return p.Cover(protocol, port) }
	allowed := r.ports
	if netstate.Protocol(protocol) == netstate.UDP && port == cnm.PortHTTPS { // the server name in QUIC cannot be checked
		allowed = r.uncheckedPorts
	}
	if !slices.ContainsFunc(allowed(name, address), covers) {
		return ""
	}

	for i, x := range r.indexes {
		if slices.ContainsFunc(x.ports(name), covers) {
			return r.Policies[i].Title()
		}
	}
	return cnm.AllowListName
}

// resolves reports whether the rules allow name, either directly or as the CNAME target of an allowed name.
func (c *container) resolves(r *rules, name string) bool {
	return r.resolves(name) || len(c.origins(r, name)) > 1
}

func (c *container) rules() *rules {
	m := c.f.now.Load() // read before the records, so that a concurrent commit invalidates the result
	if r := c.known.Load(); r != nil && r.moment == m {
		return r
	}
	v := c.f.Core.View()
	sb := v.Sandbox(c.id)
	r := &rules{moment: m, Confinement: cnm.EgressOf(v, sb)}
	for _, p := range inForce(r.Confinement) {
		r.indexes = append(r.indexes, c.f.indexOf(p.Egress))
	}
	if r.List != nil {
		if was := c.known.Load(); was != nil && was.List == r.List {
			r.list = was.list
		} else {
			r.list = newIndex(r.List.Egress, c.f.checksNames(r.List.Egress))
		}
		r.revealed = sync.OnceValue(func() map[netip.Addr]bool { return findRevealed(v, c.id, r.Confinement) })
	}
	if sb != nil && awaitsLabels(v, sb) && mayBeAudited(v, sb) {
		r.unlabelled = sb
	}
	if r.Selected() {
		ports, _, err := c.f.ports(v, sb)
		if err != nil {
			c.f.Log.Error("allowed DNS names open nothing for a container", "container", sb.Called(), "error", err)
		}
		for _, p := range ports {
			r.links, r.addresses = append(r.links, p.link), append(r.addresses, p.addresses...)
		}
	}
	c.known.Store(r)
	return r
}
