package override

import (
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// EncodeForHash returns an override under which "docker compose config --hash" prints the checksums of a host's containers as they
// would be with up-to-date settings. It may hold secrets.
//
// That command differs from "up" in what it resolves before hashing, so this override supplies the variables of env_file and the
// container that network_mode names. It keeps the containers' present LabelMounts, to tell changed settings from changed files. It
// also keeps their present source check, because the new value depends on this comparison.
func (o *Set) EncodeForHash(h *survey.Facts, services []string) ([]byte, error) {
	selected := types.Project{Services: types.Services{}, Environment: o.project.Model.Environment}
	for _, name := range h.ServicesWithContainers(o.project, o.project.ServicesOn(h.Name, services)) {
		selected.Services[name] = o.project.Services[name]
	}

	resolved, err := selected.WithServicesEnvironmentResolved(false)
	if err != nil {
		return nil, err
	}

	present := *o
	present.sourceChecks = o.presentChecks

	out := present.buildOverride(o.project.Name, h.Name)
	for _, name := range services {
		enabled := out.Services[name]
		enabled.Profiles = len(o.project.Services[name].Profiles) > 0 // resetting its profiles enables the service
		out.Services[name] = enabled
	}
	for name, s := range resolved.Services {
		out.Services[name] = o.resolveForHash(out.Services[name], h, s)
	}

	return out.encode()
}

// resolveForHash adds to a service's override what "up" resolves before it computes the checksum: the variables of
// env_file, and the container behind "network_mode: service:NAME". It also sets the LabelMounts of the existing
// containers.
func (o *Set) resolveForHash(out serviceOverride, h *survey.Facts, s types.ServiceConfig) serviceOverride {
	if len(s.EnvFiles) > 0 {
		out.EnvFile = true // resets the key
		out.Environment = s.Environment
	}

	if owner, shares := strings.CutPrefix(s.NetworkMode, types.ServicePrefix); shares && h.HasContainerOn(o.project, owner) {
		out.NetworkMode = types.ContainerPrefix + h.ContainersOf(o.project, owner)[0].ID
	}

	delete(out.Labels, project.LabelMounts)
	if label := o.hashedMountLabel(h, s.Name); label != "" {
		out.Labels[project.LabelMounts] = label
	}

	return out
}

// hashedMountLabel returns the value of LabelMounts that EncodeForHash uses: that of a container with current mounts, or
// else that of the first container. The service must have a container on the host.
func (o *Set) hashedMountLabel(h *survey.Facts, service string) string {
	containers := h.ContainersAfterCleanUp(o.project, service)
	for _, container := range containers {
		if !o.HasOldMounts(h, service, container) {
			return container.Labels[project.LabelMounts]
		}
	}

	return containers[0].Labels[project.LabelMounts]
}

// HasOldMounts reports whether a container's LabelMounts differs from the value that the plan has chosen for its
// service.
func (o *Set) HasOldMounts(h *survey.Facts, service string, container survey.Container) bool {
	return container.Labels[project.LabelMounts] != o.mountLabels[project.Replica{Host: h.Name, Service: service}]
}

// CompareSettings compares a container's settings with the Compose file, by Compose's own checksum, or else by the record's.
func (o *Set) CompareSettings(h *survey.Facts, service string, container survey.Container) survey.Verdict {
	if container.Labels[project.LabelSourceCheck] != o.sourceChecks[project.Replica{Host: h.Name, Service: service}] {
		return survey.Differs
	}
	if container.Hash() == h.Hashes[service] {
		return survey.Unchanged
	}

	if o.MayHaveOtherHash(h, service, container) && o.hasRecordedSettings(h, service, container) {
		return survey.Unchanged
	}

	// EncodeForHash cannot put a container's ID into these keys, as "up" does.
	s := o.project.Services[service]
	namesContainers := len(s.VolumesFrom) > 0 || strings.Contains(s.Pid+s.Ipc, types.ServicePrefix)
	isHashUnknown := h.Hashes[service] == ""

	if isHashUnknown || namesContainers {
		return survey.Undecided
	}

	// The checksum covers LabelMounts, so another value of that label alone could explain the difference.
	if container.Labels[project.LabelMounts] != o.hashedMountLabel(h, service) {
		return survey.Undecided
	}

	return survey.Differs
}
