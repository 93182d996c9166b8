package service

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/feature/naming"
	"github.com/docker/libnetwork/internal/parallel"
)

// Status is a service as it is now.
type Status struct {
	naming.Named
	// Members are sorted by name.
	Members []Member
}

// Member is one of a service's.
type Member struct {
	naming.Named
	// Reason says why it gets no new connections; empty if it does.
	Reason string
	// Connections is how many are open to it. It is known of this host's members only, where Host is empty.
	Connections int
	// Until is when open connections end; zero if they do not.
	Until time.Time
}

// Ready counts the members that get new connections.
func (s Status) Ready() int { return s.count(func(m Member) bool { return m.Reason == "" }) }

// Draining counts the members that are being drained.
func (s Status) Draining() int { return s.count(func(m Member) bool { return m.Reason == Draining }) }

func (s Status) count(is func(Member) bool) (n int) {
	for _, m := range s.Members {
		if is(m) {
			n++
		}
	}
	return n
}

// Connections counts those that are open to members on this host.
func (s Status) Connections() (n int) {
	for _, m := range s.Members {
		n += m.Connections
	}
	return n
}

// Services returns those of a network on all hosts, or the one that has the id, sorted by name.
func (f *Feature) Services(ctx context.Context, networkID, id string) (out []Status) {
	f.with(networkID, func(c *catalog) {
		if c == nil {
			return
		}
		add := func(service naming.Named) {
			one := Status{Named: service}
			for _, member := range c.members(service) {
				one.Members = append(one.Members, Member{Named: member})
			}
			out = append(out, one)
		}
		if one := c.named[id]; id != "" {
			if one.Service {
				add(one)
			}
			return
		}
		for name, ids := range c.services {
			for service := range ids {
				if one := c.named[service]; one.Names[0] == name { // it has an entry for each of its names
					add(one)
				}
			}
		}
	})
	slices.SortFunc(out, func(a, b Status) int { return strings.Compare(a.Names[0], b.Names[0]) })
	f.count(ctx, out)
	return out
}

// count adds to the members of services what only this host knows of them now.
func (f *Feature) count(ctx context.Context, services []Status) {
	v, known := f.Core.View(), make(map[string]*Member)
	for _, s := range services {
		for i := range s.Members {
			if m := &s.Members[i]; m.Host == "" {
				known[m.ID] = m
			}
		}
	}
	ids := slices.Collect(maps.Keys(known))
	parallel.Each(len(ids), func(i int) {
		if ep := v.Endpoint(ids[i]); ep != nil {
			m := known[ids[i]]
			m.Until = ep.DrainUntil
			m.Connections, _ = f.connections(ctx, ep) // a member that is just ending has none
		}
	})
	for _, s := range services {
		for i := range s.Members {
			m := &s.Members[i]
			if m.Host == "" {
				m.Until, m.Connections = known[m.ID].Until, known[m.ID].Connections
				if ep := v.Endpoint(m.ID); ep != nil { // a check may have another reason than when it failed first
					m.Named, _ = f.Named(v, ep)
				}
			}
			_, m.Reason = s.ServedBy(m.Named)
		}
	}
}

// Member returns one of this host's endpoints as a member: Reason is empty unless it is disabled.
func (f *Feature) Member(ctx context.Context, ep *cnm.Endpoint) Member {
	out := Member{Until: ep.DrainUntil}
	out.Named, _ = f.Named(f.Core.View(), ep)
	if ep.Disabled {
		out.Reason = stateOf(ep)
	}
	out.Connections, _ = f.connections(ctx, ep) // one that is just ending has none
	return out
}

// members returns those of a service, with those that get no new connections, sorted by name.
func (c *catalog) members(service naming.Named) (out []naming.Named) {
	seen := make(map[string]bool)
	for _, name := range service.Names {
		for id := range c.called[name] {
			if !seen[id] {
				seen[id] = true
				out = append(out, c.named[id])
			}
		}
	}
	slices.SortFunc(out, func(a, b naming.Named) int {
		return cmp.Or(strings.Compare(a.Names[0], b.Names[0]), strings.Compare(a.ID, b.ID))
	})
	return out
}
