package dataplan

import (
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/datamove"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// This file deals with the marks on superseded copies. The record knows a copy only by its project, login and path, and a
// mark outlasts a change of each.

// addMarkedCopies adds an entry for each marked copy that a service mounts, unless the record has seen it in use since.
func addMarkedCopies(p *project.Project, s survey.Survey, copies versions.Copies) versions.Copies {
	for _, h := range lists.Filter(s.Hosts, func(h *survey.Facts) bool { return h.ID != "" }) {
		for _, name := range p.All() {
			for _, v := range p.Services[name].Volumes {
				location := p.LocationOf(p.DataLocationOf(v))
				mark := h.FindMark(location)
				if mark == nil {
					continue
				}

				knowsBetter := slices.ContainsFunc(copies, func(entry versions.Copy) bool {
					isInUse := entry.Seen.After(mark.Time) || h.HasContainerOn(p, entry.Service)
					return entry.HostID == h.ID && entry.Location == location && entry.State == versions.Live && isInUse
				})
				own := copies.Find(name, location, h.ID)
				if !knowsBetter && (own == nil || own.State == versions.Live) {
					copies.Supersede(versions.Copy{Service: name, Location: location, HostID: h.ID, Host: h.Name}, mark.Successor)
					copies.Find(name, location, h.ID).Since = mark.Time
				}
			}
		}
	}

	return copies
}

// ListMarkings returns the marks that a host must set and remove, so that they agree with the entries of Settle. A copy is
// marked once all services that wrote to it have left it.
func ListMarkings(p *project.Project, h *survey.Facts, copies versions.Copies, r plan.Request) []datamove.Marking {
	written := lists.Filter(copies, func(entry versions.Copy) bool { return entry.HostID == h.ID && !entry.IsReadOnly && entry.Target == "" })

	var markings []datamove.Marking
	for _, entry := range written {
		path := h.PathOf(entry.Location)
		place := h.Storage.Places[path]
		isLive := slices.ContainsFunc(written, func(other versions.Copy) bool {
			return other.Location == entry.Location && other.State == versions.Live
		})

		switch {
		case !place.Exists:
		case !isLive && entry.State == versions.Superseded && place.Mark == nil:
			mark := &datamove.Mark{Project: p.Name, Time: entry.Since, Successor: entry.Successor}
			markings = append(markings, datamove.Marking{Path: path, Mark: mark})
		case entry.State == versions.Live && place.Mark != nil && mayRemoveMark(p, h, entry, r):
			markings = append(markings, datamove.Marking{Path: path})
		}
	}

	return markings
}

// mayRemoveMark reports whether a service's use of a marked copy is deliberate. The mere use of a copy that another project
// has left is not.
func mayRemoveMark(p *project.Project, h *survey.Facts, entry versions.Copy, r plan.Request) bool {
	isOwn := h.FindMark(entry.Location).Project == p.Name

	return h.HasRealContainerOn(p, entry.Service) && (isOwn || slices.Contains(r.LeaveData, entry.Service))
}
