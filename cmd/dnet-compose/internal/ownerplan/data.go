package ownerplan

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// checkData checks the writable mounts of a service on one of its hosts.
func (p *Planner) checkData(h *survey.Facts, service string) {
	paths := p.project.MountedPaths(p.project.Services[service])

	for _, mount := range p.wanted[service].Mounts {
		isData := mount.Volume != "" || (paths[mount.Path].Writable && !h.Storage.Places[mount.Path].IsSpecial)
		if mount.IsShared || !isData {
			continue
		}

		for _, other := range p.listWriters(h, service, mount) {
			switch {
			case !p.hasUsedData(h, mount) || p.isSucceededBy(other):
				p.Refuse("on %s, service %q would write to %s, which service %[2]q of project %[4]s uses\n"+
					"to give this project its own, %s\nto share it, %s\n%s",
					h.Name, service, plan.Merge(lists.Join, describe(mount)), other,
					plan.Merge(joinSteps, adviseOwn(mount)), plan.Merge(joinSteps, p.adviseSharing(service, mount)), p.adviseTakeOver(other))
			case !p.declaresSharing(h, other, service, mount):
				p.Warn("%s: service %q shares %s with project %s; to separate them, choose the project that will start without the data, %s, "+
					"and run its up with --leave-data %[2]s; to keep sharing it, %[6]s",
					h.Name, service, describe(mount), other, adviseOwn(mount), p.adviseSharing(service, mount))
			}
		}
	}
}

func joinSteps(steps []string) string { return strings.Join(steps, "\nand ") }

func describe(mount project.WrittenMount) string {
	if mount.Volume != "" {
		return "volume " + mount.Volume
	}

	return fmt.Sprintf("%q", mount.Path)
}

func adviseOwn(mount project.WrittenMount) string {
	if mount.Volume != "" {
		return fmt.Sprintf("set the name or the device of volume %q from a variable of its env file", mount.Key)
	}

	return "set that path from a variable of its env file, or use a named volume"
}

func (p *Planner) adviseSharing(service string, mount project.WrittenMount) string {
	if mount.Volume != "" && len(p.project.Model.Volumes[mount.Key].DriverOpts) == 0 {
		return fmt.Sprintf("declare volume %q with external: true", mount.Key)
	}

	return fmt.Sprintf("add to %s: service %s: %s=%s", p.project.FileName(), service, project.OptSharedData, mount.Mount)
}

// overlaps reports whether other data on a host is that of a mount, contains it, or is a part of it.
func overlaps(h *survey.Facts, mount project.WrittenMount, other versions.Location) bool {
	if mount.Volume != "" || other.Path == "" {
		return mount.Location == other
	}

	resolved := h.Storage.Places[mount.Path].Resolved

	return project.PathsOverlap(mount.Path, other.Path) || (resolved != "" && project.PathsOverlap(resolved, other.Path))
}

// locate returns the data behind a container's mount, as a record would name it.
func locate(h *survey.Facts, m survey.Mount) versions.Location {
	if m.Name == "" {
		return versions.Location{Path: m.Source}
	}
	if volume := h.FindVolume(m.Name); volume != nil && project.BindDevice(volume.Options) != "" {
		return versions.Location{Path: project.BindDevice(volume.Options)}
	}

	return versions.Location{Volume: m.Name}
}

// listWriters returns the other projects whose service of the same name writes to the source of a mount.
func (p *Planner) listWriters(h *survey.Facts, service string, mount project.WrittenMount) []string {
	var names []string

	for _, there := range p.Hosts {
		writes := func(m survey.Mount) bool {
			location := locate(there, m)
			isHere := there == h && !project.IsHostFacility(location.Path) && overlaps(h, mount, location)
			return m.RW && (isHere || p.isSameShare(mount, there.FindVolume(m.Name)))
		}
		for _, c := range there.Containers {
			if owner := p.findOwner(c, service); owner != "" && slices.ContainsFunc(c.Mounts, writes) {
				names = append(names, owner)
			}
		}
	}

	for name, other := range p.others {
		has := func(entry versions.Copy) bool {
			// The record lists no copies for a task, which uses those of the project's other services.
			isDeclared := slices.ContainsFunc(other.footprint[service].Mounts, func(m project.WrittenMount) bool { return m.Location == entry.Location })
			isWritten := isDeclared || (entry.Service == service && !entry.IsReadOnly && !project.IsHostFacility(entry.Path))
			return isWritten && entry.HostID == h.ID && overlaps(h, mount, entry.Location) && !h.LacksData(entry.Location)
		}
		if slices.ContainsFunc(other.Data, has) {
			names = append(names, name)
		}
	}

	return lists.SortUnique(names)
}

// isSameShare reports whether an existing volume, which may be nil, mounts the same share of a file server as one of the project's.
func (p *Planner) isSameShare(mount project.WrittenMount, existing *survey.Volume) bool {
	options := p.project.Model.Volumes[mount.Key].DriverOpts

	return existing != nil && project.IsRemoteOrTemporary(options) && options["type"] != "tmpfs" && maps.Equal(existing.Options, options)
}

// hasUsedData reports whether the project has used the source of a mount on a host before.
func (p *Planner) hasUsedData(h *survey.Facts, mount project.WrittenMount) bool {
	isRecorded := p.Record != nil && slices.ContainsFunc(p.Record.Data, func(entry versions.Copy) bool {
		return entry.HostID == h.ID && entry.Location == mount.Location && !entry.IsReadOnly
	})
	isMounted := slices.ContainsFunc(h.ContainersOf(p.project, h.Services(p.project.Name)...), func(c survey.Container) bool {
		return slices.ContainsFunc(c.Mounts, func(m survey.Mount) bool { return m.RW && locate(h, m) == mount.Location })
	})

	// The record does not list network shares, but the volume that mounts one carries the project's label.
	volume := h.FindVolume(mount.Volume)
	isOwnShare := p.isSameShare(mount, volume) && volume.Labels[project.LabelProject] == p.project.Name

	return isRecorded || isMounted || isOwnShare
}

// declaresSharing reports whether another project uses this one's data on purpose. If the other project's record is unknown, it
// assumes so for a volume that this project has created.
func (p *Planner) declaresSharing(h *survey.Facts, name, service string, mount project.WrittenMount) bool {
	other, isKnown := p.others[name]
	if volume := h.FindVolume(mount.Volume); !isKnown && volume != nil {
		return volume.Labels[project.LabelProject] == p.project.Name
	}

	return slices.ContainsFunc(other.footprint[service].Mounts, func(m project.WrittenMount) bool {
		return m.IsShared && (overlaps(h, mount, m.Location) || m.Mount == mount.Mount)
	})
}

// FindVolumeUser returns another project whose record lists a volume on a host, or "".
func (p *Planner) FindVolumeUser(h *survey.Facts, volume string) string {
	for _, name := range lists.SortedKeys(p.others) {
		if slices.ContainsFunc(p.others[name].Data, func(entry versions.Copy) bool { return entry.HostID == h.ID && entry.Volume == volume }) {
			return name
		}
	}

	return ""
}
