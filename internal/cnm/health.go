package cnm

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// This file has the health of this host's backends, and an index of services and backends by name.

// Health is the record of a backend that fails a service's health check, or has not passed it yet. A ready backend has none.
// It is not stored, so after a restart all backends are ready until they fail.
type Health struct {
	EndpointID, Service string
	Reason              string
}

type (
	nameKey   struct{ networkID, name string }
	healthKey struct{ endpointID, service string }
)

// remoteService is a service whose record another host keeps.
type remoteService struct{ id, check string }

// serviceIndex is part of Records, and guarded by its lock.
type serviceIndex struct {
	// services and backends have this host's endpoints by ID. The backends are those with the name among MemberOf.
	services, backends map[nameKey]map[string]*Endpoint
	// remote has the services of other hosts, by network ID and name.
	remote map[string]map[string][]remoteService
	health map[healthKey]*Health
	// drained has the DrainUntil of backends whose connections have been reset, by endpoint ID.
	drained map[string]time.Time
}

func newServiceIndex() serviceIndex {
	return serviceIndex{
		services: make(map[nameKey]map[string]*Endpoint), backends: make(map[nameKey]map[string]*Endpoint),
		remote: make(map[string]map[string][]remoteService), health: make(map[healthKey]*Health), drained: make(map[string]time.Time),
	}
}

// ServiceCheck reports whether a network has a service with a name or alias on any host, and returns its health check. It ignores
// the view's uncommitted changes.
func ServiceCheck(v *View, networkID, name string) (check string, exists bool) {
	v.records.mu.RLock()
	defer v.records.mu.RUnlock()
	return v.records.serviceCheck(nameKey{networkID, name})
}

// serviceCheck returns the greatest check of the services with a name, so that an implied service that is named like another's alias
// does not turn the check off.
func (r *Records) serviceCheck(key nameKey) (check string, exists bool) {
	for _, service := range r.services[key] {
		check, exists = max(check, service.HealthCheck), true
	}
	for _, service := range r.remote[key.networkID][key.name] {
		if r.endpoints[service.id] == nil { // or it is moving to this host
			check, exists = max(check, service.check), true
		}
	}
	return check, exists
}

// HealthOf returns nil for a backend that passes the service's health check, and if there is no check.
func HealthOf(v *View, endpointID, service string) *Health {
	v.records.mu.RLock()
	defer v.records.mu.RUnlock()
	return v.records.health[healthKey{endpointID, service}]
}

// drainEnded reports whether a backend's drain is over and its connections are reset. Clients must not forget the connections
// earlier: without the NAT entry they would not recognize the RST.
func (v *View) drainEnded(ep *Endpoint) bool {
	v.records.mu.RLock()
	defer v.records.mu.RUnlock()
	until, is := v.records.drained[ep.ID]
	return is && until.Equal(ep.DrainUntil)
}

// Backends returns this host's endpoints that may have become ready or unready by a committed change although their records
// stay: by health, by their runtime's report, by the end of a drain, or because a service has come, gone or changed its check.
func (c *Change) Backends() []*Endpoint { return c.backends }

// backendChanges collects the result of Change.Backends during Records.Put.
type backendChanges struct {
	names     map[nameKey]bool
	endpoints map[string]bool
}

// indexEndpoint replaces an endpoint in the index. Either record may be nil.
func (r *Records) indexEndpoint(was, is *Endpoint, changes backendChanges) {
	r.eachName(was, func(index map[nameKey]map[string]*Endpoint, key nameKey) { forget(index, key, was.ID) })
	r.eachName(is, func(index map[nameKey]map[string]*Endpoint, key nameKey) { remember(index, key, is) })
	for _, service := range []*Endpoint{was, is} {
		if service != nil && service.Balanced {
			for _, name := range serviceNames(service) {
				changes.names[nameKey{service.NetworkID, name}] = true
			}
		}
	}
	if was == nil || was.SandboxID == "" {
		return
	}
	stays := is != nil && is.SandboxID == was.SandboxID
	if !stays {
		delete(r.drained, was.ID)
	}
	for _, name := range was.MemberOf() {
		if !stays || !slices.Contains(is.MemberOf(), name) {
			delete(r.health, healthKey{was.ID, name})
		}
	}
}

// eachName calls do for each entry that an endpoint has in the index.
func (r *Records) eachName(ep *Endpoint, do func(map[nameKey]map[string]*Endpoint, nameKey)) {
	switch {
	case ep == nil:
	case ep.Balanced:
		for _, name := range serviceNames(ep) {
			do(r.services, nameKey{ep.NetworkID, name})
		}
	case ep.SandboxID != "":
		for _, name := range ep.MemberOf() {
			do(r.backends, nameKey{ep.NetworkID, name})
		}
	}
}

// indexRemote replaces the services that other hosts have in a network.
func (r *Records) indexRemote(p Pair[Elsewhere], changes backendChanges) {
	networkID := p.one().NetworkID
	was, is := r.remote[networkID], remoteServices(p.Is)
	for _, names := range []map[string][]remoteService{was, is} {
		for name := range names {
			if !slices.Equal(was[name], is[name]) {
				changes.names[nameKey{networkID, name}] = true
			}
		}
	}
	if r.remote[networkID] = is; len(is) == 0 {
		delete(r.remote, networkID)
	}
}

func remoteServices(e *Elsewhere) map[string][]remoteService {
	if e == nil {
		return nil
	}
	out := make(map[string][]remoteService)
	for id, r := range e.Endpoints {
		if !r.Service {
			continue
		}
		service := remoteService{id, r.HealthCheck}
		if strings.HasPrefix(service.check, CheckByProgram) {
			service.check = "" // another host never decides which programs run here
		}
		for _, name := range r.Names {
			out[name] = append(out[name], service)
			slices.SortFunc(out[name], func(a, b remoteService) int { return cmp.Compare(a.id, b.id) })
		}
	}
	return out
}

// putHealth applies the health and the drains of a change, and sets the result of Change.Backends. The endpoints are already applied.
func (r *Records) putHealth(c *Change, changes backendChanges) {
	for _, p := range c.Health {
		h := p.one()
		key, ep := healthKey{h.EndpointID, h.Service}, r.endpoints[h.EndpointID]
		if ep == nil || r.backends[nameKey{ep.NetworkID, h.Service}][ep.ID] == nil {
			continue // it has left since the check
		}
		wasReady := r.health[key] == nil
		r.health[key] = p.Is
		if check, _ := r.serviceCheck(nameKey{ep.NetworkID, h.Service}); p.Is == nil || check == "" {
			delete(r.health, key)
		}
		if wasReady != (r.health[key] == nil) { // a new reason alone is not worth telling other hosts
			changes.endpoints[ep.ID] = true
		}
	}
	for _, ep := range c.Drained {
		if now := r.endpoints[ep.ID]; now != nil && now.SandboxID == ep.SandboxID {
			r.drained[ep.ID], changes.endpoints[ep.ID] = ep.DrainUntil, true
		}
	}
	for _, p := range c.Sandboxes {
		if p.Was != nil && p.Is != nil && p.Was.Runtime.Health != p.Is.Runtime.Health {
			for id := range r.in[p.Is.ID] {
				changes.endpoints[id] = true
			}
		}
	}
	for key := range changes.names {
		check, _ := r.serviceCheck(key)
		for id := range r.backends[key] {
			if changes.endpoints[id] = true; check == "" {
				delete(r.health, healthKey{id, key.name})
			}
		}
	}
	c.backends = nil
	for _, id := range slices.Sorted(maps.Keys(changes.endpoints)) {
		c.backends = append(c.backends, r.endpoints[id])
	}
}
