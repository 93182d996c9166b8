package survey

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/datamove"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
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

// HasDefinition reports whether a volume's driver, options and labels match the Compose file.
func (v *Volume) HasDefinition(want types.VolumeConfig) bool {
	return v.HasStorage(want) && maps.Equal(lists.WithoutPrefixed("com.docker.compose.", v.Labels), want.Labels)
}

// HasStorage is HasDefinition without the labels.
func (v *Volume) HasStorage(want types.VolumeConfig) bool {
	isSameDriver := strings.TrimSuffix(v.Driver, ":latest") == strings.TrimSuffix(cmp.Or(want.Driver, "local"), ":latest")

	return isSameDriver && maps.Equal(v.Options, want.DriverOpts)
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

// HasData reports whether a volume or path is known to exist on a host.
func (h *Facts) HasData(d project.DataLocation) bool {
	return h.FindVolume(d.Volume) != nil || h.Paths[d.Path] == Directory || h.Paths[d.Path] == File || h.Storage.Places[d.Path].Exists
}

// LacksData reports whether a volume or path is known to be missing on a host.
func (h *Facts) LacksData(location versions.Location) bool {
	if location.Volume != "" {
		return h.FindVolume(location.Volume) == nil
	}

	if kind := h.Paths[location.Path]; kind != "" {
		return kind == Missing
	}

	place, isKnown := h.Storage.Places[location.Path]

	return isKnown && !place.Exists
}

// PathOf returns the path of some data on a host. It returns "" for a volume that is missing, or that is not a plain directory.
func (h *Facts) PathOf(location versions.Location) string {
	if volume := h.FindVolume(location.Volume); volume != nil && volume.Driver == "local" && len(volume.Options) == 0 {
		return volume.Mountpoint
	}

	return location.Path
}

// FindMark returns the mark of a host's superseded copy of some data, or nil.
func (h *Facts) FindMark(location versions.Location) *datamove.Mark {
	return h.Storage.Places[h.PathOf(location)].Mark
}

// ListDataPaths returns the paths on a host where a project's data is, was, or is about to be stored. hasData is false if neither the
// project nor its record names any such data.
func (s Survey) ListDataPaths(p *project.Project, h *Facts) (paths []string, hasData bool) {
	var locations []versions.Location
	for _, service := range p.Services {
		for _, v := range service.Volumes {
			// A task of a second Compose file may read the path to which a service of the first writes.
			v.ReadOnly = v.ReadOnly && v.Type == types.VolumeTypeBind && !p.Partial
			if v.Source != "" && p.HoldsHostLocalData(v) {
				locations = append(locations, p.LocationOf(p.DataLocationOf(v)))
			}
		}
	}

	if s.Record != nil {
		locations = append(locations, lists.Map(s.Record.Data, func(entry versions.Copy) versions.Location { return entry.Location })...)
	}
	paths = lists.Map(locations, h.PathOf)

	for _, c := range h.ContainersOf(p, p.All()...) {
		for _, m := range c.Mounts {
			if m.RW && m.Type == types.VolumeTypeBind {
				paths = append(paths, m.Source)
			}
		}
	}

	return lists.SortUnique(lists.Filter(paths, func(path string) bool { return path != "" })), len(locations) > 0
}

// ListNotices returns the Docker networks that hold a host's notice about a project.
func (h *Facts) ListNotices(projectName string) []Network {
	return lists.Filter(h.Networks, func(n Network) bool { return n.Labels[versions.NoticeLabel] == projectName })
}

// ListDataOf returns the host's paths to which a service's containers can write, except for plain data. It fails if one of these
// volumes is not on the host's disk.
func (h *Facts) ListDataOf(p *project.Project, service string) ([]string, error) {
	return h.listData(p, service, func(Mount) bool { return true })
}

// ListDataSharedWith is ListDataOf for the data that a job mounts too. It leaves out configuration, and the mounts that the job
// declares as plain data.
func (h *Facts) ListDataSharedWith(p *project.Project, service, job string) ([]string, error) {
	sharesAll := slices.Contains(project.SharedServicesOf(p.Services[job]), service) ||
		slices.Contains(project.SharedServicesOf(p.Services[service]), job)

	return h.listData(p, service, func(m Mount) bool {
		isSame := func(v types.ServiceVolumeConfig) bool {
			other := p.LocationOf(p.DataLocationOf(v))
			overlaps := other.Path != "" && project.PathsOverlap(other.Path, h.mountSource(m))

			return (overlaps || (m.Name != "" && m.Name == other.Volume)) && !p.IsPlainData(job, v.Target)
		}

		return !p.IsConfiguration(m.Source) && (sharesAll || slices.ContainsFunc(p.Services[job].Volumes, isSame))
	})
}

func (h *Facts) listData(p *project.Project, service string, selects func(Mount) bool) (paths []string, _ error) {
	for _, m := range lists.FlatMap(h.ContainersOf(p, service), func(c Container) []Mount { return lists.Filter(c.Mounts, selects) }) {
		volume := cmp.Or(h.FindVolume(m.Name), &Volume{Driver: "local"})
		source := h.mountSource(m)

		switch {
		case !m.RW, m.Type == types.VolumeTypeTmpfs, volume.Options["type"] == "tmpfs", p.IsPlainData(service, m.Destination):
		case volume.Driver != "local" || (len(volume.Options) > 0 && project.BindDevice(volume.Options) == ""):
			return nil, fmt.Errorf("volume %s is not on the host's disk", m.Name)
		case source != "" && !project.IsSystemPath(source):
			lists.AddOnce(&paths, source)
		}
	}

	return paths, nil
}

// RunsProject reports whether a project has a container on a surveyed host.
func (s Survey) RunsProject(name string) bool {
	return slices.ContainsFunc(s.Hosts, func(h *Facts) bool { return len(h.Services(name)) > 0 })
}

// TakesOver reports whether a command transfers the data and networks of another project to p. That requires that no container of the
// other project exists. In addition, --take-over must name the other project (named is the flag's value), or p alone must now claim
// its directory.
func (s Survey) TakesOver(p *project.Project, other *versions.Record, named string) bool {
	hasDirectory := slices.ContainsFunc(s.ListedHosts(), func(h *Facts) bool {
		return other.HasUsedHost(h.ID) && slices.ContainsFunc(h.Ownership.Claims, func(claim mounted.Claim) bool {
			return claim.Directory == other.Outline.Directory && slices.Equal(claim.Projects, []string{p.Name})
		})
	})

	return (hasDirectory || named == other.Outline.Project) && !s.RunsProject(other.Outline.Project)
}
