package planner

import (
	"fmt"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
)

// describeInternalPorts returns a message if a service has ports, but only internal networks. Docker then silently opens
// none of them. It returns "" otherwise.
func (p *planner) describeInternalPorts(service string) string {
	s := p.project.Services[service]
	if len(s.Ports) == 0 || len(s.Networks) == 0 {
		return ""
	}

	for key := range s.Networks {
		if !p.isInternal(service, key) {
			return ""
		}
	}
	return fmt.Sprintf("service %q has ports, but they are not published, because its networks are all internal (%s); "+
		"add a network that is not, or remove the ports", service, lists.Join(lists.SortedKeys(s.Networks)))
}

// isInternal reports whether one of a service's networks is internal. Only the hosts know that of an external network.
func (p *planner) isInternal(service, key string) bool {
	declared := p.project.Model.Networks[key]
	hosts := p.HostsOf(p.project, service)
	if !bool(declared.External) || len(hosts) == 0 {
		return declared.Internal
	}

	existing, _ := hosts[0].FindNetwork(declared.Name)
	return existing.Internal
}
