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

// A container that restarts on Docker's bridge usually keeps its address, and programs that resolve a name once rely on that. On a
// cluster network a released address is held back until the other hosts have acknowledged the release, and Docker does not say which
// container an endpoint is for. So a new endpoint that resembles a stopped container's asks for that one's addresses, and waits for the
// acknowledgements like any other endpoint. A wrong guess passes on no rights.

const (
	// vacantTime is how long a stopped container's addresses are remembered. It is the longest delay of Docker's restart policies.
	vacantTime = time.Minute
	// reclaimTime bounds the wait for the acknowledgements, which take about 300 ms.
	reclaimTime = 2 * time.Second
)

// vacancy is the endpoint that a container had on a cluster network until it stopped.
type vacancy struct {
	endpoint  *engine.Endpoint
	container string
	since     time.Time
}

// vacancies lists recent vacancies, oldest first.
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

// take removes and returns the latest vacancy of the draft's network with the same exposed ports.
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

// noteVacancy remembers an endpoint that is about to leave its container.
func (s *Server) noteVacancy(n *engine.Network, ep *engine.Endpoint) {
	if sb := s.sandboxOf(ep); sb != nil && sb.Runtime.ID != "" && n.Scope == cnm.Global && s.HasContainer != nil {
		s.vacancies.add(vacancy{ep, sb.Runtime.ID, time.Now()})
	}
}

// reclaim creates an endpoint with the addresses of a container that may be restarting. It returns nil if there is no such
// container, or if its addresses cannot be had soon.
func (s *Server) reclaim(ctx context.Context, draft engine.Endpoint) *engine.Endpoint {
	there := s.controller.View().Elsewhere(draft.NetworkID)
	// A host that is down would be cut off from the network, because it cannot acknowledge.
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
		// The addresses of a removed container are not worth a wait.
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

// inUse reports whether an endpoint on any host has one of an earlier endpoint's addresses. there may be nil.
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
