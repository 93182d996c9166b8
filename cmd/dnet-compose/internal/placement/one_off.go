package placement

import (
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
)

// OneOffOf returns the service for which "docker compose run" has created the container in a project, or "".
func (c Container) OneOffOf(project string) string {
	isCreatedByCompose := c.Labels[LabelProject] == project && c.Hash() != ""
	isRegular := c.Service(project) != ""
	if !isCreatedByCompose || isRegular {
		return ""
	}

	return c.Labels[labelComposeService]
}

// AddRunMounts adds to a service those bind mounts of "run --volume" that can be copied, so that the survey and the
// plan treat them like the mounts in the file.
func (p *Placement) AddRunMounts(service string, mounts []types.ServiceVolumeConfig) {
	s := p.services[service]
	for _, mount := range mounts {
		if mount.ReadOnly && mounted.Below(mount.Source, p.project.WorkingDir) {
			s.Volumes = append(slices.Clip(s.Volumes), mount)
		}
	}

	p.services[service] = s
}

// checkRunMounts refuses the mounts of "run --volume" through which a container would see other files than the user.
func (p *filePlanner) checkRunMounts(h *Facts, service string) Plan {
	if h.IsLocal {
		return Plan{}
	}

	for _, mount := range p.runMounts {
		path := mount.Source
		describesHost := mount.ReadOnly && isHostSpecificPath(path) && !mounted.Below(path, p.project.WorkingDir)

		var problem string
		switch {
		case describesHost || isDockerSocket(mount):
			p.warn("service %q runs on %s, so --volume mounts %q of that host", service, h.Name, path)
		case !mount.ReadOnly:
			problem = "is not copied there or back, because the mount is writable"
		case !p.copiesPath(h, path):
			problem = "is not copied there, as only the project's own read-only files are"
		case !p.willEqual(h, path):
			problem = "may have other contents there"
		}

		if problem != "" {
			p.refuse("service %q runs on %s, and %q of --volume %s; "+
				"use a pipe or cp, or add %s to mount that host's path",
				service, h.Name, path, problem, commandLine("--on", h.Name))
		}
	}

	return p.take()
}

// willEqual reports whether a host will have the same files below a path as the project, after the plan's copies.
func (p *filePlanner) willEqual(h *Facts, path string) bool {
	if p.originals.Trees[path].TooLarge || h.Files.Trees[path].TooLarge { // such a tree is not compared
		return false
	}

	// The copy leaves out writable mounts below the path, and the host's own or edited files (Kept).
	containsWritablePath := slices.ContainsFunc(p.writablePaths(), func(data string) bool {
		return mounted.Below(data, path)
	})

	return !containsWritablePath && len(mounted.Compare(p.originals, h.Files, path).Kept) == 0
}
