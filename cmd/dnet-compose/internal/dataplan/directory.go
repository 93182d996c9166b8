package dataplan

import (
	"path/filepath"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// CheckDataStays refuses to give a container another directory for its data than it has now. That would happen after a
// mistake in the line "project: directory", or with a path such as ~/data or ../data, which differs between checkouts.
func (p *Planner) CheckDataStays(h *survey.Facts, services []string) plan.Plan {
	if p.project.HostDirectory == "" || !p.project.HasFiles() {
		return plan.Plan{}
	}

	for _, name := range services {
		if slices.Contains(p.LeaveData, name) {
			continue
		}

		if !p.HasContainerAnywhere(p.project, name) { // as after down
			p.checkRecordedDataStays(p.project.Services[name])
		}
		for _, container := range h.ContainersOf(p.project, name) {
			for _, m := range container.Mounts {
				if next := findNewSource(p.project.Services[name], m); next != "" {
					p.refuseOtherDirectory(name, h.Name, filepath.Clean(m.Source), next)
				}
			}
		}
	}

	return p.Take()
}

// checkRecordedDataStays refuses a service that no longer mounts a path with its recorded data, and instead mounts a
// path in which it has never had any.
func (p *Planner) checkRecordedDataStays(s types.ServiceConfig) {
	recorded := lists.Filter(p.copies, func(entry versions.Copy) bool {
		return entry.Service == s.Name && entry.Path != "" && entry.State == versions.Live
	})
	fresh := lists.Filter(s.Volumes, func(v types.ServiceVolumeConfig) bool {
		isRecorded := slices.ContainsFunc(recorded, func(entry versions.Copy) bool { return entry.Path == p.project.SourcePath(v) })
		return v.Type == types.VolumeTypeBind && project.HoldsData(v) && !isRecorded
	})

	for _, entry := range recorded {
		if _, isMounted := p.project.MountedPaths(s)[entry.Path]; !isMounted && len(fresh) > 0 {
			p.refuseOtherDirectory(s.Name, entry.Host, entry.Path, p.project.SourcePath(fresh[0]))
			return
		}
	}
}

func (p *Planner) refuseOtherDirectory(service, host, current, next string) {
	p.Refuse("service %q has its data in %q on %s, and would get %q instead; "+
		"check its volumes and the line \"project: directory\" in %s, or to start without that data, run: %s",
		service, current, host, next, p.project.FileName(), p.UpCommand("--leave-data", service))
}

// findNewSource returns the path that a service is to mount in the place of a container's writable bind mount. It
// returns "" if the path stays, or if the mount holds no data.
func findNewSource(s types.ServiceConfig, m survey.Mount) string {
	current := types.ServiceVolumeConfig{Type: m.Type, Source: filepath.Clean(m.Source), ReadOnly: !m.RW}
	if m.Type != types.VolumeTypeBind || !project.HoldsData(current) {
		return ""
	}

	for _, v := range s.Volumes {
		hasSameTarget := v.Type == types.VolumeTypeBind && filepath.Clean(v.Target) == m.Destination
		if hasSameTarget && filepath.Clean(v.Source) != current.Source {
			return filepath.Clean(v.Source)
		}
	}

	return ""
}

// HasDataOf reports whether a host has data that one of some services mounts: a volume, or a writable path that one of
// the project's containers there mounts too.
func HasDataOf(p *project.Project, h *survey.Facts, services []string) bool {
	isMountedThere := func(path string) bool {
		return slices.ContainsFunc(h.Containers, func(c survey.Container) bool {
			mountsPath := slices.ContainsFunc(c.Mounts, func(m survey.Mount) bool { return m.RW && m.Source == path })
			return mountsPath && c.Service(p.Name) != ""
		})
	}

	return slices.ContainsFunc(services, func(name string) bool {
		return slices.ContainsFunc(p.Services[name].Volumes, func(v types.ServiceVolumeConfig) bool {
			v.ReadOnly = false // a backup only reads the data
			return p.HoldsHostLocalData(v) && (h.HasVolume(p, v) || isMountedThere(p.SourcePath(v)))
		})
	})
}
