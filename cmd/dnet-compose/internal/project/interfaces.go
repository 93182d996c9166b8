package project

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
)

// Docker lists a container's ports only if the container has its second interface, on docker_gwbridge. This file finds the
// services that depend on that list, and those that depend on having one interface.

// OptTwoInterfaces is the network option that keeps the second interface. It is the opposite of cnm.OptOneInterface.
const OptTwoInterfaces = "two_interfaces"

// ReadsDockerPorts reports whether a service may read other containers' ports from Docker. The socket of OptDockerAPI lists
// the ports of all containers.
func (p *Project) ReadsDockerPorts(s types.ServiceConfig) bool {
	return slices.ContainsFunc(s.Volumes, IsDockerSocket) && !p.HasServiceOption(s.Name, OptDockerAPI)
}

// LeavesPortToProxy reports whether a service is set up for Traefik or nginx-proxy, and does not tell them its port. It is false if
// any service of the project uses OptDockerAPI.
func (p *Project) LeavesPortToProxy(s types.ServiceConfig) bool {
	if slices.ContainsFunc(p.All(), func(name string) bool { return p.HasServiceOption(name, OptDockerAPI) }) {
		return false
	}

	var isForTraefik, hasPortLabel bool
	for key, value := range s.Labels {
		key = strings.ToLower(key)
		isOptOut := key == "traefik.enable" && strings.EqualFold(value, "false")
		isForTraefik = isForTraefik || (strings.HasPrefix(key, "traefik.") && !isOptOut)
		hasPortLabel = hasPortLabel || strings.HasSuffix(key, ".loadbalancer.server.port")
	}

	environment := p.EnvironmentOf(s.Name)
	isForNginx := environment["VIRTUAL_HOST"] != nil && environment["VIRTUAL_PORT"] == nil

	return (isForTraefik && !hasPortLabel) || isForNginx
}

// EnvironmentOf returns a service's variables, including those of its env_file.
func (p *Project) EnvironmentOf(service string) types.MappingWithEquals {
	s := p.Services[service]
	if len(s.EnvFiles) == 0 {
		return s.Environment
	}

	selected := types.Project{Services: types.Services{service: s}, Environment: p.Model.Environment}
	resolved, err := selected.WithServicesEnvironmentResolved(true)
	if err != nil { // Compose reports that, if it starts the service
		return s.Environment
	}
	return resolved.Services[service].Environment
}

// ManagesNetwork reports whether a service is granted NET_ADMIN. Such a service usually sets up rules or routes that name eth0.
func ManagesNetwork(s types.ServiceConfig) bool {
	return s.Privileged || slices.ContainsFunc(s.CapAdd, func(capability string) bool {
		name := strings.TrimPrefix(strings.ToUpper(capability), "CAP_")
		return name == "NET_ADMIN" || name == "ALL"
	})
}

// FindPortReader returns why a proxy may read the project's ports from Docker, or "". mayHaveProxy reports whether such a proxy may be
// on one of the project's external networks. With countsSockets, each service that mounts Docker's socket counts as a proxy.
func (p *Project) FindPortReader(mayHaveProxy func(key string) bool, countsSockets bool) string {
	for _, name := range p.All() {
		s := p.Services[name]
		external := lists.Filter(lists.SortedKeys(s.Networks), func(key string) bool {
			return bool(p.Model.Networks[key].External) && mayHaveProxy(key)
		})

		switch {
		case countsSockets && p.ReadsDockerPorts(s):
			return fmt.Sprintf("service %q mounts docker.sock, and may read ports from Docker", name)
		case p.LeavesPortToProxy(s):
			return fmt.Sprintf("a proxy reads the port of service %q from Docker", name)
		case len(external) > 0:
			return fmt.Sprintf("a proxy on the external network %q may read the ports of service %q from Docker", external[0], name)
		}
	}

	return ""
}

// FixedSubnets returns the valid subnets that the Compose file gives to a converted network.
func (p *Project) FixedSubnets(key string) (out []netip.Prefix) {
	n := p.Model.Networks[key]
	for _, pool := range n.Ipam.Config {
		if subnet, err := netip.ParsePrefix(pool.Subnet); err == nil && isFamilyEnabled(n, pool.Subnet) {
			out = append(out, subnet.Masked())
		}
	}

	return out
}

// FindServiceAtGateway returns the service whose fixed address a network's gateway would need, or "".
func (p *Project) FindServiceAtGateway(key string) string {
	const oneInterface = true
	for _, pool := range p.Model.Networks[key].Ipam.Config {
		gateway := p.convertPool(key, pool, oneInterface).Gateway
		for _, name := range p.All() {
			if slices.Contains(p.FixedAddresses(p.Services[name], key), gateway) {
				return name
			}
		}
	}

	return ""
}
