package project

import (
	"cmp"
	"path/filepath"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// HoldsData reports whether a container can leave data in a mount.
func HoldsData(v types.ServiceVolumeConfig) bool {
	isDataPath := v.Type == types.VolumeTypeBind && !IsSystemPath(v.Source) && !IsDockerSocket(v)
	return !v.ReadOnly && (v.Type == types.VolumeTypeVolume || isDataPath)
}

// HoldsHostLocalData reports whether a mount holds data that stays on one host, unlike that of NFS or tmpfs.
func (p *Project) HoldsHostLocalData(v types.ServiceVolumeConfig) bool {
	volume := p.Model.Volumes[v.Source] // the zero value, unless v is a named volume

	return HoldsData(v) && !IsHostSetting(v.Source) && !IsRemoteOrTemporary(volume.DriverOpts)
}

// IsRemoteOrTemporary reports whether the options of a volume keep its data off the host's own disk.
func IsRemoteOrTemporary(options map[string]string) bool {
	return slices.Contains([]string{"nfs", "nfs4", "cifs", "smb3", "ceph", "glusterfs", "tmpfs"}, options["type"])
}

// IsHostSetting reports whether a path is a file such as /etc/localtime. Containers only read it, even without ":ro".
func IsHostSetting(path string) bool { return filepath.Dir(path) == "/etc" && IsHostSpecificPath(path) }

// IsReadOnlyVolume reports whether a mount is a named volume on the host's own disk that the service only reads.
func (p *Project) IsReadOnlyVolume(v types.ServiceVolumeConfig) bool {
	volume := p.Model.Volumes[v.Source]
	isPlain := cmp.Or(volume.Driver, "local") == "local" && len(volume.DriverOpts) == 0

	return v.ReadOnly && v.Type == types.VolumeTypeVolume && v.Source != "" && isPlain
}

// HasWriter reports whether one of the project's services can write to the source of a mount.
func (p *Project) HasWriter(v types.ServiceVolumeConfig) bool {
	for _, s := range p.Services {
		if slices.ContainsFunc(s.Volumes, func(other types.ServiceVolumeConfig) bool {
			return !other.ReadOnly && p.DataLocationOf(other) == p.DataLocationOf(v)
		}) {
			return true
		}
	}

	return false
}

// ListDataMounts returns the volumes and paths that the Compose file names as a service's data on its host.
func (p *Project) ListDataMounts(s types.ServiceConfig) []types.ServiceVolumeConfig {
	return lists.Filter(s.Volumes, func(v types.ServiceVolumeConfig) bool {
		return (v.Source != "" && p.HoldsHostLocalData(v)) || p.IsReadOnlyVolume(v)
	})
}

// SharesSource returns a function that reports whether a service mounts the same data.
func (p *Project) SharesSource(v types.ServiceVolumeConfig) func(types.ServiceConfig) bool {
	return func(s types.ServiceConfig) bool {
		return slices.ContainsFunc(s.Volumes, func(other types.ServiceVolumeConfig) bool {
			return p.DataLocationOf(other) == p.DataLocationOf(v)
		})
	}
}

// DataLocation is a place where a service stores data on a host. Either Path or Volume is set.
type DataLocation struct {
	// Path is the source of a bind mount, Volume the name of a volume, and Target the mount point of an anonymous one.
	Path, Volume, Target string
}

// DataLocationOf returns the path or the named volume behind a mount.
func (p *Project) DataLocationOf(v types.ServiceVolumeConfig) DataLocation {
	if v.Type == types.VolumeTypeBind {
		return DataLocation{Path: filepath.Clean(v.Source)}
	}
	return DataLocation{Volume: p.Model.Volumes[v.Source].Name}
}

// IsAnonymousVolume reports whether the Compose file gives the volume no name.
func (d DataLocation) IsAnonymousVolume() bool { return d.Target != "" }

// LocationOf returns the record's name for some data. A volume that only binds a directory counts as that path, which
// outlasts the volume.
func (p *Project) LocationOf(d DataLocation) versions.Location {
	for _, volume := range p.Model.Volumes {
		if device := BindDevice(volume.DriverOpts); volume.Name == d.Volume && device != "" {
			return versions.Location{Path: device}
		}
	}

	return versions.Location{Path: d.Path, Volume: d.Volume, Target: d.Target}
}

// FindDataMount returns the mount by which the Compose file gives a service some data.
func (p *Project) FindDataMount(s types.ServiceConfig, location versions.Location) (types.ServiceVolumeConfig, bool) {
	for _, v := range p.ListDataMounts(s) {
		if p.LocationOf(p.DataLocationOf(v)) == location {
			return v, true
		}
	}

	return types.ServiceVolumeConfig{}, false
}

// OnlyReads reports whether the Compose file lets a service read some data, but not write to it.
func (p *Project) OnlyReads(s types.ServiceConfig, d DataLocation) bool {
	mounts := lists.Filter(s.Volumes, func(v types.ServiceVolumeConfig) bool { return p.DataLocationOf(v) == d })

	return len(mounts) > 0 && !slices.ContainsFunc(mounts, HoldsData)
}
