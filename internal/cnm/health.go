package cnm

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// This file tracks the health of this host's service backends, and indexes services and backends by name.

// Health records that a backend fails a service's health check, or has not passed it yet. A ready backend has no such
// record. The records are not persisted, so a restarted engine checks all backends before it serves them.
type Health struct {
	EndpointID, Service string
	Reason              string
}

// IsReadyOrSlow reports whether the backend is ready, which a nil record means, or has only timed out since it was.
func (h *Health) IsReadyOrSlow() bool { return h == nil || h.Reason == BackendSlow }

// RanksLike reports whether two records, which may be nil, give a backend the same rank.
func (h *Health) RanksLike(o *Health) bool {
	return (h == nil) == (o == nil) && h.IsReadyOrSlow() == o.IsReadyOrSlow()
}

type (
	nameKey   struct{ networkID, name string }
	healthKey struct{ endpointID, service string }
)

// serviceIndex indexes services, their backends and the backends' health. It is embedded in Records, whose lock guards
// it.
type serviceIndex struct {
	// services and backends index this host's endpoints by network and name, then by endpoint ID. A backend is listed
	// under each name in its MemberOf.
	services, backends map[nameKey]map[string]*Endpoint
	// remote has the health checks of other hosts' services, by network and name, then by endpoint ID.
	remote map[nameKey]map[string]string
	// publishers has the result of [PublishersOf], by network ID.
	publishers map[string]Remotes
	health     map[healthKey]*Health
	// drained maps the endpoint ID of each backend whose connections have been reset to its DrainUntil time.
	drained map[string]time.Time
}

func newServiceIndex() serviceIndex {
	return serviceIndex{
		services: make(map[nameKey]map[string]*Endpoint), backends: make(map[nameKey]map[string]*Endpoint),
		remote: make(map[nameKey]map[string]string), publishers: make(map[string]Remotes),
		health: make(map[healthKey]*Health), drained: make(map[string]time.Time),
	}
}

// ServiceCheck reports whether any host has a service with the given name or alias in the network, and returns its
// health check. It ignores the view's uncommitted changes.
func ServiceCheck(v *View, networkID, name string) (check string, exists bool) {
	v.records.mu.RLock()
	defer v.records.mu.RUnlock()
	return v.records.serviceCheck(nameKey{networkID, name})
}

// serviceCheck returns the health check of the service with the given name or alias. If several services match, it
// returns the check that sorts last, so an empty check never wins. This matters when one service's alias is also the
// name of an automatically created service. The latter has no check, and must not disable the other service's check.
func (r *Records) serviceCheck(key nameKey) (check string, exists bool) {
	for _, service := range r.services[key] {
		check, exists = max(check, service.HealthCheck), true
	}
	for id, remote := range r.remote[key] {
		if r.endpoints[id] == nil { // skip a service that is moving to this host
			check, exists = max(check, remote), true
		}
	}
	return check, exists
}

// HealthOf returns the failure record of a backend, or nil if it passes the service's health check or there is no
// check.
func HealthOf(v *View, endpointID, service string) *Health {
	v.records.mu.RLock()
	defer v.records.mu.RUnlock()
	return v.records.health[healthKey{endpointID, service}]
}

// drainEnded reports whether a backend's drain is over and its connections have been reset. Until then, the conntrack
// entries in the clients' namespaces must be kept, because a client cannot recognize the RST without its NAT mapping.
func (v *View) drainEnded(ep *Endpoint) bool {
	v.records.mu.RLock()
	defer v.records.mu.RUnlock()
	until, is := v.records.drained[ep.ID]
	return is && until.Equal(ep.DrainUntil)
}

// Backends returns the local service backends that may have become ready or unready in this change, although their
// endpoint records are unchanged. The list is set when the change is committed. The possible causes are:
//   - a health check result, or a report from the container runtime;
//   - the end of connection draining;
//   - a change of the network's supersessions or name claims;
//   - the creation or deletion of a service, or a change of its health check.
func (c *Change) Backends() []*Endpoint { return c.backends }

// backendChanges collects, during Records.Put, the service names and endpoint IDs whose readiness may have changed.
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

// eachName calls the callback once for each name under which ep is indexed, passing the index (r.services or r.backends)
// and the key.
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

// indexRemote updates the indexes of other hosts' services and published ports in one network. It reads the previous state
// from the records, so call it before they change.
func (r *Records) indexRemote(p Pair[RemoteEndpoints], changes backendChanges) {
	networkID := p.one().NetworkID
	publishers := r.publishers[networkID]
	for id, d := range ChangedRemotes(Pair[RemoteEndpoints]{r.elsewhere[networkID], p.Is}) {
		publishers = publishers.Without(id)
		if d.Is.Publishes() {
			publishers = publishers.With(id, d.Is)
		}
		was, is := checksOf(d.Was), checksOf(d.Is)
		if maps.Equal(was, is) {
			continue
		}
		for name := range was {
			key := nameKey{networkID, name}
			forget(r.remote, key, id)
			changes.names[key] = true
		}
		for name, check := range is {
			key := nameKey{networkID, name}
			if r.remote[key] == nil {
				r.remote[key] = make(map[string]string)
			}
			r.remote[key][id], changes.names[key] = check, true
		}
	}
	r.publishers[networkID] = publishers
	if publishers.Len() == 0 {
		delete(r.publishers, networkID)
	}
}

// checksOf returns the health check of another host's service, under each of its names. It returns nil for other records.
func checksOf(r *RemoteEndpoint) map[string]string {
	if r == nil || !r.Service {
		return nil
	}
	out, check := make(map[string]string), r.HealthCheck
	if strings.HasPrefix(check, CheckByProgram) {
		check = "" // ignore an "exec:" check: another host must not choose which programs run on this one
	}
	for _, name := range r.Names {
		out[name] = check
	}
	return out
}

// markReadinessChanges marks the endpoints whose container has another readiness, or whose network has other superseded data
// or name claims.
func (r *Records) markReadinessChanges(c *Change, changes backendChanges) {
	for _, p := range c.Sandboxes {
		if p.Was != nil && p.Is != nil && !p.Was.Runtime.sameReadiness(&p.Is.Runtime) {
			for id := range r.in[p.Is.ID] {
				changes.endpoints[id] = true
			}
		}
	}
	for _, p := range c.Networks {
		if !ChangesSupersessions(p) && !ChangesNameClaims(p) {
			continue
		}
		for _, ep := range r.of[p.Is.ID] {
			if ep.SandboxID != "" {
				changes.endpoints[ep.ID] = true
			}
		}
	}
}

// putHealth applies the change's health check results (c.Health) and finished drains (c.Drained) to r. It also computes
// the affected backends, which c.Backends later returns. The caller has already applied c.Endpoints.
func (r *Records) putHealth(c *Change, changes backendChanges) {
	for _, p := range c.Health {
		h := p.one()
		key, ep := healthKey{h.EndpointID, h.Service}, r.endpoints[h.EndpointID]
		if ep == nil || r.backends[nameKey{ep.NetworkID, h.Service}][ep.ID] == nil {
			continue // the backend was removed after the check ran
		}
		was := r.health[key]
		r.health[key] = p.Is
		if check, _ := r.serviceCheck(nameKey{ep.NetworkID, h.Service}); p.Is == nil || check == "" {
			delete(r.health, key)
		}
		// Mark the backend as changed only if its rank has changed, and not if it merely fails for a new reason.
		if !was.RanksLike(r.health[key]) {
			changes.endpoints[ep.ID] = true
		}
	}
	for _, ep := range c.Drained {
		if now := r.endpoints[ep.ID]; now != nil && now.SandboxID == ep.SandboxID {
			r.drained[ep.ID], changes.endpoints[ep.ID] = ep.DrainUntil, true
		}
	}
	r.markReadinessChanges(c, changes)
	for key := range changes.names {
		check, _ := r.serviceCheck(key)
		for id := range r.backends[key] {
			changes.endpoints[id] = true
			if check == "" {
				delete(r.health, healthKey{id, key.name})
			}
		}
	}
	c.backends = nil
	for _, id := range slices.Sorted(maps.Keys(changes.endpoints)) {
		c.backends = append(c.backends, r.endpoints[id])
	}
}
