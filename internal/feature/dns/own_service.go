package dns

import (
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/dns/resolver"
)

// ownServices returns DNS records that resolve an unhealthy backend's own service names to the backend itself, or nil. They
// are for health checks that call the service by name. Without them, such a check could never pass while no backend is
// ready, and would test a different backend while one is.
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
	if len(names) == 0 {
		return nil
	}
	records := namesFor(network.Name, names, own.Addresses)
	for i := range records {
		records[i].Reverse = false
	}
	return resolver.NewNames(records, nil, nil)
}
