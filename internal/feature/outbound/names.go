package outbound

import (
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/resolver"
)

// This file decides which DNS names are forwarded.

// moment has what follows from the records between two commits. It is computed when a query needs it.
type moment struct {
	// over is closed by the next commit.
	over chan struct{}
	// used reports whether any network has an egress policy.
	used func() bool
	// clients returns sandbox IDs by the addresses that their queries come from.
	clients func() map[netip.Addr]string
	// subnets returns those of all networks.
	subnets func() []netip.Prefix
	// starting returns the sandboxes that AwaitsGateway is true for.
	starting func() []*cnm.Sandbox
	// gateway has the subnets of Docker's gateway bridge, once they were needed and found.
	gateway atomic.Pointer[[]netip.Prefix]
}

func (f *Feature) newMoment() *moment {
	return &moment{
		over:    make(chan struct{}),
		used:    sync.OnceValue(func() bool { return slices.ContainsFunc(f.View().Networks(), (*cnm.Network).HasEgress) }),
		clients: sync.OnceValue(func() map[netip.Addr]string { return clientsOf(f.View()) }),
		starting: sync.OnceValue(func() []*cnm.Sandbox {
			v := f.View()
			return slices.DeleteFunc(v.Sandboxes(), func(sb *cnm.Sandbox) bool { return !AwaitsGateway(v, sb) })
		}),
		subnets: sync.OnceValue(func() (out []netip.Prefix) {
			for _, n := range f.View().Networks() {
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

// clientsOf prefers the newest sandbox for an address: a crashed Docker leaves records behind.
func clientsOf(v *cnm.View) map[netip.Addr]string {
	out, all := make(map[netip.Addr]string), v.Sandboxes()
	slices.SortFunc(all, func(a, b *cnm.Sandbox) int { return a.Created.Compare(b.Created) })
	for _, sb := range all {
		addresses := sb.Runtime.Uplink.Addresses()
		for _, ep := range v.Members(sb.ID) {
			addresses = append(addresses, core.Addresses(ep)...)
		}
		for _, address := range addresses {
			out[address] = sb.ID
		}
	}
	return out
}

// index has the destinations of a policy, so that a query costs the same however many names there are.
type index struct {
	// names has the ports of each name, as it is written in the policy.
	names  map[string][]cnm.PolicyPorts
	others []cnm.Destination
	// everything says that any name may be resolved, because some port of any address is allowed.
	everything bool
}

func (f *Feature) indexOf(e *cnm.Egress) *index {
	if known, is := f.indexes.Load(e); is {
		return known.(*index)
	}
	x := &index{names: make(map[string][]cnm.PolicyPorts)}
	for _, d := range e.Allow {
		if x.everything = x.everything || d.Everything; d.Name != "" {
			x.names[d.Name] = append(x.names[d.Name], d.Ports)
		} else {
			x.others = append(x.others, d)
		}
	}
	f.indexes.Store(e, x)
	return x
}

// ports returns those that the policy allows at the addresses of a name.
func (x *index) ports(name string) (out []cnm.PolicyPorts) {
	if len(x.names) == 0 || !cnm.PlainDomain(name) {
		return nil
	}
	out = append(append(out, x.names[name]...), x.names["*"]...)
	for i := range len(name) {
		if name[i] == '.' {
			out = append(out, x.names["*"+name[i:]]...)
		}
	}
	return out
}

// rules are what a container may do at one moment.
type rules struct {
	*moment
	cnm.Confinement
	// indexes are those of the policies in force, and links the container's bridge ports.
	indexes []*index
	links   []string
	// unlabelled is the sandbox as long as its labels may yet bring an audit; otherwise nil.
	unlabelled *cnm.Sandbox
}

func (r *rules) ports(name string) (out []cnm.PolicyPorts) {
	for _, x := range r.indexes {
		out = append(out, x.ports(name)...)
	}
	return out
}

func (r *rules) resolves(name string) bool {
	return slices.ContainsFunc(r.indexes, func(x *index) bool { return x.everything || len(x.ports(name)) > 0 })
}

func (c *container) rules() *rules {
	m := c.f.now.Load() // before the records, which may be newer then
	if r := c.known.Load(); r != nil && r.moment == m {
		return r
	}
	v := c.f.View()
	sb := v.Sandbox(c.id)
	r := &rules{moment: m, Confinement: cnm.EgressOf(v, sb)}
	for _, p := range inForce(r.Confinement) {
		r.indexes = append(r.indexes, c.f.indexOf(p.Egress))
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
			r.links = append(r.links, p.link)
		}
	}
	c.known.Store(r)
	return r
}

// Lookup is a container's query for a name that no container has.
type Lookup struct {
	SandboxID, Name string
	// Addresses are those of the answer.
	Addresses []netip.Addr
	// Refused says that no policy allows the name. With Audit it is forwarded all the same, and another Lookup has the answer.
	Refused, Audit bool
}

// Observer gets lookups before the containers get their answers. Its methods must not block.
type Observer interface {
	// Observe gets those of the containers that policies select, and of those that it records.
	Observe(Lookup)
	// Recording reports whether Records may be true for any sandbox.
	Recording() bool
	Records(sandboxID string) bool
}

// SetObserver sets the one observer.
func (f *Feature) SetObserver(o Observer) { f.observer.Store(&o) }

func (f *Feature) report(l Lookup) {
	if o := f.observer.Load(); o != nil {
		(*o).Observe(l)
	}
}

// recorder returns the observer while it records, and otherwise nil.
func (f *Feature) recorder() Observer {
	if o := f.observer.Load(); o != nil && (*o).Recording() {
		return *o
	}
	return nil
}

// Gate returns the gate for a sandbox's DNS queries; nil if it needs none.
func (f *Feature) Gate(sandboxID string) resolver.Gate {
	recorder := f.recorder()
	observed := recorder != nil && recorder.Records(sandboxID)
	if !observed && !f.now.Load().used() {
		return nil
	}
	if c := f.container(sandboxID); c != nil && (observed || c.rules().Selected() || c.rules().unlabelled != nil) {
		return c
	}
	return nil
}

// GateAt is Gate for a client of the DNS server on the host.
func (f *Feature) GateAt(client netip.Addr) resolver.Gate {
	m := f.now.Load()
	if !m.used() && f.recorder() == nil {
		return nil
	}
	if id, known := m.clients()[client.Unmap()]; known {
		return f.Gate(id)
	}
	if f.expects(m) && f.onGateway(m, client.Unmap()) {
		return newcomer{f, client.Unmap()}
	}
	return nil
}

// container returns nil if there is no such sandbox.
func (f *Feature) container(id string) *container {
	known, is := f.containers.Load(id)
	if !is && f.View().Sandbox(id) == nil {
		return nil
	}
	if !is {
		known, _ = f.containers.LoadOrStore(id, &container{f: f, id: id})
	}
	return known.(*container)
}

// Ask implements resolver.Gate. The upstream queries of a confined container are sent by the host: it could forge the answers in its own
// namespace, and no other DNS server is reachable from there.
func (c *container) Ask(name string) resolver.Verdict {
	r := c.rules()
	switch {
	case !r.Selected() && r.unlabelled != nil && isNew(r.unlabelled):
		return resolver.Verdict{Undecided: r.over, Lenient: true}
	case !r.Selected():
		return resolver.Verdict{}
	case r.resolves(name) || r.resolves(c.originOf(name)):
		return resolver.Verdict{Trusted: !r.Audit}
	case r.Pending:
		return resolver.Verdict{Undecided: r.over}
	}
	c.f.report(Lookup{SandboxID: c.id, Name: name, Refused: true, Audit: r.Audit})
	return resolver.Verdict{Refused: !r.Audit}
}

// JudgeName returns whether a container may resolve a name, and whether it may then connect to a port of it.
func (f *Feature) JudgeName(sandboxID, name string, protocol uint8, port uint16) (resolves bool, connects cnm.EgressVerdict) {
	c := f.container(sandboxID)
	if c == nil {
		return true, cnm.EgressVerdict{Allowed: true}
	}
	r, name := c.rules(), strings.ToLower(strings.TrimSuffix(name, "."))
	connects = cnm.EgressVerdict{Confinement: r.Confinement, Allowed: !r.Selected()}
	for _, origin := range []string{name, c.originOf(name)} {
		resolves = resolves || r.resolves(origin)
		if by := r.byName(origin, protocol, port); by != "" {
			connects.Allowed, connects.By, connects.Name = true, by, origin
		}
	}
	return resolves || !r.Selected(), connects
}

// byName returns the title of a policy that allows a port of a name; empty if none does.
func (r *rules) byName(name string, protocol uint8, port uint16) string {
	for i, x := range r.indexes {
		if slices.ContainsFunc(x.ports(name), func(p cnm.PolicyPorts) bool { return p.Cover(protocol, port) }) {
			return r.Policies[i].Title()
		}
	}
	return ""
}
