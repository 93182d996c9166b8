package survey

import (
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// ContainersOf returns the containers of some services on a host.
func (h *Facts) ContainersOf(p *project.Project, services ...string) []Container {
	return lists.Filter(h.Containers, func(c Container) bool { return slices.Contains(services, c.Service(p.Name)) })
}

// HasContainerAnywhere reports whether a service has a container on a surveyed host.
func (s Survey) HasContainerAnywhere(p *project.Project, service string) bool {
	return slices.ContainsFunc(s.Hosts, func(h *Facts) bool { return h.HasContainerOn(p, service) })
}

// RunsAnywhere reports whether a service has a running container on a surveyed host.
func (s Survey) RunsAnywhere(p *project.Project, service string) bool {
	return slices.ContainsFunc(s.Hosts, func(h *Facts) bool { return slices.ContainsFunc(h.ContainersOf(p, service), Container.Running) })
}

// RolledBackTo returns the time of the version to which a service is rolled back, or "".
func (s Survey) RolledBackTo(p *project.Project, service string) string {
	for _, h := range s.ListedHosts() {
		for _, container := range h.ContainersOf(p, service) {
			if deployed := container.Labels[versions.LabelRolledBack]; deployed != "" {
				return deployed
			}
		}
	}

	return ""
}

// FindLeavingServices returns the given services that have containers on a host but are no longer placed there. It
// omits a service while none of the service's new hosts can take over.
func (s Survey) FindLeavingServices(p *project.Project, h *Facts, services []string) []string {
	return lists.Filter(h.ServicesWithContainers(p, services), func(name string) bool {
		return !p.IsPlacedOn(h.Name, name) && len(s.HostsOf(p, name)) > 0
	})
}

// ListOwnNetworks returns the Docker networks that Compose has created for the project on a host.
func (h *Facts) ListOwnNetworks(p *project.Project) []Network {
	return lists.Filter(h.Networks, func(n Network) bool { return n.Labels[project.LabelProject] == p.Name })
}

// HasContainerOn reports whether a service has a container on the host, running or not.
func (h *Facts) HasContainerOn(p *project.Project, service string) bool {
	return slices.ContainsFunc(h.Containers, func(c Container) bool { return c.Service(p.Name) == service })
}

// HasRealContainerOn is HasContainerOn without the placeholders of an unfinished --move-data.
func (h *Facts) HasRealContainerOn(p *project.Project, service string) bool {
	return slices.ContainsFunc(h.ContainersOf(p, service), func(c Container) bool { return !c.IsPlaceholder() })
}

// ServicesWithContainers narrows a list of services to the ones that have a container on a host, running or not.
func (h *Facts) ServicesWithContainers(p *project.Project, services []string) []string {
	return lists.Intersect(services, h.Services(p.Name))
}

// Services returns the services of a project that have containers on the host.
func (h *Facts) Services(projectName string) (out []string) {
	for _, c := range h.Containers {
		if name := c.Service(projectName); name != "" {
			out = append(out, name)
		}
	}
	return lists.SortUnique(out)
}
