// Package cluster is the feature that makes networks of global scope one on all hosts: their names
// and those of their endpoints are claimed where the hosts have a store in common, and each host
// publishes its endpoints to the others.
package cluster

import (
	"context"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/feature/naming"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/outbox"
	"github.com/docker/libnetwork/internal/providers"
)

// Options are what the feature works with.
type Options struct {
	// Node names this host, and View returns its records.
	Node    string
	View    func() *cnm.View
	Drivers *providers.Set
	// Named returns what an endpoint is called that is in a sandbox, or is a service.
	Named func(*cnm.View, *cnm.Endpoint) (naming.Named, bool)
	// Reached returns the addresses by which the host reaches a sandbox from outside; the zero Addr for a family without.
	Reached func(v *cnm.View, sandboxID string) (four, six netip.Addr)
}

// Feature implements cnm.Feature.
type Feature struct {
	Options
	// claims is nil without a store in common.
	claims *store.Table
	outbox *outbox.Outbox
	tables []cluster.Table
}

// New returns the feature. Use gives it its tables.
func New(options Options) *Feature {
	options.Reached = cnm.ByUplink(options.Reached)
	return &Feature{Options: options}
}

// Use sets the store for claims, nil for none, the outbox that completes them after a crash, and the tables by which hosts publish
// endpoints.
func (f *Feature) Use(claims *store.Table, messages *outbox.Outbox, tables ...cluster.Table) {
	f.claims, f.outbox, f.tables = claims, messages, tables
}

// Parts implements cnm.Feature.
func (*Feature) Parts(*cnm.View, *cnm.Change) ([]netstate.Part, error) { return nil, nil }

// Follow implements cnm.Feature.
func (f *Feature) Follow(_ context.Context, v *cnm.View, c *cnm.Change) {
	if f.claims != nil {
		f.awaitOthers(v, c)
	}
	if len(c.Health) > 0 || slices.ContainsFunc(c.Networks, func(p cnm.Pair[cnm.Network]) bool { return isGlobal(p.Is) || isGlobal(p.Was) }) {
		for _, table := range f.tables {
			table.Look()
		}
		return
	}
	var concerned []*cnm.Endpoint
	for _, p := range c.Endpoints {
		concerned = append(concerned, p.Was, p.Is)
	}
	// Other hosts also learn a container's labels, and the families in which its other networks reach it.
	for _, id := range c.SandboxIDs() {
		concerned = append(concerned, v.Members(id)...)
	}
	concerned = slices.DeleteFunc(concerned, func(ep *cnm.Endpoint) bool { return ep == nil || !isGlobal(v.Network(ep.NetworkID)) })
	if len(concerned) == 0 {
		return
	}
	for _, table := range f.tables {
		if table == cluster.Table(f.claims) {
			f.claims.LookAt(concerned)
		} else {
			table.Look()
		}
	}
}

func isGlobal(n *cnm.Network) bool { return n != nil && n.Scope == cnm.Global }

// awaitOthers has an operation wait a little until other hosts know its policies and containers.
func (f *Feature) awaitOthers(v *cnm.View, c *cnm.Change) {
	for _, p := range c.Networks {
		if !c.Here && isGlobal(p.Was) && p.Is != nil && p.Was.PolicyRevision != p.Is.PolicyRevision {
			c.Later(func(ctx context.Context) { f.claims.AwaitPolicies(ctx, p.Is) })
		}
	}
	for _, p := range c.Endpoints {
		joins := p.Is != nil && p.Is.SandboxID != "" && (p.Was == nil || p.Was.SandboxID != p.Is.SandboxID)
		if joins && !c.Repair && v.Network(p.Is.NetworkID).TunnelID != 0 {
			c.Later(func(ctx context.Context) { f.claims.Await(ctx, p.Is.NetworkID, p.Is.ID) })
		}
	}
}

// Own returns this host's endpoints on networks of global scope, as others are to know them.
func (f *Feature) Own() cluster.Places {
	v, out := f.View(), make(cluster.Places)
	for _, n := range v.Networks() {
		if n.Scope != cnm.Global {
			continue
		}
		out[n.ID] = make(map[string]*cluster.Place)
		for _, ep := range v.EndpointsOf(n.ID) {
			out[n.ID][ep.ID] = f.place(v, n, ep)
		}
	}
	return out
}

// OwnPlace returns one of the endpoints of Own; nil if there is none.
func (f *Feature) OwnPlace(networkID, id string) *cluster.Place {
	v := f.View()
	n, ep := v.Network(networkID), v.Endpoint(id)
	if !isGlobal(n) || ep == nil || ep.NetworkID != networkID {
		return nil
	}
	return f.place(v, n, ep)
}

// place returns an endpoint as others are to know it. Follow must cover all that it reads.
func (f *Feature) place(v *cnm.View, n *cnm.Network, ep *cnm.Endpoint) *cluster.Place {
	p := &cluster.Place{Schema: cluster.RecordVersion, Node: f.Node, NetworkID: n.ID, Name: ep.Name}
	if ep.Yielded {
		p.Name = cluster.YieldedName(ep.Name, ep.ID)
	}
	if ep.Balanced {
		p.Declared = cnm.Declaration{Created: ep.Created, Labels: ep.Labels, Source: ep.Source}
	}
	if one, is := f.Named(v, ep); is {
		p.Backend, p.Rights = !one.Service && len(ep.MemberOf()) > 0, cnm.RightsOf(ep, v.Sandbox(ep.SandboxID))
		p.Names, p.Addresses, p.Service, p.ServiceOptions, p.Withheld, p.Ended = one.Names, one.Addresses, one.Service, one.ServiceOptions, one.Withheld, one.Ended
		p.Implied, p.Task = ep.Implied, ep.Task
		if n.TunnelID != 0 && !one.Service {
			p.MAC, p.Host, p.Bits = ep.MAC, v.Self().VTEP(n, f.Drivers.PlanOf(n).Encrypted), ep.IPv4.Bits()
			p.Labels, p.Networks = cnm.LabelsOf(ep, v.Sandbox(ep.SandboxID)), cnm.SharedNetworks(v, ep.SandboxID, n)
		}
		p.IngressPorts, p.MemberOf = ep.IngressPorts, ep.Service
		four, six := f.Reached(v, ep.SandboxID)
		p.Reached4, p.Reached6 = four.IsValid(), six.IsValid()
	}
	if sb := v.Sandbox(ep.SandboxID); sb != nil {
		p.Container, p.HostAccess = sb.ContainerID, sb.Access.Kind == cnm.AccessHost
	}
	return p
}
