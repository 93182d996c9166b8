package placement

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
)

// holdsData reports whether a container can leave data in a mount.
func holdsData(v types.ServiceVolumeConfig) bool {
	isDataPath := v.Type == types.VolumeTypeBind && !isSystemPath(v.Source) && !isDockerSocket(v)
	return !v.ReadOnly && (v.Type == types.VolumeTypeVolume || isDataPath)
}

// holdsHostLocalData reports whether a mount holds data that stays on one host, unlike that of NFS or tmpfs.
func (p *Placement) holdsHostLocalData(v types.ServiceVolumeConfig) bool {
	volume := p.project.Volumes[v.Source] // the zero value, unless v is a named volume
	remoteOrTemporary := []string{"nfs", "nfs4", "cifs", "smb3", "ceph", "glusterfs", "tmpfs"}

	return holdsData(v) && !isHostSetting(v.Source) && !slices.Contains(remoteOrTemporary, volume.DriverOpts["type"])
}

// isHostSetting reports whether a path is a file such as /etc/localtime. Containers only read it, even without ":ro".
func isHostSetting(path string) bool { return filepath.Dir(path) == "/etc" && isHostSpecificPath(path) }

// isReadOnlyVolume reports whether a mount is a named volume on the host's own disk that the service only reads.
func (p *Placement) isReadOnlyVolume(v types.ServiceVolumeConfig) bool {
	volume := p.project.Volumes[v.Source]
	isPlain := cmp.Or(volume.Driver, "local") == "local" && len(volume.DriverOpts) == 0

	return v.ReadOnly && v.Type == types.VolumeTypeVolume && v.Source != "" && isPlain
}

// hasWriter reports whether one of the project's services can write to the source of a mount.
func (p *Placement) hasWriter(v types.ServiceVolumeConfig) bool {
	for _, s := range p.services {
		if slices.ContainsFunc(s.Volumes, func(other types.ServiceVolumeConfig) bool {
			return !other.ReadOnly && p.dataLocationOf(other) == p.dataLocationOf(v)
		}) {
			return true
		}
	}

	return false
}

// listDataMounts returns the volumes and paths that the Compose file names as a service's data on its host.
func (p *Placement) listDataMounts(s types.ServiceConfig) []types.ServiceVolumeConfig {
	return filter(s.Volumes, func(v types.ServiceVolumeConfig) bool {
		return (v.Source != "" && p.holdsHostLocalData(v)) || p.isReadOnlyVolume(v)
	})
}

// sharesSource returns a function that reports whether a service mounts the same data.
func (p *Placement) sharesSource(v types.ServiceVolumeConfig) func(types.ServiceConfig) bool {
	return func(s types.ServiceConfig) bool {
		return slices.ContainsFunc(s.Volumes, func(other types.ServiceVolumeConfig) bool {
			return p.dataLocationOf(other) == p.dataLocationOf(v)
		})
	}
}

func (p *Placement) hasContainerOn(h *Facts, service string) bool {
	return slices.ContainsFunc(h.Containers, func(c Container) bool { return c.Service(p.project.Name) == service })
}

func (p *Placement) hasVolume(h *Facts, v types.ServiceVolumeConfig) bool {
	return v.Type == types.VolumeTypeVolume && v.Source != "" && h.findVolume(p.project.Volumes[v.Source].Name) != nil
}

// dataLocation is a place where a service has data on a host. It has either a path or a volume.
type dataLocation struct {
	// path is the source of a bind mount, volume the name of a volume, and target the mount point of an anonymous one.
	path, volume, target string
}

func (p *Placement) dataLocationOf(v types.ServiceVolumeConfig) dataLocation {
	if v.Type == types.VolumeTypeBind {
		return dataLocation{path: filepath.Clean(v.Source)}
	}
	return dataLocation{volume: p.project.Volumes[v.Source].Name}
}

func (d dataLocation) isAnonymousVolume() bool { return d.target != "" }

// describe names the location for a message. kinds tells files from directories.
func (d dataLocation) describe(kinds map[string]PathKind) string {
	switch {
	case d.isAnonymousVolume():
		return fmt.Sprintf("the volume at %q", d.target)
	case d.volume != "":
		return "volume " + d.volume
	case kinds[d.path] == File:
		return fmt.Sprintf("file %q", d.path)
	}
	return fmt.Sprintf("directory %q", d.path)
}

// checkVolumes warns of volumes and directories that each host has separately, and of volumes whose definition has
// changed.
func (p *dataPlanner) checkVolumes() Plan {
	for _, name := range p.Services {
		for _, v := range p.services[name].Volumes {
			if v.Source != "" { // an anonymous volume or a tmpfs is neither shared nor defined in the file
				p.checkPerHostCopies(name, v)
				p.warnOfChangedVolume(name, v)
			}
		}
	}

	return p.take()
}

// warnOfChangedVolume warns if an existing volume differs from its definition. Compose could apply that only by
// deleting the data.
func (p *dataPlanner) warnOfChangedVolume(service string, v types.ServiceVolumeConfig) {
	declared := p.project.Volumes[v.Source]
	if v.Type != types.VolumeTypeVolume || bool(declared.External) {
		return
	}

	for _, h := range p.reachableHostsOf(service) {
		if existing := h.findVolume(declared.Name); existing != nil && !existing.hasDefinition(declared) {
			p.warn("%s: volume %s keeps its data, so its new definition is not applied; "+
				"to apply it, give the volume another name, and copy the data", h.Name, declared.Name)
		}
	}
}

func (v *Volume) hasDefinition(want types.VolumeConfig) bool {
	return v.Driver == cmp.Or(want.Driver, "local") &&
		maps.Equal(v.Options, want.DriverOpts) &&
		maps.Equal(withoutPrefixed("com.docker.compose.", v.Labels), want.Labels)
}
