package placement

import (
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
)

// NewPartial is like New, for Compose files that may have only a part of the project, such as a file with one task. It
// ignores what compose.hosts says of the services and networks that the files lack.
func NewPartial(project *types.Project, text string) (*Placement, error) {
	file, err := parseHosts(text)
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
func (p *Placement) IsNamed(service string) bool {
	return slices.ContainsFunc(p.Hosts, func(h Host) bool { return slices.Contains(h.services, service) })
}

// PlaceUnnamedOn gives a host the services that no line of compose.hosts names, in place of the first host.
func (p *Placement) PlaceUnnamedOn(host string) {
	for name := range p.services {
		if !p.IsNamed(name) {
			p.hostsByService[name] = []string{host}
		}
	}
}

// HasDataOf reports whether a host has data that one of some services mounts: a volume, or a writable path that one of
// the project's containers there mounts too.
func (p *Placement) HasDataOf(h *Facts, services []string) bool {
	isMountedThere := func(path string) bool {
		return slices.ContainsFunc(h.Containers, func(c Container) bool {
			mountsPath := slices.ContainsFunc(c.Mounts, func(m Mount) bool { return m.RW && m.Source == path })
			return mountsPath && c.Service(p.project.Name) != ""
		})
	}

	return slices.ContainsFunc(services, func(name string) bool {
		return slices.ContainsFunc(p.services[name].Volumes, func(v types.ServiceVolumeConfig) bool {
			v.ReadOnly = false // a backup only reads the data
			return p.holdsHostLocalData(v) && (p.hasVolume(h, v) || isMountedThere(p.sourcePath(v)))
		})
	})
}
