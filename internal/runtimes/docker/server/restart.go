package server

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
)

// This file gives a restarted container its old addresses back, as Docker's own bridge driver usually does. Programs
// that resolve a name only once rely on getting the same address.
//
// Docker does not say which container a new endpoint is for, so the plugin guesses. If a new endpoint has the same
// network and exposed ports as a recently stopped container, the plugin requests that container's addresses.
//
// On a cluster network, a freed address is not reused until the other hosts have acknowledged that it is free. The
// plugin waits for these acknowledgements. So even if the guess is wrong, the new container does not inherit the access
// that policies gave the old one.

const (
	// vacantTime is how long a stopped container's addresses are remembered. It is the longest delay of Docker's restart policies.
	vacantTime = time.Minute
	// reclaimTime limits the wait for other hosts to acknowledge that a stopped container's addresses are free, which
	// takes about 300 ms.
	reclaimTime = 2 * time.Second
)

// vacancy records the endpoint that a stopped container had on a cluster network, so that the container can get the same
// addresses if it restarts.
type vacancy struct {
	endpoint  *engine.Endpoint
	container string
	since     time.Time
}

// vacancies lists the endpoints of recently stopped containers, oldest first.
type vacancies struct {
	mu   sync.Mutex
	list []vacancy
}

func (v vacancy) expired() bool { return time.Since(v.since) > vacantTime }

func (v *vacancies) add(one vacancy) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.list = append(slices.DeleteFunc(v.list, vacancy.expired), one)
}

// take finds the most recently stopped container that had the same network and exposed ports as the new endpoint. It
// removes that container's entry from the list and returns it.
func (v *vacancies) take(draft *engine.Endpoint) (vacancy, bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for i, one := range slices.Backward(v.list) {
		had := one.endpoint.ExposedPorts
		same := len(had) == len(draft.ExposedPorts) && !slices.ContainsFunc(draft.ExposedPorts, func(p cnm.Port) bool { return !slices.Contains(had, p) })
		if same && one.endpoint.NetworkID == draft.NetworkID && !one.expired() {
			v.list = slices.Delete(v.list, i, i+1)
			return one, true
		}
	}
	return vacancy{}, false
}

// noteVacancy remembers an endpoint that is about to leave its container, so that its addresses can be reused if the
// container restarts.
func (s *Server) noteVacancy(n *engine.Network, ep *engine.Endpoint) {
	if sb := s.sandboxOf(ep); sb != nil && sb.Runtime.ID != "" && n.Scope == cnm.Global && s.HasContainer != nil {
		s.vacancies.add(vacancy{ep, sb.Runtime.ID, time.Now()})
	}
}

// reclaim creates an endpoint with the addresses of a container that may be restarting. It returns nil if there is no
// such container, or if its addresses do not become available within reclaimTime.
func (s *Server) reclaim(ctx context.Context, draft engine.Endpoint) *engine.Endpoint {
	there := s.controller.View().Elsewhere(draft.NetworkID)
	// Do not reuse a stopped container's addresses if Docker has chosen addresses itself, or if a cluster host is down. A
	// down host cannot acknowledge that an address is free. Reusing the address would then cut that host off from the
	// network.
	if draft.IPv4.IsValid() || draft.IPv6.IsValid() || there != nil && hasDownHost(there) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, reclaimTime)
	defer cancel()
	for ctx.Err() == nil {
		one, found := s.vacancies.take(&draft)
		if !found {
			break
		}
		// Skip this stopped container if its addresses are in use again. Also skip it if Docker has removed it, because a
		// removed container cannot be restarting.
		if s.inUse(one.endpoint, there) || !s.HasContainer(ctx, one.container) {
			continue
		}
		draft.SetAddresses(one.endpoint.IPv4.Addr(), one.endpoint.IPv6.Addr(), nil)
		ep, err := s.controller.CreateEndpoint(ctx, draft)
		if err != nil {
			s.Log.Debug("reuse the addresses of a stopped container", "container", one.container, "error", err)
			break
		}
		return ep
	}
	return nil
}

func hasDownHost(there *cnm.Elsewhere) bool {
	for _, down := range there.Down {
		if down {
			return true
		}
	}
	return false
}

// inUse reports whether any address of a stopped container's endpoint now belongs to an endpoint on any host. The
// *cnm.Elsewhere argument lists the network's endpoints on other hosts. If it is nil, only this host is checked.
func (s *Server) inUse(earlier *engine.Endpoint, there *cnm.Elsewhere) bool {
	had := func(a netip.Addr) bool { return a.IsValid() && (a == earlier.IPv4.Addr() || a == earlier.IPv6.Addr()) }
	if there != nil {
		for _, remote := range there.Endpoints {
			if slices.ContainsFunc(remote.Addresses, had) {
				return true
			}
		}
	}
	return slices.ContainsFunc(s.controller.View().EndpointsOf(earlier.NetworkID), func(ep *engine.Endpoint) bool {
		return had(ep.IPv4.Addr()) || had(ep.IPv6.Addr())
	})
}
