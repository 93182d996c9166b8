package project

import (
	"maps"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
)

// PlacePartial is like Place, for Compose files that may have only a part of the project, such as a file with one task. It
// ignores what compose.hosts says of the services and networks that the files lack.
func (f File) PlacePartial(project *types.Project) (*Project, error) {
	file, err := f.parse(project.Name)
	if err != nil {
		return nil, err
	}

	services := project.AllServices()
	var isPartial bool
	isMissingService := func(name string) bool {
		_, exists := services[name]
		isPartial = isPartial || !exists
		return !exists
	}

	for i := range file.Hosts {
		file.Hosts[i].services = slices.DeleteFunc(file.Hosts[i].services, isMissingService)
	}
	file.serviceOptions = slices.DeleteFunc(file.serviceOptions, func(o lineOption) bool { return isMissingService(o.key) })
	file.networkOptions = slices.DeleteFunc(file.networkOptions, func(o lineOption) bool {
		_, exists := project.Networks[o.key]
		isPartial = isPartial || !exists
		return !exists
	})

	p, err := newPlacement(project, file)
	if err != nil {
		return nil, err
	}
	p.Partial = isPartial

	return p, nil
}

// IsNamed reports whether a line of compose.hosts gives a service a host.
func (p *Project) IsNamed(service string) bool {
	return slices.ContainsFunc(p.Hosts, func(h Host) bool { return slices.Contains(h.services, service) })
}

// WithUnnamedOn returns the project with the services that no line of compose.hosts names on a host, in place of the first
// host.
func (p Project) WithUnnamedOn(host string) *Project {
	p.HostsByService = maps.Clone(p.HostsByService)
	for name := range p.Services {
		if !p.IsNamed(name) {
			p.HostsByService[name] = []string{host}
		}
	}

	return &p
}

// WithServiceOn returns the project with a service on other hosts than compose.hosts gives it.
func (p Project) WithServiceOn(service string, hosts ...string) *Project {
	p.HostsByService = maps.Clone(p.HostsByService)
	p.HostsByService[service] = hosts

	return &p
}
