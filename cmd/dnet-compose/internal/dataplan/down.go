package dataplan

import (
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// This file tells Docker Compose's users where the data is, since Docker Compose reads no record.

// ListExistingCopies returns those of the live entries whose data still exists. For data without an entry, as for a login
// that has not deployed the project, it returns the copies on the hosts of the data's service.
func ListExistingCopies(p *project.Project, s survey.Survey, copies versions.Copies) []versions.Copy {
	planner := New(p, s, plan.Request{})
	planner.copies = addMarkedCopies(p, s, slices.Clone(copies))

	existing := lists.Filter(planner.copies, func(entry versions.Copy) bool {
		h := s.FindByID(entry.HostID)
		if h == nil {
			return entry.State == versions.Live && entry.Target == ""
		}

		// The survey has read the volumes and paths before the command created its containers.
		isMounted := slices.ContainsFunc(listMountedCopies(p, h, entry.Service), func(other versions.Copy) bool {
			return other.Location == entry.Location
		})
		return entry.State == versions.Live && (isMounted || (entry.Target == "" && !h.LacksData(entry.Location)))
	})

	for _, name := range p.All() {
		for _, v := range lists.Filter(p.ListDataMounts(p.Services[name]), project.HoldsData) {
			d := p.DataLocationOf(v)
			for _, h := range s.HostsOf(p, name) {
				if !planner.hasLiveCopyOf(name, d) && h.HasData(d) && planner.findStaleCopy(h, name, d) == nil {
					existing = append(existing, versions.Copy{Service: name, Location: p.LocationOf(d), HostID: h.ID, Host: h.Name})
				}
			}
		}
	}

	return existing
}

// NoteDataAfterDown says where the data of the command's services stays, if a plain "docker compose up" on this machine
// would not find it. removes reports whether the command deletes a volume of a host.
func (p *Planner) NoteDataAfterDown(removesVolumes bool, removes func(h *survey.Facts, volume string) bool) plan.Plan {
	p.copies = addMarkedCopies(p.project, p.Survey, Observe(p.project, p.Survey))

	stays := func(entry versions.Copy) bool {
		h := p.FindByID(entry.HostID)
		isData := entry.Target == "" && !p.project.CountsAsReadOnly(entry.Path)
		return slices.Contains(p.Services, entry.Service) && isData && (h == nil || !removes(h, entry.Volume))
	}
	live := lists.Filter(ListExistingCopies(p.project, p.Survey, p.copies), stays)

	for _, entry := range live {
		p.noteDistantCopy(entry, live)
	}
	for _, entry := range lists.Filter(p.copies, stays) {
		if h := p.FindByID(entry.HostID); h != nil && removesVolumes && entry.State == versions.Superseded && entry.Volume != "" {
			p.Note("note: %s keeps volume %s, which the copy on %s superseded at %s; to delete it, run: %s",
				h.Name, entry.Volume, entry.Successor, versions.FormatTime(entry.Since), commandToDelete(h, entry.Volume))
		}
	}

	return p.Take()
}

// noteDistantCopy notes a live copy, unless the host with the checkout has a live copy of the same data.
func (p *Planner) noteDistantCopy(entry versions.Copy, live []versions.Copy) {
	local := p.FindCheckoutHost()
	if local == nil {
		p.Note("note: the data of service %q stays on %s: %s", entry.Service, entry.Host, describeCopy(entry))
		return
	}

	isHere := slices.ContainsFunc(live, func(other versions.Copy) bool {
		return other.HostID == local.ID && other.Service == entry.Service && other.Location == entry.Location
	})
	if isHere {
		return
	}

	outcome := "start without it"
	if local.HasData(dataLocation(entry.Location)) {
		outcome = "start on this host's older copy"
	}
	p.Note("note: the data of service %q stays on %s: %s; a plain docker compose up here would %s",
		entry.Service, entry.Host, describeCopy(entry), outcome)
}

func commandToDelete(h *survey.Facts, volume string) string {
	return survey.CommandOn(h, lists.CommandLine("docker", "volume", "rm", volume))
}
