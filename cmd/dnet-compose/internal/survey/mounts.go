package survey

import (
	"path/filepath"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// comparedMounts returns the mount sources on a host that are compared with the project's files, but not copied. A
// replica's mount is compared to warn of replicas with different files. The writable mount of a service that has no
// container, and is placed elsewhere, is compared to find data that the service has left on this host.
func (s Survey) comparedMounts(p *project.Project, h *Facts, services []string) (out []string) {
	copied := p.CopiedMounts(services)
	for _, name := range services {
		hasContainer := slices.ContainsFunc(s.Hosts, func(other *Facts) bool { return other.HasContainerOn(p, name) })
		for path, use := range p.MountedPaths(p.Services[name]) {
			mayDiffer := p.Replicated(name) || len(s.TrackedFiles[path]) > 0
			isUncopiedOnReplica := mayDiffer && p.IsPlacedOn(h.Name, name) && !slices.Contains(copied, path)
			mayHoldDataLeftBehind := use.Writable && !hasContainer && !p.IsPlacedOn(h.Name, name)
			isComparable := mounted.Below(path, p.Directory()) || !project.IsHostSpecificPath(path)

			if isComparable && (isUncopiedOnReplica || mayHoldDataLeftBehind) {
				out = append(out, path)
			}
		}
	}
	return lists.SortUnique(out)
}

// FileQuery returns what a plan for some services needs to know about another host's files.
func (s Survey) FileQuery(p *project.Project, h *Facts, services []string) mounted.Query {
	q := p.LocalFileQuery(p.ServicesOn(h.Name, services))
	q.Compared = s.comparedMounts(p, h, services)

	// A path that any container can write to, even one of another project, may hold data and must not be overwritten.
	for _, c := range h.Containers {
		sources := h.writableSources(c)
		if c.Labels[project.LabelProject] == p.Name {
			sources = slices.DeleteFunc(sources, p.IsConfiguration)
		}
		lists.AddOnce(&q.Writable, sources...)
	}
	return q
}

// mountSource returns the host's path behind a container's mount, or "".
func (h *Facts) mountSource(m Mount) string {
	source := m.Source

	// For a volume that binds a directory, m.Source is Docker's mount point rather than that directory.
	for _, v := range h.Volumes {
		if v.Name == m.Name && project.BindDevice(v.Options) != "" {
			source = project.BindDevice(v.Options)
		}
	}

	if !filepath.IsAbs(source) { // as for a tmpfs
		return ""
	}
	return filepath.Clean(source)
}

// MountSources returns the paths that any container of a host mounts, whether it runs or not.
func (h *Facts) MountSources() (out []string) {
	for _, c := range h.Containers {
		for _, m := range c.Mounts {
			if source := h.mountSource(m); source != "" {
				out = append(out, source)
			}
		}
	}
	return out
}

func (h *Facts) writableSources(c Container) (out []string) {
	for _, m := range c.Mounts {
		if source := h.mountSource(m); m.RW && source != "" {
			out = append(out, source)
		}
	}
	return out
}

// FindWriter returns the name of a container that may write to one of some paths, or "".
func (h *Facts) FindWriter(paths ...string) string {
	for _, c := range h.Containers {
		if slices.ContainsFunc(paths, func(path string) bool { return project.BelowAny(path, h.writableSources(c)) }) {
			return c.Name()
		}
	}
	return ""
}

// ListSureConfiguration returns the configuration of which no host can have a changed copy: each host with a recorded copy, or
// with a container that mounts it, is listed and has answered.
func (s Survey) ListSureConfiguration(p *project.Project) []string {
	var recorded versions.Copies
	if s.Record != nil {
		recorded = s.Record.Data
	}

	return lists.Filter(p.Configuration.Paths, func(path string) bool {
		isOnAbsentHost := slices.ContainsFunc(recorded, func(entry versions.Copy) bool {
			h := s.FindByID(entry.HostID)
			return entry.Path == path && entry.State == versions.Live && (h == nil || h.Unlisted)
		})
		isOnUnlistedHost := slices.ContainsFunc(s.Hosts, func(h *Facts) bool { return h.Unlisted && h.UsesData(p, project.DataLocation{Path: path}) })

		return !isOnAbsentHost && !isOnUnlistedHost
	})
}
