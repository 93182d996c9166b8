package project

import (
	"maps"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
)

// Configuration names the writable mounts that hold nothing but dnet's unchanged copies of tracked files. Many projects mount
// their configuration without ":ro". Such a mount is copied and rolled back like a read-only one, until a container writes there.
type Configuration struct {
	// Paths are the sources of these mounts. Untracked has the paths inside them that are not copied.
	Paths, Untracked []string
}

// WithConfiguration returns the project with the writable mounts that a survey has found to be configuration.
func (p Project) WithConfiguration(c Configuration) *Project {
	p.Configuration = c

	return &p
}

// IsConfiguration reports whether the source of a writable mount is among p.Configuration.
func (p *Project) IsConfiguration(path string) bool {
	return slices.Contains(p.Configuration.Paths, path)
}

// WithReadOnly returns the project as if its services, and their containers, mounted some paths with ":ro".
func (p Project) WithReadOnly(paths []string) *Project {
	p.readOnly = paths
	p.Services = maps.Clone(p.Services)

	for name, s := range p.Services {
		s.Volumes = lists.Map(s.Volumes, func(v types.ServiceVolumeConfig) types.ServiceVolumeConfig {
			v.ReadOnly = v.ReadOnly || slices.Contains(paths, p.SourcePath(v))
			return v
		})
		p.Services[name] = s
	}

	return &p
}

// CountsAsReadOnly reports whether a path was given to WithReadOnly.
func (p *Project) CountsAsReadOnly(path string) bool { return slices.Contains(p.readOnly, path) }

// HoldsDataNow is HoldsData for the mounts that are not configuration.
func (p *Project) HoldsDataNow(v types.ServiceVolumeConfig) bool {
	return HoldsData(v) && !p.IsConfiguration(p.SourcePath(v))
}
