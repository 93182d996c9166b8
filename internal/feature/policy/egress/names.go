package egress

import (
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file decides which of a container's DNS queries its egress policies allow to be forwarded upstream.

// moment caches data that is derived from the records, and is valid until the next commit. Each item is computed when a
// DNS query first needs it.
type moment struct {
	// over is closed when the next commit makes this cache stale.
	over chan struct{}
	// used reports whether any network has an egress policy, or any container has an allow-list or is closed.
	used func() bool
	// clients maps the source addresses of DNS queries to sandbox IDs.
	clients func() map[netip.Addr]string
	// subnets returns the subnets of all networks.
	subnets func() []netip.Prefix
	// starting returns the containers that Docker is starting and whose gateway link is not known yet.
	starting func() []*cnm.Sandbox
	// gateway caches the subnets of Docker's gateway bridge, once they have been looked up.
	gateway atomic.Pointer[[]netip.Prefix]
}

func (f *Feature) newMoment() *moment {
	return &moment{
		over:    make(chan struct{}),
		used:    sync.OnceValue(func() bool { return restrictsAny(f.Core.View()) }),
		clients: sync.OnceValue(func() map[netip.Addr]string { return clientsOf(f.Core.View()) }),
		starting: sync.OnceValue(func() []*cnm.Sandbox {
			v := f.Core.View()
			return slices.DeleteFunc(v.Sandboxes(), func(sb *cnm.Sandbox) bool { return !AwaitsGateway(v, sb) })
		}),
		subnets: sync.OnceValue(func() (out []netip.Prefix) {
			for _, n := range f.Core.View().Networks() {
				for _, subnet := range slices.Concat(n.Subnets4, n.Subnets6) {
					if subnet.Pool.Prefix.Bits() > 0 {
						out = append(out, subnet.Pool.Prefix)
					}
				}
			}
			return out
		}),
	}
}

func restrictsAny(v *cnm.View) bool {
	isConfined := func(sb *cnm.Sandbox) bool { return sb.Closed.Egress || sb.AllowList != nil }
	return slices.ContainsFunc(v.Networks(), (*cnm.Network).HasEgress) || slices.ContainsFunc(v.Sandboxes(), isConfined)
}

// clientsOf maps container IP addresses to sandbox IDs. If several sandboxes have the same address, the newest sandbox
// is chosen, because a Docker crash can leave stale sandbox records.
func clientsOf(v *cnm.View) map[netip.Addr]string {
	out, all := make(map[netip.Addr]string), v.Sandboxes()
	slices.SortFunc(all, func(a, b *cnm.Sandbox) int { return a.Created.Compare(b.Created) })
	for _, sb := range all {
		addresses := sb.Runtime.Uplink.Addresses()
		for _, ep := range v.Members(sb.ID) {
			addresses = append(addresses, cnm.Addresses(ep)...)
		}
		for _, address := range addresses {
			out[address] = sb.ID
		}
	}
	return out
}

// index holds a policy's destinations by name, so that a query's cost does not depend on the number of names.
type index struct {
	// names maps each DNS name or wildcard in the policy to its allowed ports. A name that may only be resolved, but not
	// connected to, has none.
	names portsByName
	// unchecked has the part of those ports at which no server name is checked.
	unchecked portsByName
	// checksNames is true if the two differ.
	checksNames bool
	others      []cnm.Destination
	// everything is true if the policy has the destination "all", so that any name may be resolved.
	everything bool
	keepOpen   time.Duration
}

func (f *Feature) indexOf(e *cnm.Egress) *index {
	if known, is := f.indexes.Load(e); is {
		return known.(*index)
	}
	x := newIndex(e, f.checksNames(e))
	f.indexes.Store(e, x)
	return x
}

func newIndex(e *cnm.Egress, checksNames bool) *index {
	x := &index{names: make(portsByName), unchecked: make(portsByName), checksNames: checksNames, keepOpen: e.KeepOpen}
	for _, d := range e.Allow {
		switch x.everything = x.everything || d.Everything; {
		case d.Lookup:
			x.names[d.Name] = slices.Clip(x.names[d.Name])
		case x.checksNames && d.NeedsNameCheck():
			x.names[d.Name], x.unchecked[d.Name] = append(x.names[d.Name], d.Ports), append(x.unchecked[d.Name], uncheckedPorts(d)...)
		case d.Name != "":
			x.names[d.Name], x.unchecked[d.Name] = append(x.names[d.Name], d.Ports), append(x.unchecked[d.Name], d.Ports)
		default:
			x.others = append(x.others, d)
		}
	}
	return x
}

// portsByName maps DNS names and wildcards to ports.
type portsByName map[string][]cnm.PolicyPorts

// match reports whether a name or one of its wildcards is listed, and returns their ports.
func (all portsByName) match(name string) (ports []cnm.PolicyPorts, listed bool) {
	if len(all) == 0 || !cnm.PlainDomain(name) {
		return nil, false
	}
	try := func(pattern string) {
		some, is := all[pattern]
		ports, listed = append(ports, some...), listed || is
	}
	try(name)
	try("*")
	for i := range len(name) {
		if name[i] == '.' {
			try("*" + name[i:])
		}
	}
	return ports, listed
}

func (x *index) uncheckedPorts(name string) []cnm.PolicyPorts {
	ports, _ := x.unchecked.match(name)
	return ports
}

func (x *index) ports(name string) []cnm.PolicyPorts {
	ports, _ := x.names.match(name)
	return ports
}

func (x *index) resolves(name string) bool {
	_, listed := x.names.match(name)
	return listed || x.everything
}

// Lookup describes a container's DNS query for an external name.
type Lookup struct {
	SandboxID, Name string
	// Addresses are the addresses in the answer, and Host is the subset that belongs to the host.
	Addresses, Host []netip.Addr
	// Type is the DNS record type of the answer. It is empty for A and AAAA records.
	Type string
	// Refused is true if no policy allows the name. If Audit is also true, the query is forwarded anyway, and a second
	// Lookup reports the answer.
	Refused, Audit bool
}

// Observer is notified of DNS lookups before the containers get their answers. Its methods must not block.
type Observer interface {
	// Observe receives the DNS lookups of containers that an egress policy selects or that are being recorded.
	Observe(Lookup)
	// Recording reports whether the lookups of any sandbox may be recorded.
	Recording() bool
	// Records reports whether the lookups of the given sandbox are being recorded.
	Records(sandboxID string) bool
}

// Gate returns a hook for a sandbox's DNS queries. The hook checks each query against the sandbox's egress policies,
// and reports the query to the Observer. Gate returns nil if the queries need neither checking nor reporting.
func (f *Feature) Gate(sandboxID string, o Observer) resolver.Gate {
	observed := o.Recording() && o.Records(sandboxID)
	if !observed && !f.now.Load().used() {
		return nil
	}
	if c := f.container(sandboxID); c != nil && (observed || c.rules().Selected() || c.rules().unlabelled != nil) {
		return gate{c, o}
	}
	return nil
}

// GateAt is like [Feature.Gate], but finds the sandbox by the source IP address of the query. It is used by the DNS
// server that listens on the host.
func (f *Feature) GateAt(client netip.Addr, o Observer) resolver.Gate {
	m := f.now.Load()
	if !m.used() && !o.Recording() {
		return nil
	}
	if id, known := m.clients()[client.Unmap()]; known {
		return f.Gate(id, o)
	}
	if f.expects(m, o) && f.onGateway(m, client.Unmap()) {
		return newcomer{f, client.Unmap(), o}
	}
	return nil
}

// container returns the egress state of a sandbox, creating it if necessary. It returns nil if there is no such
// sandbox.
func (f *Feature) container(id string) *container {
	known, is := f.containers.Load(id)
	if !is && f.Core.View().Sandbox(id) == nil {
		return nil
	}
	if !is {
		known, _ = f.containers.LoadOrStore(id, &container{f: f, id: id, grants: make(map[netip.Addr]grant), aliases: make(map[string]holders)})
	}
	return known.(*container)
}

// gate checks one container's DNS queries and answers against its egress policies. It implements resolver.Gate.
type gate struct {
	*container
	observer Observer
}

// Ask decides whether and how a container's DNS query for name is forwarded. Under an enforced egress policy, the
// upstream query is sent from the host's namespace. The container's namespace is unsuitable for two reasons: the
// container could forge the answer there, and the policy blocks traffic from there to other DNS servers.
func (c gate) Ask(name string) resolver.Verdict {
	r := c.rules()
	switch {
	case !r.Selected() && r.unlabelled != nil && isNew(r.unlabelled):
		return resolver.Verdict{Undecided: r.over, Lenient: true}
	case !r.Selected():
		return resolver.Verdict{}
	case r.Audit && c.resolves(r, name):
		return resolver.Verdict{PreferTrusted: true}
	case c.resolves(r, name):
		return resolver.Verdict{Trusted: true, Bare: !r.bothAllow(func(x *index) bool { return x.everything }), NoServiceBinding: r.checksNames()}
	case r.Pending:
		return resolver.Verdict{Undecided: r.over}
	}
	c.observer.Observe(Lookup{SandboxID: c.id, Name: name, Refused: true, Audit: r.Audit})
	return resolver.Verdict{Refused: !r.Audit}
}

// JudgeName returns whether a container may resolve a name, and whether it may then connect to the given port at that
// name's addresses.
func (f *Feature) JudgeName(sandboxID, name string, protocol uint8, port uint16) (resolves bool, connects cnm.EgressVerdict) {
	c := f.container(sandboxID)
	if c == nil {
		return true, cnm.EgressVerdict{Allowed: true}
	}
	r, name := c.rules(), strings.ToLower(strings.TrimSuffix(name, "."))
	connects = cnm.EgressVerdict{Confinement: r.Confinement, Allowed: !r.Selected()}
	for _, origin := range c.origins(r, name) {
		resolves = resolves || r.resolves(origin.name)
		if by := r.byName(origin.name, netip.Addr{}, protocol, port); by != "" {
			connects.Allowed, connects.By, connects.Name = true, by, origin.name
			connects.ChecksName = netstate.Protocol(protocol) == netstate.TCP && !covers(r.uncheckedPorts(origin.name, netip.Addr{}), netstate.TCP, port)
		}
	}
	connects.Unlisted = r.List != nil && !resolves && !r.list.resolves(name)
	return resolves || !r.Selected(), connects
}

// Resolving returns the names (POLICY.NETWORK) of the egress policies that let a container resolve a DNS name.
func (f *Feature) Resolving(sandboxID, name string) (titles []string) {
	c := f.container(sandboxID)
	if c == nil {
		return nil
	}
	r := c.rules()
	origins := c.origins(r, name)
	if r.List != nil {
		titles = append(titles, cnm.AllowListName)
	}
	for i, x := range r.indexes {
		if slices.ContainsFunc(origins, func(h holder) bool { return x.resolves(h.name) }) {
			titles = append(titles, r.Policies[i].Title())
		}
	}
	return titles
}
