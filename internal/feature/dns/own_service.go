package dns

import (
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/dns/resolver"
)

// bindingTime is how long a new backend that does not listen yet may take to bind the address of its service's name. After that
// it counts as a client, such as a standby that never listens and must reach the other backends.
const bindingTime = 2 * time.Minute

// bindingEnds returns the end of a container's bindingTime, or the zero time if that is over or the container listens. The
// sandbox may be nil.
func bindingEnds(sb *cnm.Sandbox) time.Time {
	if sb == nil || !sb.Runtime.NotListening || time.Since(sb.Created) >= bindingTime {
		return time.Time{}
	}
	return sb.Created.Add(bindingTime)
}

// ownServices returns DNS records that lead a backend's own service names to the backend itself, or nil. It has two uses:
//
//   - An unhealthy backend may have a health check that calls the service by name. Such a check could never pass while no
//     backend is ready, and would test a different backend while one is. So the answer has only the backend's address.
//   - A server that does not listen yet may be about to bind the address of that name, as "redis-server --bind redis" does.
//     That works on Docker's bridge if the name is also the container's alias, as the name of a Compose service is. It may
//     also be looking for its peers. So its address comes first, and the usual answer follows.
func (f *Feature) ownServices(s *dnsScope, n *networkNames) *resolver.Names {
	i := slices.IndexFunc(s.endpoints, func(ep *cnm.Endpoint) bool { return ep.NetworkID == n.id && len(ep.MemberOf()) > 0 })
	if i < 0 {
		return nil
	}
	v := f.Core.View()
	ep, directory, network := s.endpoints[i], cnm.DirectoryOf(v, n.id), v.Network(n.id)
	own, sb := directory.Get(ep.ID), v.Sandbox(ep.SandboxID)
	if own == nil || network == nil || sb == nil {
		return nil
	}

	// A backend that is only stopping or disabled does not count. It is still finishing requests, and may need to call the
	// other backends.
	unhealthy := sb.Runtime.Health == "starting" || sb.Runtime.Health == "unhealthy"
	var names []string
	for name := range own.Withheld {
		if check := cnm.HealthOf(v, ep.ID, name); unhealthy || (check != nil && check.Reason != "") {
			names = append(names, directory.Service(name).Names...)
		}
	}
	records := namesFor(network.Name, names, own.Addresses)

	mayBind := slices.Contains(own.NotListening, ep.Service) && slices.Contains(ep.MyAliases, ep.Service)
	if mayBind && !bindingEnds(sb).IsZero() && !slices.Contains(names, ep.Service) {
		usual, _ := resolver.NewView(nil, f.current(n, s.outside)).Lookup(ep.Service)
		records = append(records, namesFor(network.Name, []string{ep.Service}, slices.Concat(own.Addresses, usual))...)
	}
	if len(records) == 0 {
		return nil
	}

	for i := range records {
		records[i].Reverse = false
		records[i].Ordered = true
	}
	return resolver.NewNames(records, nil, nil)
}
