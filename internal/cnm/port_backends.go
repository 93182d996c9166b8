package cnm

import "slices"

// publisher holds what decides whether a port leads to an endpoint, which may be a backend or a service on any host.
type publisher struct {
	// service is the service that a backend names explicitly, and ports are those that the endpoint declares.
	service string
	ports   []PortBinding
	// fromCompose is true for a container of a Compose project.
	fromCompose bool
	// userCreated is true for a service that a user has created, as opposed to an implied one (see Endpoint.Implied).
	userCreated bool
}

// publisherOf looks up an endpoint on this host, then on the other hosts, and returns its port publishing settings. It
// returns the zero value for an unknown endpoint.
func publisherOf(v *View, networkID, id string) publisher {
	if ep := v.Endpoint(id); ep != nil {
		sb := v.Sandbox(ep.SandboxID)
		fromCompose := sb != nil && sb.Runtime.Labels[labelComposeContainer] != ""
		return publisher{service: ep.Service, ports: ep.IngressPorts, fromCompose: fromCompose, userCreated: !ep.Implied}
	}
	if r := RemotesOf(v, networkID).Get(id); r != nil {
		fromCompose := r.Labels[labelComposeContainer] != ""
		return publisher{service: r.MemberOf, ports: r.Ports(), fromCompose: fromCompose, userCreated: !r.Implied}
	}
	return publisher{}
}

// PortsByBackend returns the published ports of a service that lead to each of its backends, by endpoint ID.
//
// A container is a backend because it names the service (Endpoint.Service), or has the service's name as an alias.
// Where a port leads depends on who declares it:
//
//   - The service: to all backends.
//   - A Compose container: only to the containers that declare the port, because another project on the network may use
//     the same service name.
//   - Any other container: to all backends that name the service. If a user has created the service, also to the
//     backends by alias.
func PortsByBackend(v *View, networkID string, service Named) map[string][]PortBinding {
	backends := make(map[string]publisher)
	var sharedPorts []PortBinding // declared by backends that name the service and are not from Compose
	for _, b := range DirectoryOf(v, networkID).Backends(service) {
		backend := publisherOf(v, networkID, b.ID)
		backends[b.ID] = backend
		if backend.service != service.Names[0] || backend.fromCompose {
			continue
		}

		for _, port := range backend.ports {
			if !slices.Contains(sharedPorts, port) {
				sharedPorts = append(sharedPorts, port)
			}
		}
	}

	ofService := publisherOf(v, networkID, service.ID)
	out := make(map[string][]PortBinding, len(backends))
	for id, backend := range backends {
		ports := slices.Clone(ofService.ports)
		namesService := backend.service == service.Names[0]
		if namesService && backend.fromCompose {
			ports = append(ports, backend.ports...)
		}
		if namesService || ofService.userCreated {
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
