package service

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/parallel"
)

// Status is the current state of a service.
type Status struct {
	cnm.Named
	// Members are the service's backends, sorted by name.
	Members []Member
}

// Member is the current state of a backend.
type Member struct {
	cnm.Named
	// Reason says why the backend is not ready; empty if it is.
	Reason string
	// Silent is true if the backend does not listen yet. It still counts as ready while no other backend listens.
	Silent bool
	// Connections is the number of open connections to the backend. It is known only for backends on this host.
	Connections int
	// Until is the deadline of the backend's drain; zero if it is not draining.
	Until time.Time
}

// Ready returns the number of ready backends.
func (s Status) Ready() int { return s.count(func(m Member) bool { return m.Reason == "" }) }

// Draining returns the number of backends that are being drained.
func (s Status) Draining() int {
	return s.count(func(m Member) bool { return m.Reason == cnm.BackendDraining })
}

func (s Status) count(is func(Member) bool) (n int) {
	for _, m := range s.Members {
		if is(m) {
			n++
		}
	}
	return n
}

// Connections counts the open connections to this host's backends.
func (s Status) Connections() (n int) {
	for _, m := range s.Members {
		n += m.Connections
	}
	return n
}

// Services returns a network's services on all hosts, sorted by name. If id is not empty, it returns only the service
// with that ID.
func (f *Feature) Services(ctx context.Context, networkID, id string) (out []Status) {
	f.withCatalog(networkID, func(c *catalog) {
		if c == nil {
			return
		}
		add := func(service *cnm.Named) {
			one := Status{Named: *service}
			one.RoundRobin = c.ResolvesToBackends(service)
			for _, member := range c.Backends(*service) {
				one.Members = append(one.Members, Member{Named: member.Named})
			}
			out = append(out, one)
		}
		if id == "" {
			for service := range c.Services() {
				add(service)
			}
		} else if one := c.Get(id); one != nil && one.Service {
			add(one)
		}
	})
	slices.SortFunc(out, func(a, b Status) int { return strings.Compare(a.Names[0], b.Names[0]) })
	f.count(ctx, out)
	return out
}

// count fills in the connection count, drain deadline and current Reason of each local backend of the services.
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
			m.Connections, _ = f.connections(ctx, ep) // an exiting backend counts as having none
		}
	})
	for _, s := range services {
		for i := range s.Members {
			m := &s.Members[i]
			if m.Host == "" {
				m.Until, m.Connections = known[m.ID].Until, known[m.ID].Connections
				if ep := v.Endpoint(m.ID); ep != nil { // reread the endpoint, because the reason why it is not ready may have changed
					m.Named, _ = cnm.NamesOf(v, ep)
				}
			}
		}
		s.setReasons()
	}
}

// setReasons fills in the Reason of each backend that is not ready.
func (s Status) setReasons() {
	best := cnm.Unranked
	for i := range s.Members {
		m := &s.Members[i]
		backend, _ := cnm.BackendOf(s.Named, m.Named)
		m.Reason, m.Silent, m.Bypassed = backend.Reason, backend.Silent, backend.Reason == cnm.BackendHostDown
		best = max(best, cnm.RankOf(backend, false))
	}
	for i, m := range s.Members {
		if m.Silent && m.Reason == "" && best > cnm.RankSilent {
			s.Members[i].Reason = cnm.BackendNotListening
		}
	}
}

// Member returns the state of a local endpoint as a service backend. The result's Reason is set only if the endpoint is
// disabled.
func (f *Feature) Member(ctx context.Context, ep *cnm.Endpoint) Member {
	out := Member{Until: ep.DrainUntil}
	out.Named, _ = cnm.NamesOf(f.Core.View(), ep)
	if ep.Disabled {
		out.Reason = cnm.DisabledState(ep.Membership)
	}
	out.Connections, _ = f.connections(ctx, ep) // an exiting backend counts as having none
	return out
}
