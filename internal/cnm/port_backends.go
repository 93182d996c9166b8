package cnm

import "slices"

// labelComposeContainer is a label that Compose gives to all its containers, and to none of the images that it builds.
const labelComposeContainer = "com.docker.compose.config-hash"

// publisher holds what decides whether a port leads to an endpoint, which may be a backend or a service on any host.
type publisher struct {
	// service is the service that a backend names explicitly, and ports are those that the endpoint declares.
	service string
	ports   []PortBinding
	// fromCompose is true for a container of a Compose project, and created for a service that is not implicit.
	fromCompose, created bool
}

// publisherOf looks up an endpoint on this host, then on the other hosts, and returns its port publishing settings. It
// returns the zero value for an unknown endpoint.
func publisherOf(v *View, networkID, id string) publisher {
	if ep := v.Endpoint(id); ep != nil {
		sb := v.Sandbox(ep.SandboxID)
		fromCompose := sb != nil && sb.Runtime.Labels[labelComposeContainer] != ""
		return publisher{service: ep.Service, ports: ep.IngressPorts, fromCompose: fromCompose, created: !ep.Implied}
	}
	if r := RemotesOf(v, networkID).Get(id); r != nil {
		fromCompose := r.Labels[labelComposeContainer] != ""
		return publisher{service: r.MemberOf, ports: r.Ports(), fromCompose: fromCompose, created: !r.Implied}
	}
	return publisher{}
}

// PortsByBackend returns the published ports of a service that lead to each of its backends, by endpoint ID.
//
// The service's own ports lead to all backends. A Compose container's ports lead only to the containers that declare
// them, because another project on the network may use the same name. Any other container's ports also lead to the
// containers that name the service explicitly and, unless the service is implicit, to those that have it as an alias.
func PortsByBackend(v *View, networkID string, service Named) map[string][]PortBinding {
	backends := make(map[string]publisher)
	var sharedPorts []PortBinding // declared by backends that name the service and are not from Compose
	for _, b := range DirectoryOf(v, networkID).Backends(service) {
		p := publisherOf(v, networkID, b.ID)
		backends[b.ID] = p
		if p.service != service.Names[0] || p.fromCompose {
			continue
		}

		for _, port := range p.ports {
			if !slices.Contains(sharedPorts, port) {
				sharedPorts = append(sharedPorts, port)
			}
		}
	}

	ofService := publisherOf(v, networkID, service.ID)
	out := make(map[string][]PortBinding, len(backends))
	for id, p := range backends {
		ports := slices.Clone(ofService.ports)
		namesService := p.service == service.Names[0]
		if namesService && p.fromCompose {
			ports = append(ports, p.ports...)
		}
		if namesService || ofService.created { // a backend that does not name the service has it as an alias
			ports = append(ports, sharedPorts...)
		}
		out[id] = ports
	}
	return out
}

// PublishedBackends returns the backends of a service to which any of its published ports leads, ready or not, sorted
// by name.
func PublishedBackends(v *View, networkID, name string) []Backend {
	d := DirectoryOf(v, networkID)
	service := d.Service(name)
	ports := PortsByBackend(v, networkID, service)
	return slices.DeleteFunc(d.Backends(service), func(b Backend) bool { return len(ports[b.ID]) == 0 })
}
