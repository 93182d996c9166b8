package placement

import (
	"slices"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/httpapi"
)

// This file keeps the part of the project's record that says where the data is.

// locationOf returns the record's name for some data. A volume that only binds a directory counts as that path, which
// outlasts the volume.
func (p *Placement) locationOf(d dataLocation) versions.Location {
	for _, volume := range p.project.Volumes {
		if device := bindDevice(volume.DriverOpts); volume.Name == d.volume && device != "" {
			return versions.Location{Path: device}
		}
	}

	return versions.Location{Path: d.path, Volume: d.volume, Target: d.target}
}

// lacks reports whether a host is known not to have some data.
func (h *Facts) lacks(location versions.Location) bool {
	if location.Volume != "" {
		return h.findVolume(location.Volume) == nil
	}

	return h.Paths[location.Path] == Missing
}

// findByID returns the facts of the host with an ID, or nil.
func (hosts hostFacts) findByID(id string) *Facts {
	if i := slices.IndexFunc(hosts, func(h *Facts) bool { return h.ID == id }); i >= 0 {
		return hosts[i]
	}

	return nil
}

func isMember(members []httpapi.Host, id string) bool {
	return slices.ContainsFunc(members, func(member httpapi.Host) bool { return member.ID == id })
}

// findDataMount returns the mount by which the Compose file gives a service some data.
func (p *Placement) findDataMount(s types.ServiceConfig, location versions.Location) (types.ServiceVolumeConfig, bool) {
	for _, v := range p.listDataMounts(s) {
		if p.locationOf(p.dataLocationOf(v)) == location {
			return v, true
		}
	}

	return types.ServiceVolumeConfig{}, false
}

// readCopies returns the entries of a record, which may be nil. The data of a service that the project no longer has
// passes to the services that mount it and have no entry for it, as after a renaming.
func (p *Placement) readCopies(record *versions.Record) versions.Copies {
	if record == nil {
		return nil
	}

	var copies versions.Copies
	for _, entry := range record.Data {
		heirs := p.findHeirs(record.Data, entry)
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

func (p *Placement) findHeirs(copies versions.Copies, entry versions.Copy) []string {
	if _, isInFile := p.services[entry.Service]; isInFile {
		return nil
	}

	return filter(p.All(), func(name string) bool {
		v, mounts := p.findDataMount(p.services[name], entry.Location)
		hasOwnEntry := slices.ContainsFunc(copies, func(other versions.Copy) bool {
			return other.Service == name && other.Location == entry.Location
		})
		return mounts && !hasOwnEntry && (!v.ReadOnly || !p.hasWriter(v))
	})
}

// ObserveData returns the record's entries, brought up to date with a survey that has read the cluster. It changes the
// state of no copy.
func (p *Placement) ObserveData(s Survey) versions.Copies {
	// A volume that is created later under the same name has nothing to do with a stale copy that has been deleted.
	copies := slices.DeleteFunc(p.readCopies(s.Record), func(entry versions.Copy) bool {
		h := hostFacts(s.Hosts).findByID(entry.HostID)
		return h != nil && entry.State != versions.Live && h.lacks(entry.Location)
	})

	return p.addMountedCopies(s, copies)
}

// addMountedCopies adds the data that the project's containers mount. It drops the anonymous volumes that have lost
// their container, because no later container gets them.
func (p *Placement) addMountedCopies(s Survey, copies versions.Copies) versions.Copies {
	for _, name := range p.All() {
		for _, h := range p.findCurrentHosts(s, name) {
			for _, entry := range p.listMountedCopies(h, name) {
				known := copies.Find(name, entry.Location, h.ID)
				if known == nil {
					copies.MakeLive(entry)
				} else if known.State == versions.Live {
					known.Host = h.Name
					known.Seen = time.Now()
				}
			}
		}
	}

	return slices.DeleteFunc(copies, func(entry versions.Copy) bool {
		h := hostFacts(s.Hosts).findByID(entry.HostID)
		isAnonymous := entry.Target != "" && entry.State == versions.Live
		return h != nil && isAnonymous && !p.usesData(h, dataLocation{volume: entry.Volume})
	})
}

// findCurrentHosts returns the hosts whose containers show where a service's data is: those on which it is placed, or
// if it has no container there yet, the others.
func (p *Placement) findCurrentHosts(s Survey, service string) []*Facts {
	hosts := filter(s.listedHosts(), func(h *Facts) bool { return h.ID != "" && p.hasRealContainerOn(h, service) })
	if placed := filter(hosts, func(h *Facts) bool { return p.IsPlacedOn(h.Name, service) }); len(placed) > 0 {
		return placed
	}

	return hosts
}

// listMountedCopies returns entries, without a state, for the data that a service's containers on a host mount.
func (p *Placement) listMountedCopies(h *Facts, service string) []versions.Copy {
	s := p.services[service]

	// A replica can lose its anonymous volumes without harm.
	mounts := filter(p.findMountedData(h, s), func(d dataLocation) bool { return !d.isAnonymousVolume() || !p.Replicated(service) })
	for _, v := range filter(s.Volumes, p.isReadOnlyVolume) {
		if d := p.dataLocationOf(v); p.usesData(&Facts{Containers: p.containersOf(h, service)}, d) {
			mounts = append(mounts, d)
		}
	}

	var copies []versions.Copy
	for _, d := range mounts {
		copies = append(copies, versions.Copy{Service: service, Location: p.locationOf(d), HostID: h.ID, Host: h.Name})
	}

	return copies
}

// SettleData returns the record's entries after the approved plan of a request has run, in full or in part. The survey
// must have the hosts' present containers. A service that now has a container where it is placed goes on with the
// copies that it mounts there, and has left the others behind.
func (p *Placement) SettleData(s Survey, r Request) versions.Copies {
	copies := p.addMountedCopies(s, p.readCopies(s.Record))

	for _, name := range r.Services {
		hosts := p.findCurrentHosts(s, name)
		isInPlace := len(hosts) > 0 && p.IsPlacedOn(hosts[0].Name, name)
		if !isInPlace || slices.Contains(r.MoveData, name) { // a move records its own result
			continue
		}

		for _, h := range hosts {
			for _, entry := range p.listMountedCopies(h, name) {
				if known := copies.Find(name, entry.Location, h.ID); known != nil && known.State != versions.Live {
					copies.MakeLive(entry)
				}
			}
		}
		for _, entry := range slices.Clone(copies) {
			if entry.Service == name && entry.State == versions.Live && p.hasLeft(s, r, entry) {
				copies.Supersede(entry, hosts[0].Name)
			}
		}
	}

	return copies
}

// hasLeft reports whether a service that runs where it is placed has left the host of a copy.
func (p *Placement) hasLeft(s Survey, r Request, entry versions.Copy) bool {
	if h := hostFacts(s.Hosts).findByID(entry.HostID); h != nil {
		return !p.IsPlacedOn(h.Name, entry.Service) && !p.hasContainerOn(h, entry.Service)
	}
	if !isMember(s.Cluster.Hosts, entry.HostID) {
		return true
	}

	// A host that is only left out may still run the service.
	return !p.IsPlacedOn(entry.Host, entry.Service) && slices.Contains(r.LeaveData, entry.Service)
}

// ForgetDeletedVolumes returns the record's entries without the volumes that the surveyed hosts no longer have.
func ForgetDeletedVolumes(s Survey) versions.Copies {
	return slices.DeleteFunc(slices.Clone(s.Record.Data), func(entry versions.Copy) bool {
		h := hostFacts(s.Hosts).findByID(entry.HostID)
		return h != nil && entry.Volume != "" && h.lacks(entry.Location)
	})
}
