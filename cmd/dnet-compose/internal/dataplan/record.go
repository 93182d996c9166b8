package dataplan

import (
	"path/filepath"
	"slices"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/httpapi"
)

// This file keeps the part of the project's record that says where the data is.

func isMember(members []httpapi.Host, id string) bool {
	return slices.ContainsFunc(members, func(member httpapi.Host) bool { return member.ID == id })
}

// readCopies returns the entries of a record, which may be nil. The data of a service that the project no longer has
// passes to the services that mount it and have no entry for it, as after a renaming.
func readCopies(p *project.Project, record *versions.Record) versions.Copies {
	if record == nil {
		return nil
	}

	var copies versions.Copies
	for _, entry := range record.Data {
		heirs := findHeirs(p, record.Data, entry)
		if len(heirs) == 0 {
			copies.AddIfNewer(entry)
		}

		for _, heir := range heirs {
			entry.Service = heir
			copies.AddIfNewer(entry)
		}
	}

	return copies
}

func findHeirs(p *project.Project, copies versions.Copies, entry versions.Copy) []string {
	if _, isInFile := p.Services[entry.Service]; isInFile {
		return nil
	}

	return lists.Filter(p.All(), func(name string) bool {
		v, mounts := p.FindDataMount(p.Services[name], entry.Location)
		hasOwnEntry := slices.ContainsFunc(copies, func(other versions.Copy) bool {
			return other.Service == name && other.Location == entry.Location
		})
		inherits := mounts && (!v.ReadOnly || !p.HasWriter(v))
		isNew := !slices.ContainsFunc(copies, func(other versions.Copy) bool { return other.Service == name })
		return (inherits && !hasOwnEntry) || (isNew && mountsAlike(p, p.Services[name], entry))
	})
}

// mountsAlike reports whether a service mounts a path with the same last element at the same target as a copy, as after the
// renaming of both the service and the project's directory.
func mountsAlike(p *project.Project, s types.ServiceConfig, entry versions.Copy) bool {
	return entry.Path != "" && slices.ContainsFunc(s.Volumes, func(v types.ServiceVolumeConfig) bool {
		hasSameName := filepath.Base(p.SourcePath(v)) == filepath.Base(entry.Path)
		return project.HoldsData(v) && hasSameName && filepath.Clean(v.Target) == entry.Mount
	})
}

// Observe returns the record's entries, brought up to date with a survey that has read the cluster. It changes the
// state of no copy.
func Observe(p *project.Project, s survey.Survey) versions.Copies {
	// A volume that is created later under the same name has nothing to do with a stale copy that has been deleted.
	copies := slices.DeleteFunc(readCopies(p, s.Record), func(entry versions.Copy) bool {
		h := s.FindByID(entry.HostID)
		return h != nil && entry.State != versions.Live && h.LacksData(entry.Location)
	})

	return addMountedCopies(p, s, copies)
}

// addMountedCopies adds the data that the project's containers mount. It drops the anonymous volumes that have lost
// their container, because no later container gets them.
func addMountedCopies(p *project.Project, s survey.Survey, copies versions.Copies) versions.Copies {
	for _, name := range p.All() {
		for _, h := range findCurrentHosts(p, s, name) {
			for _, entry := range listMountedCopies(p, h, name) {
				known := copies.Find(name, entry.Location, h.ID)
				if known == nil && !replacesLostCopy(s, copies, entry) && h.FindMark(entry.Location) == nil {
					copies.MakeLive(entry)
				} else if known != nil && known.State == versions.Live {
					known.Host = h.Name
					known.Mount = entry.Mount
					known.IsReadOnly = entry.IsReadOnly
					known.Seen = time.Now()
				}
			}
		}
	}

	return slices.DeleteFunc(copies, func(entry versions.Copy) bool {
		h := s.FindByID(entry.HostID)
		isAnonymous := entry.Target != "" && entry.State == versions.Live
		return h != nil && isAnonymous && !h.UsesData(p, project.DataLocation{Volume: entry.Volume})
	})
}

// replacesLostCopy reports whether the live copy of the same data is on a host that is gone. Only an approved plan may then
// make another copy live.
func replacesLostCopy(s survey.Survey, copies versions.Copies, entry versions.Copy) bool {
	return slices.ContainsFunc(copies, func(other versions.Copy) bool {
		isSameData := other.Service == entry.Service && other.Location == entry.Location
		return isSameData && other.State == versions.Live && !isMember(s.Cluster.Hosts, other.HostID)
	})
}

// findCurrentHosts returns the hosts whose containers show where a service's data is: those on which it is placed, or
// if it has no container there yet, the others.
func findCurrentHosts(p *project.Project, s survey.Survey, service string) []*survey.Facts {
	hosts := lists.Filter(s.ListedHosts(), func(h *survey.Facts) bool { return h.ID != "" && h.HasRealContainerOn(p, service) })
	if placed := lists.Filter(hosts, func(h *survey.Facts) bool { return p.IsPlacedOn(h.Name, service) }); len(placed) > 0 {
		return placed
	}

	return hosts
}

// listMountedCopies returns entries, without a state, for the data that a service's containers on a host mount.
func listMountedCopies(p *project.Project, h *survey.Facts, service string) []versions.Copy {
	s := p.Services[service]

	// A replica can lose its anonymous volumes without harm.
	mounts := lists.Filter(findMountedData(p, h, s), func(d project.DataLocation) bool { return !d.IsAnonymousVolume() || !p.Replicated(service) })
	own := &survey.Facts{Containers: h.ContainersOf(p, service)}
	for _, v := range lists.Filter(s.Volumes, p.IsReadOnlyVolume) {
		if d := p.DataLocationOf(v); own.UsesData(p, d) {
			lists.AddOnce(&mounts, d)
		}
	}

	all := lists.FlatMap(own.Containers, func(c survey.Container) []survey.Mount { return c.Mounts })

	return lists.Map(mounts, func(d project.DataLocation) versions.Copy {
		uses := lists.Filter(all, func(m survey.Mount) bool { return m.Name == d.Volume && (d.Volume != "" || m.Source == d.Path) })
		writable := lists.Find(uses, func(m survey.Mount) bool { return m.RW })

		return versions.Copy{
			Service:    service,
			Location:   p.LocationOf(d),
			Mount:      writable.Destination,
			IsReadOnly: !writable.RW,
			HostID:     h.ID,
			Host:       h.Name,
		}
	})
}

// Settle returns the record's entries after the approved plan of a request has run, in full or in part. The survey
// must have the hosts' present containers. A service that now has a container where it is placed goes on with the
// copies that it mounts there, and has left the others behind.
func Settle(p *project.Project, s survey.Survey, r plan.Request) versions.Copies {
	copies := addMountedCopies(p, s, readCopies(p, s.Record))

	for _, name := range r.Services {
		hosts := findCurrentHosts(p, s, name)
		isInPlace := len(hosts) > 0 && p.IsPlacedOn(hosts[0].Name, name)
		isUnchecked := name == r.OneOff.Service                             // the plan has checked the one-off container, and no other
		if !isInPlace || slices.Contains(r.MoveData, name) || isUnchecked { // a move records its own result
			continue
		}

		for _, h := range hosts {
			copies = adoptMountedCopies(copies, name, h.ID, listMountedCopies(p, h, name))
		}
		for _, entry := range slices.Clone(copies) {
			if entry.Service == name && entry.State == versions.Live && hasLeft(p, s, r, entry) {
				copies.Supersede(entry, hosts[0].Name)
			}
		}
	}

	// Unchanged configuration that a service has left is no stale data.
	configuration := s.ListSureConfiguration(p)

	return slices.DeleteFunc(copies, func(entry versions.Copy) bool {
		return entry.State == versions.Superseded && slices.Contains(configuration, entry.Path) && s.FindByID(entry.HostID) != nil
	})
}

// adoptMountedCopies makes the copies that a service mounts on a host its only live ones there.
func adoptMountedCopies(copies versions.Copies, service, hostID string, mounted []versions.Copy) versions.Copies {
	for _, entry := range mounted {
		if known := copies.Find(service, entry.Location, hostID); known == nil || known.State != versions.Live {
			copies.MakeLive(entry)
		}
	}

	return slices.DeleteFunc(copies, func(entry versions.Copy) bool {
		isMounted := slices.ContainsFunc(mounted, func(other versions.Copy) bool { return other.Location == entry.Location })
		return entry.Service == service && entry.HostID == hostID && entry.State == versions.Live && !isMounted
	})
}

// hasLeft reports whether a service that runs where it is placed has left the host of a copy.
func hasLeft(p *project.Project, s survey.Survey, r plan.Request, entry versions.Copy) bool {
	if h := s.FindByID(entry.HostID); h != nil {
		return !p.IsPlacedOn(h.Name, entry.Service) && !h.HasContainerOn(p, entry.Service)
	}
	if !isMember(s.Cluster.Hosts, entry.HostID) {
		return true
	}

	// A host that is only left out may still run the service.
	return !p.IsPlacedOn(entry.Host, entry.Service) && slices.Contains(r.LeaveData, entry.Service)
}

// ForgetDeletedVolumes returns the record's entries without the volumes that the surveyed hosts no longer have.
func ForgetDeletedVolumes(s survey.Survey) versions.Copies {
	return slices.DeleteFunc(slices.Clone(s.Record.Data), func(entry versions.Copy) bool {
		h := s.FindByID(entry.HostID)
		return h != nil && entry.Volume != "" && h.LacksData(entry.Location)
	})
}
