package override

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// Compose's hash of a container's settings differs between its releases. So the project's record also has dnet's own checksum
// of the settings behind each hash, and a container of another release is compared by that.

// ResolveService returns a service with the variables of its env_file, and without the keys that do not shape its containers.
func (o *Set) ResolveService(name string) (types.ServiceConfig, error) {
	alone := types.Project{Services: types.Services{name: o.project.Services[name]}, Environment: o.project.Model.Environment}

	const discardFiles = true
	resolved, err := alone.WithServicesEnvironmentResolved(discardFiles)
	if err != nil {
		return types.ServiceConfig{}, err
	}

	s := resolved.Services[name]
	s.Build = nil
	s.DependsOn = nil
	s.Develop = nil
	s.LabelFiles = nil
	s.Profiles = nil
	s.PullPolicy = ""
	s.Scale = nil
	if s.Deploy != nil {
		s.Deploy.Replicas = nil
	}

	return s, nil
}

// DescribeSettings returns all from which Compose would create a service's containers on a host, except the image and the
// mounted files. The result is the same on each machine. It may hold secrets.
func (o *Set) DescribeSettings(h *survey.Facts, service string) (json.RawMessage, error) {
	resolved, err := o.ResolveService(service)
	if err != nil {
		return nil, err
	}

	own := o.overrideReplica(project.Replica{Host: h.Name, Service: service})
	delete(own.Labels, project.LabelMounts)
	text, err := override{Services: map[string]serviceOverride{service: own}}.encode()
	if err != nil {
		return nil, err
	}

	var partners []string
	for _, partner := range lists.SortUnique(project.SharedServicesOf(resolved)) {
		partners = append(partners, lists.SortUnique(survey.ListIDs(h.ContainersOf(o.project, partner)))...)
	}

	return json.Marshal(struct {
		Service            types.ServiceConfig
		Override, Platform string
		Partners           []string
	}{resolved, string(text), o.project.PlatformOf(service), partners})
}

// IsOfOtherRelease reports whether a container may come from another release of Compose than the one that runs the steps.
func (o *Set) IsOfOtherRelease(container survey.Container) bool {
	return !survey.IsSameRelease(container.Labels[project.LabelComposeVersion], o.composeVersion)
}

// MayHaveOtherHash reports whether the local Compose may hash a container's settings otherwise than its creator did. The hash
// of a built service also covers the default platform of the machine, if 0.9.0 has created the container.
func (o *Set) MayHaveOtherHash(h *survey.Facts, service string, container survey.Container) bool {
	return o.IsOfOtherRelease(container) || (o.project.Services[service].Build != nil && container.Hash() != h.Hashes[service])
}

// hasRecordedSettings reports whether the record shows that a container was created from the service's present settings.
func (o *Set) hasRecordedSettings(h *survey.Facts, service string, container survey.Container) bool {
	settings, err := o.DescribeSettings(h, service)

	return err == nil && o.record.HasSettings(service, container.Hash(), settings)
}

// HasLabels reports whether a container has the labels that the override gives its service on a host.
func (o *Set) HasLabels(h *survey.Facts, service string, container survey.Container) bool {
	wanted := maps.Clone(o.overrideReplica(project.Replica{Host: h.Name, Service: service}).Labels)
	delete(wanted, project.LabelMounts)

	return !slices.ContainsFunc(lists.SortedKeys(wanted), func(key string) bool { return container.Labels[key] != wanted[key] })
}
