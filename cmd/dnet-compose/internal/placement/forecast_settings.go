package placement

import (
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
)

// verdict says whether a part of a container is as the command wants it.
type verdict int

const (
	unchanged verdict = iota
	differs
	// undecided means that the plan cannot know yet, as before a build or a pull.
	undecided
)

// HashOverride returns an override under which "docker compose config --hash" prints the checksums that a host's
// containers have if their settings are up to date. It may hold secrets.
//
// That command differs from "up" in what it resolves before hashing, so this override supplies the variables of
// env_file and the container that network_mode names. It also keeps the containers' present LabelMounts, to tell
// changed settings from changed files.
func (p *Placement) HashOverride(h *Facts, services []string) ([]byte, error) {
	selected := types.Project{Services: types.Services{}, Environment: p.project.Environment}
	for _, name := range p.ServicesWithContainers(h, p.ServicesOn(h.Name, services)) {
		selected.Services[name] = p.services[name]
	}

	resolved, err := selected.WithServicesEnvironmentResolved(false)
	if err != nil {
		return nil, err
	}

	out := p.buildOverride(p.project.Name, h.Name)
	for _, name := range services {
		enabled := out.Services[name]
		enabled.Profiles = len(p.services[name].Profiles) > 0 // resetting its profiles enables the service
		out.Services[name] = enabled
	}
	for name, s := range resolved.Services {
		out.Services[name] = p.resolveForHash(out.Services[name], h, s)
	}

	return out.encode()
}

// resolveForHash adds to a service's override what "up" resolves before it computes the checksum: the variables of
// env_file, and the container behind "network_mode: service:NAME". It also sets the LabelMounts of the existing
// containers.
func (p *Placement) resolveForHash(out serviceOverride, h *Facts, s types.ServiceConfig) serviceOverride {
	if len(s.EnvFiles) > 0 {
		out.EnvFile = true // resets the key
		out.Environment = s.Environment
	}

	if owner, shares := strings.CutPrefix(s.NetworkMode, types.ServicePrefix); shares && p.hasContainerOn(h, owner) {
		out.NetworkMode = types.ContainerPrefix + p.containersOf(h, owner)[0].ID
	}

	delete(out.Labels, LabelMounts)
	if label := p.hashedMountLabel(h, s.Name); label != "" {
		out.Labels[LabelMounts] = label
	}

	return out
}

// hashedMountLabel returns the value of LabelMounts that HashOverride uses: that of a container with current mounts, or
// else that of the first container. The service must have a container on the host.
func (p *Placement) hashedMountLabel(h *Facts, service string) string {
	containers := p.containersAfterCleanUp(h, service)
	for _, container := range containers {
		if !p.hasOldMounts(h, service, container) {
			return container.Labels[LabelMounts]
		}
	}

	return containers[0].Labels[LabelMounts]
}

// hasOldMounts reports whether a container's LabelMounts differs from the value that LearnMounts has chosen for its
// service.
func (p *Placement) hasOldMounts(h *Facts, service string, container Container) bool {
	return container.Labels[LabelMounts] != p.mountLabels[Replica{Host: h.Name, Service: service}]
}

// forecastSettings compares a container's settings with the Compose file, by Compose's own checksum.
func (p *Placement) forecastSettings(h *Facts, service string, container Container) verdict {
	if container.Hash() == h.Hashes[service] {
		return unchanged
	}

	// HashOverride cannot put a container's ID into these keys, as "up" does.
	s := p.services[service]
	namesContainers := len(s.VolumesFrom) > 0 || strings.Contains(s.Pid+s.Ipc, types.ServicePrefix)
	isHashUnknown := h.Hashes[service] == ""

	if isHashUnknown || namesContainers {
		return undecided
	}

	// The checksum covers LabelMounts, so another value of that label alone could explain the difference.
	if container.Labels[LabelMounts] != p.hashedMountLabel(h, service) {
		return undecided
	}

	return differs
}
