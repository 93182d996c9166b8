package survey

import (
	"cmp"
	"maps"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// UsesData reports whether one of the project's containers on a host mounts a volume or path.
func (h *Facts) UsesData(p *project.Project, d project.DataLocation) bool {
	matches := func(m Mount) bool {
		return (d.Volume != "" && m.Name == d.Volume) || (d.Path != "" && m.Source == d.Path)
	}
	return slices.ContainsFunc(h.Containers, func(container Container) bool {
		return container.Service(p.Name) != "" && slices.ContainsFunc(container.Mounts, matches)
	})
}

// HasVolume reports whether the host has the named volume of a mount.
func (h *Facts) HasVolume(p *project.Project, v types.ServiceVolumeConfig) bool {
	return v.Type == types.VolumeTypeVolume && v.Source != "" && h.FindVolume(p.Model.Volumes[v.Source].Name) != nil
}

// HasDefinition reports whether a volume has the driver, options and labels that the Compose file gives it.
func (v *Volume) HasDefinition(want types.VolumeConfig) bool {
	return v.Driver == cmp.Or(want.Driver, "local") &&
		maps.Equal(v.Options, want.DriverOpts) &&
		maps.Equal(lists.WithoutPrefixed("com.docker.compose.", v.Labels), want.Labels)
}

// Volume is an entry of Docker's list of volumes.
type Volume struct {
	Name, Driver, Mountpoint string
	Options, Labels          map[string]string
}

// FindVolume returns the volume with a name, or nil.
func (h *Facts) FindVolume(name string) *Volume {
	if i := slices.IndexFunc(h.Volumes, func(v Volume) bool { return v.Name == name }); i >= 0 {
		return &h.Volumes[i]
	}
	return nil
}

// HasData reports whether a host is known to have a volume or path.
func (h *Facts) HasData(d project.DataLocation) bool {
	return h.FindVolume(d.Volume) != nil || h.Paths[d.Path] == Directory || h.Paths[d.Path] == File
}

// LacksData reports whether a host is known not to have some data.
func (h *Facts) LacksData(location versions.Location) bool {
	if location.Volume != "" {
		return h.FindVolume(location.Volume) == nil
	}

	return h.Paths[location.Path] == Missing
}
