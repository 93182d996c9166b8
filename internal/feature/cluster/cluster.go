// Package cluster is the feature that makes networks of global scope one on all hosts: their names
// and those of their endpoints are claimed where the hosts have a store in common, and each host
// publishes its endpoints to the others.
package cluster

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/feature/naming"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/undo"
)

// Claims are names and ids that must be unique on all hosts. The table over a store implements it.
type Claims interface {
	ClaimNetwork(context.Context, *undo.Stack, *cnm.Network) error
	// ReleaseNetwork is for a network without endpoints but those that go with it, all of this host.
	ReleaseNetwork(ctx context.Context, u *undo.Stack, n *cnm.Network, gone []*cnm.Endpoint) error
	// ChangePolicies gives other hosts a network's policies, in place of those that this host has known.
	ChangePolicies(ctx context.Context, u *undo.Stack, was, is *cnm.Network) error
	// ClaimEndpoint returns a function to call when the endpoint has a record.
	ClaimEndpoint(context.Context, *undo.Stack, *cnm.Network, *cnm.Endpoint) (release func(), err error)
	Rename(ctx context.Context, u *undo.Stack, networkID, id, from, to string) error
	// ReleaseEndpoints waits a little for a store that does not answer, and never fails.
	ReleaseEndpoints(ctx context.Context, gone []*cnm.Endpoint)
	// Await waits a little until other hosts lead frames to an endpoint.
	Await(ctx context.Context, networkID, id string)
}

// Options are what the feature works with.
type Options struct {
	// Node names this host, and View returns its records.
	Node string
	View func() *cnm.View
	// Host returns the address at which this host takes a network's frames; the zero Addr if it takes none.
	Host func(*cnm.Network) netip.Addr
	// Named returns what an endpoint is called that is in a sandbox, or is a service.
	Named func(*cnm.View, *cnm.Endpoint) (naming.Named, bool)
	// Reached returns the addresses by which the host reaches a sandbox from outside; the zero Addr for a family without.
	Reached func(v *cnm.View, sandboxID string) (four, six netip.Addr)
	// Gone reports whether another host is gone without a word, by the id of its engine.
	Gone func(host string) bool
	Log  *slog.Logger
}

// Feature implements cnm.Feature.
type Feature struct {
	Options
	// claims is nil without a store in common.
	claims Claims
	tables []cluster.Table
}

// New returns the feature. Use gives it its tables.
func New(options Options) *Feature {
	options.Reached = cnm.ByUplink(options.Reached)
	return &Feature{Options: options}
}

// Use sets the claims, nil for none, and the tables by which hosts publish endpoints. If two tables
// have the same endpoint, the first one counts.
func (f *Feature) Use(claims Claims, tables ...cluster.Table) { f.claims, f.tables = claims, tables }

// Reserve implements cnm.Feature.
func (f *Feature) Reserve(ctx context.Context, u *undo.Stack, v *cnm.View, c *cnm.Change) error {
	if f.claims == nil || c.Repair {
		return nil
	}
	for _, p := range c.Networks {
		var err error
		switch {
		case c.Here || p.Is != nil && p.Is.Scope != cnm.Global || p.Was != nil && p.Was.Scope != cnm.Global:
		case p.Was == nil:
			err = f.claims.ClaimNetwork(ctx, u, p.Is)
		case p.Is == nil:
			err = f.claims.ReleaseNetwork(ctx, u, p.Was, c.DeletedFrom(p.Was.ID))
		case p.Was.PolicyRevision != p.Is.PolicyRevision:
			// Other features number them, and refuse some.
			c.Then(func(ctx context.Context) error { return f.claims.ChangePolicies(ctx, u, p.Was, p.Is) })
		}
		if err != nil {
			return err
		}
	}
	return f.reserveEndpoints(ctx, u, v.With(c), c)
}

func (f *Feature) reserveEndpoints(ctx context.Context, u *undo.Stack, after *cnm.View, c *cnm.Change) error {
	var gone []*cnm.Endpoint
	for _, p := range c.Endpoints {
		if p.Is == nil {
			if n := after.Network(p.Was.NetworkID); n != nil && n.Scope == cnm.Global {
				gone = append(gone, p.Was)
			}
			continue
		}
		n := after.Network(p.Is.NetworkID)
		switch {
		case n.Scope != cnm.Global:
		case p.Was == nil:
			release, err := f.claims.ClaimEndpoint(ctx, u, n, p.Is)
			if err != nil {
				return err
			}
			c.Done(release)
		case p.Was.Name != p.Is.Name:
			if err := f.claims.Rename(ctx, u, n.ID, p.Is.ID, p.Was.Name, p.Is.Name); err != nil {
				return err
			}
		}
	}
	if len(gone) > 0 {
		c.Later(func(ctx context.Context) { f.claims.ReleaseEndpoints(ctx, gone) })
	}
	return nil
}

// Parts implements cnm.Feature.
func (*Feature) Parts(*cnm.View, *cnm.Change) ([]netstate.Part, error) { return nil, nil }

// Follow implements cnm.Feature.
func (f *Feature) Follow(_ context.Context, v *cnm.View, c *cnm.Change) {
	global := slices.ContainsFunc(c.Networks, func(p cnm.Pair[cnm.Network]) bool {
		return isGlobal(p.Is) || isGlobal(p.Was)
	})
	for _, p := range c.Endpoints {
		for _, ep := range []*cnm.Endpoint{p.Was, p.Is} {
			if ep != nil {
				global = global || isGlobal(v.Network(ep.NetworkID))
			}
		}
		joins := p.Is != nil && p.Is.SandboxID != "" && (p.Was == nil || p.Was.SandboxID != p.Is.SandboxID)
		if joins && f.claims != nil && !c.Repair && v.Network(p.Is.NetworkID).TunnelID != 0 {
			c.Later(func(ctx context.Context) { f.claims.Await(ctx, p.Is.NetworkID, p.Is.ID) })
		}
	}
	// Other hosts also learn a container's labels, and the families in which its other networks reach it.
	for _, id := range c.SandboxIDs() {
		global = global || slices.ContainsFunc(v.Members(id), func(ep *cnm.Endpoint) bool { return isGlobal(v.Network(ep.NetworkID)) })
	}
	if global {
		f.Renamed()
	}
}

func isGlobal(n *cnm.Network) bool { return n != nil && n.Scope == cnm.Global }

// Renamed has other hosts learn what this host's endpoints are called now.
func (f *Feature) Renamed() {
	for _, table := range f.tables {
		table.Look()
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
			p := &cluster.Place{Schema: cluster.RecordVersion, Node: f.Node, NetworkID: n.ID, Name: ep.Name}
			if one, is := f.Named(v, ep); is {
				p.Names, p.Addresses, p.Service, p.ServiceOptions, p.Withheld, p.Ended = one.Names, one.Addresses, one.Service, one.ServiceOptions, one.Withheld, one.Ended
				p.Implied, p.Task = ep.Implied, ep.Task
				if n.TunnelID != 0 && !one.Service {
					p.MAC, p.Host, p.Bits = ep.MAC, f.Host(n), ep.IPv4.Bits()
					p.Labels, p.Networks = cnm.LabelsOf(ep, v.Sandbox(ep.SandboxID)), cnm.SharedNetworks(v, ep.SandboxID, n)
				}
				p.IngressPorts, p.MemberOf = ep.IngressPorts, ep.Service
				four, six := f.Reached(v, ep.SandboxID)
				p.Reached4, p.Reached6 = four.IsValid(), six.IsValid()
			}
			out[n.ID][ep.ID] = p
			if sb := v.Sandbox(ep.SandboxID); sb != nil {
				p.Container = sb.ContainerID
			}
		}
	}
	return out
}

// Places returns the endpoints of other hosts in a network, by id; nil as long as none of the tables knows them.
func (f *Feature) Places(networkID string) map[string]*cluster.Place {
	var all map[string]*cluster.Place
	for _, table := range f.tables {
		there := table.Places(networkID)
		if all == nil && there != nil {
			all = make(map[string]*cluster.Place)
		}
		for id, p := range there {
			if all[id] == nil {
				all[id] = p
			}
		}
	}
	return all
}

// Others returns the endpoints of other hosts in a network, for the names of containers.
func (f *Feature) Others(networkID string) []naming.Named {
	var out []naming.Named
	for id, p := range f.Places(networkID) {
		if len(p.Names) == 0 {
			continue // it is in no sandbox
		}
		one := naming.Named{
			ID: id, Host: p.Node, Names: p.Names, Addresses: p.Addresses, Service: p.Service, ServiceOptions: p.ServiceOptions, Withheld: p.Withheld, Ended: p.Ended,
		}
		if !p.Service && f.Gone(p.Node) {
			one.Names, one.Withheld = p.Names[:1], maps.Clone(p.Withheld)
			for _, name := range p.Names[1:] {
				if one.Withheld == nil {
					one.Withheld = make(map[string]string)
				}
				one.Withheld[name] = "its host does not answer"
			}
		}
		out = append(out, one)
	}
	return out
}

// Match makes this host's copies of networks that other hosts have made, deletes those that are
// gone there, and gives the others the policies that they have there. Create, remove and change are for this host's copy.
func (f *Feature) Match(ctx context.Context, there map[string]*cnm.Network, create, remove, change func(context.Context, *cnm.Network) error) {
	v := f.View()
	for id, n := range there {
		if n == nil { // its record cannot be read, so this host's copy stays as it is
			continue
		}
		if own := v.Network(id); own != nil {
			if n.PolicyRevision > own.PolicyRevision {
				if err := change(ctx, n); err != nil && !errors.Is(err, cnm.NotFound) && ctx.Err() == nil {
					f.Log.Error("policies of other hosts are not in force here; it is tried again", "network", n.Name, "error", err)
				}
			}
			continue
		}
		draft := *n
		draft.Subnets4, draft.Subnets6 = slices.Clone(n.Subnets4), slices.Clone(n.Subnets6)
		// A network that is being created here at the moment gets its record from that operation.
		if err := create(ctx, &draft); err != nil && !errors.Is(err, cnm.Conflict) && ctx.Err() == nil {
			f.Log.Error("a network of other hosts cannot be had here; it is tried again", "network", n.Name, "error", err)
		}
	}
	for _, n := range v.Networks() {
		if _, exists := there[n.ID]; n.Scope != cnm.Global || exists {
			continue
		}
		if err := remove(ctx, n); err != nil && !errors.Is(err, cnm.NotFound) && ctx.Err() == nil {
			f.Log.Error("a network that other hosts have deleted stays here; it is tried again", "network", n.Name, "error", err)
		}
	}
}
