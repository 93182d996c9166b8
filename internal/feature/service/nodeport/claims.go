package nodeport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
)

// This file writes the claims (cnm.PortClaim) in this host's records: in the commit that publishes a port, and in the
// background when a port changes hands.

// kindClaims names the background work (core.Scope.Kind) that updates the claims.
const kindClaims = "the claims of services on published ports"

// keepTime is how long a service keeps a contested port after the last backend that published it has left. It equals the
// time for which a recreated container keeps its address.
const keepTime = 2 * time.Minute

// declares reports whether the ports of a record count. Those of a backend do only while it is in a sandbox.
func declares(ep *cnm.Endpoint) bool {
	return ep != nil && len(ep.IngressPorts) > 0 && (ep.Balanced || ep.SandboxID != "")
}

// serviceOf returns the name of the service for which a record publishes ports.
func serviceOf(ep *cnm.Endpoint) string {
	if ep.Balanced {
		return ep.Name
	}
	return ep.Service
}

func keptClaims(ep *cnm.Endpoint) []cnm.PortClaim {
	if ep == nil || !slices.ContainsFunc(ep.PortClaims, func(c cnm.PortClaim) bool { return c.Kept }) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(ep.PortClaims), func(c cnm.PortClaim) bool { return !c.Kept })
}

// asks reports whether a pair adds or changes published ports, and so needs new claims.
func asks(p cnm.Pair[cnm.Endpoint]) bool {
	return declares(p.Is) && (!declares(p.Was) || p.Was.Service != p.Is.Service || !slices.Equal(p.Was.IngressPorts, p.Is.IngressPorts))
}

func serviceIn(all []service, networkID, name string) *service {
	if i := slices.IndexFunc(all, func(s service) bool { return s.network.ID == networkID && s.name == name }); i >= 0 {
		return &all[i]
	}
	return nil
}

// everyService returns the services with published ports in all networks, without their backends. The change is applied
// on top of v.
func (f *Feature) everyService(v *cnm.View, c *cnm.Change) (all []service) {
	after := v.With(c)
	for _, n := range after.Networks() {
		if n.Ingress {
			swarm, _ := f.readSwarm(after, n)
			all = append(all, swarm...)
			continue
		}
		remotes := cnm.PublishersOf(v, n.ID)
		for _, p := range c.Endpoints { // the record of a service that this host takes over is out of date
			remotes = remotes.Without(cmp.Or(p.Is, p.Was).ID)
		}
		all = append(all, declared(n, after.EndpointsOf(n.ID), remotes)...)
	}
	slices.SortFunc(all, service.compare)
	return all
}

// viewKnown reports whether this host knows the other hosts' endpoints in all cluster networks.
func viewKnown(v *cnm.View) bool {
	return v.Cluster() == nil || !slices.ContainsFunc(v.Networks(), func(n *cnm.Network) bool {
		return n.Scope == cnm.Global && !n.Dynamic && v.Elsewhere(n.ID) == nil
	})
}

// Claim sets the claims of the records that a change publishes ports with, and returns the conflicts that exist after the
// change. It returns an Exists error if a service asks for a port that another one has at the same floating address.
func (f *Feature) Claim(v *cnm.View, c *cnm.Change) ([]Conflict, error) {
	before := f.everyService(v, &cnm.Change{})
	now := claimTime(before)
	asking := slices.DeleteFunc(slices.Clone(c.Endpoints), func(p cnm.Pair[cnm.Endpoint]) bool { return !asks(p) })
	earlier := func(p cnm.Pair[cnm.Endpoint]) *service {
		name := serviceOf(p.Is)
		if p.Was != nil && p.Was.Balanced {
			name = p.Was.Name
		}
		return cmp.Or(serviceIn(before, p.Is.NetworkID, name), &service{})
	}
	// Each record starts with the rank that its service has, and at the end of the queue for other ports.
	for _, p := range asking {
		p.Is.PortClaims = slices.Concat(keptClaims(p.Was), claimsOn(p.Is.IngressPorts, now))
		for _, claim := range earlier(p).claims {
			claim.Kept = false
			p.Is.PortClaims = append(p.Is.PortClaims, claim)
		}
		if takesPortsAlong(v, p) {
			p.Is.PortClaims = append(p.Is.PortClaims, p.Was.PortClaims...)
		}
	}
	outcome := newContest(f.everyService(v, c))
	for _, p := range asking {
		s := serviceIn(outcome.all, p.Is.NetworkID, serviceOf(p.Is))
		if s == nil { // a task of a swarm
			p.Is.PortClaims = nil
			continue
		}
		if err := outcome.checkFloating(s, p.Is.IngressPorts, earlier(p).ports); err != nil {
			return nil, c.About(p.Is.ID, err)
		}
		claims := outcome.claims(s, p.Is.IngressPorts, now)
		if !s.shared() && !viewKnown(v) { // the holder may be among the services that are not known yet
			claims = claimsOn(p.Is.IngressPorts, now)
		}
		p.Is.PortClaims = append(claims, keptClaims(p.Was)...)
	}
	return outcome.conflicts(), nil
}

// checkFloating returns an error if another service holds one of the ports at a floating address, unless the service
// already had the port. There the user has chosen the address, and can choose another.
func (c *contest) checkFloating(s *service, ports, had []cnm.PortBinding) error {
	for key := range c.parts(ports) {
		if holder := c.holders[key]; key.floating.IsValid() && holder != s && !publishesPort(had, key) {
			at := netip.AddrPortFrom(key.floating, key.port)
			return cnm.E("port "+at.String(), cnm.Exists, fmt.Errorf("service %q publishes it; choose another port or address", holder))
		}
	}
	return nil
}

// reserveClaims sets the claims of a change's records. If a port is contested, the operation waits for the refresh, so that
// its caller can read the conflict.
func (f *Feature) reserveClaims(v *cnm.View, c *cnm.Change) error {
	for _, p := range c.Endpoints {
		if p.Is != nil && p.Is != p.Was && !declares(p.Is) {
			p.Is.PortClaims = keptClaims(p.Was)
		}
	}
	if !slices.ContainsFunc(c.Endpoints, asks) {
		return nil
	}
	conflicts, err := f.Claim(v, c)
	if len(conflicts) > 0 {
		c.AfterUnlock(f.Await)
	}
	return err
}

// keptPort identifies a part of the ports that a service's record keeps.
type keptPort struct {
	serviceID string
	portKey
}

// updateClaims makes the claims in this host's records match the outcome of the last refresh.
func (f *Feature) updateClaims(ctx context.Context, _ string) (err error) {
	f.mu.Lock()
	outcome := f.outcome
	f.mu.Unlock()
	if outcome == nil || !viewKnown(f.Core.View()) {
		return nil
	}
	now, expiry := claimTime(outcome.all), make(map[keptPort]time.Time)
	for i := range outcome.all {
		s := &outcome.all[i]
		for _, ep := range s.records {
			claims := outcome.claims(s, ep.IngressPorts, now)
			if ep.Balanced && !s.local { // all hosts would keep the port
				claims = append(claims, f.keep(outcome, s, ep, now, expiry)...)
			}
			if !slices.Equal(claims, ep.PortClaims) {
				err = errors.Join(err, cnm.Wrap(fmt.Sprintf("service %q", s), f.setClaims(ctx, ep, claims)))
			}
		}
	}
	f.expiry = expiry
	if f.timer != nil {
		f.timer.Stop()
	}
	if len(expiry) > 0 {
		first := slices.MinFunc(slices.Collect(maps.Values(expiry)), time.Time.Compare)
		f.timer = time.AfterFunc(time.Until(first), func() { f.Core.Queue.Add(kindClaims, "") })
	}
	return err
}

// keep returns the claims with which a service's record keeps the contested ports that only its backends publish. They are
// written while a backend still runs, because other hosts act as soon as it leaves. A claim lasts for keepTime after it
// was last needed, since both services may be restarting. The deadlines are added to expiry.
func (f *Feature) keep(outcome *contest, s *service, record *cnm.Endpoint, now int64, expiry map[keptPort]time.Time) (out []cnm.PortClaim) {
	parts, kept := maps.Collect(outcome.parts(slices.Concat(s.ports, s.kept()))), s.kept()
	for _, key := range slices.SortedFunc(maps.Keys(parts), portKey.compare) {
		needed := outcome.contested[key] && outcome.wins(s, key) && publishesPort(s.ports, key)
		if publishesPort(record.IngressPorts, key) || (!needed && !publishesPort(kept, key)) {
			continue
		}
		id := keptPort{record.ID, key}
		if !needed && (f.hasMoved(outcome, s, key) || outcome.isTakenAlong(s, key, parts[key], now)) {
			continue
		}
		if !needed {
			end := cmp.Or(f.expiry[id], time.Now().Add(keepTime))
			if !time.Now().Before(end) {
				f.Log.Info("a service no longer keeps a port for its backends", "service", s.String(), "port", key.port)
				continue
			}
			expiry[id] = end
		}
		claim := outcome.claim(s, key, parts[key], now)
		claim.Kept = true
		out = appendClaim(out, claim)
	}
	return out
}

// hasMoved reports whether a service's port has moved to a service of the same name on another network, while its backends
// still exist. This happens when containers that are on both networks switch to publishing through the other network.
func (f *Feature) hasMoved(outcome *contest, s *service, key portKey) bool {
	namesake := func(o service) bool {
		return o.name == s.name && publishesPort(o.ports, key) && o.network.ID != s.network.ID
	}
	return slices.ContainsFunc(outcome.all, namesake) && cnm.DirectoryOf(f.Core.View(), s.network.ID).HasBackends(s.name)
}

// setClaims stores a record's claims, unless the record has changed; a refresh is then under way. It needs no quorum:
// the record is published later.
func (f *Feature) setClaims(ctx context.Context, ep *cnm.Endpoint, claims []cnm.PortClaim) error {
	locks := []core.Lock{core.OfEndpoint(ep)}
	if sb := f.Core.View().Sandbox(ep.SandboxID); sb != nil {
		locks = append(locks, core.OfSandbox(sb))
	}
	_, err := f.Core.Do(ctx, core.Operation{Locks: func(*cnm.View) []core.Lock { return locks }, Edit: func(v *cnm.View) (*cnm.Change, error) {
		if v.Endpoint(ep.ID) != ep {
			return nil, nil
		}
		change := &cnm.Change{LocalOnly: true}
		change.EditEndpoint(ep).PortClaims = claims
		return change, nil
	}})
	return err
}

// ReleaseKept drops the claims with which a service of this host keeps ports for its next backend. If a backend still
// publishes such a port, the next refresh claims it again.
func (f *Feature) ReleaseKept(ctx context.Context, service *cnm.Endpoint) error {
	locks := []core.Lock{core.OfEndpoint(service)}
	_, err := f.Core.Do(ctx, core.Operation{Locks: func(*cnm.View) []core.Lock { return locks }, Edit: func(v *cnm.View) (*cnm.Change, error) {
		ep := v.Endpoint(service.ID)
		if keptClaims(ep) == nil {
			return nil, nil
		}
		change := &cnm.Change{LocalOnly: true}
		change.EditEndpoint(ep).PortClaims = slices.DeleteFunc(slices.Clone(ep.PortClaims), func(c cnm.PortClaim) bool { return c.Kept })
		return change, nil
	}})
	if err == nil {
		f.Await(ctx)
	}
	return err
}

// Conflicts returns the ports that services wait for, as of the last refresh.
func (f *Feature) Conflicts() []Conflict {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.conflicts)
}

// recordOutcome stores the outcome of a refresh, logs new conflicts, and queues the update of this host's claims.
func (f *Feature) recordOutcome(outcome *contest) {
	conflicts := outcome.conflicts()
	f.mu.Lock()
	before := f.conflicts
	f.outcome, f.conflicts = outcome, conflicts
	f.mu.Unlock()
	for _, c := range conflicts {
		if !slices.ContainsFunc(before, func(old Conflict) bool { return old.String() == c.String() }) {
			f.Log.Warn("two services publish the same port", "conflict", c.String())
		}
	}
	if slices.ContainsFunc(outcome.all, func(s service) bool { return len(s.records) > 0 }) {
		f.Core.Queue.Add(kindClaims, "")
	}
}
