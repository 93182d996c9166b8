package dataplan

import (
	"fmt"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// This file compares the project's record with the hosts, so that no service starts on missing or older data.

// findCopy returns the record's entry for a service's data on a host, or nil.
func (p *Planner) findCopy(h *survey.Facts, service string, d project.DataLocation) *versions.Copy {
	return p.copies.Find(service, p.project.LocationOf(d), h.ID)
}

// findStaleCopy returns the entry that says that a host's copy of some data is not a service's live one, or nil. A
// service that is new to the copy shares the fate of the services that have used it.
func (p *Planner) findStaleCopy(h *survey.Facts, service string, d project.DataLocation) *versions.Copy {
	location := p.project.LocationOf(d)
	if h.LacksData(location) {
		return nil
	}

	if own := p.findCopy(h, service, d); own != nil && own.State == versions.Live {
		return nil
	} else if own != nil {
		return own
	}

	var superseded *versions.Copy
	for i, other := range p.copies {
		isSameCopy := other.Location == location && other.HostID == h.ID
		if isSameCopy && other.State == versions.Live {
			return nil
		}
		if isSameCopy && other.State == versions.Superseded {
			superseded = &p.copies[i]
		}
	}

	return superseded
}

// listLiveCopies returns the record's live copies of the data that a service needs. A volume that it only reads, and
// that another service fills, is that service's concern.
func (p *Planner) listLiveCopies(service string) []versions.Copy {
	return lists.Filter(p.copies, func(entry versions.Copy) bool {
		if entry.Service != service || entry.State != versions.Live {
			return false
		}

		v, isMounted := p.project.FindDataMount(p.project.Services[service], entry.Location)
		return entry.Target != "" || (isMounted && (!v.ReadOnly || !p.project.HasWriter(v)))
	})
}

// hasLiveCopyOf reports whether the record has a live copy of some data of a service, on any host.
func (p *Planner) hasLiveCopyOf(service string, d project.DataLocation) bool {
	return slices.ContainsFunc(p.listLiveCopies(service), func(live versions.Copy) bool { return live.Location == p.project.LocationOf(d) })
}

// HasLiveCopy reports whether the record has live data of a service on some host.
func (p *Planner) HasLiveCopy(service string) bool { return len(p.listLiveCopies(service)) > 0 }

// HasDataOnAbsentHost reports whether the record has a service's live data on a host that was not surveyed.
func (p *Planner) HasDataOnAbsentHost(service string) bool {
	return slices.ContainsFunc(p.listLiveCopies(service), func(entry versions.Copy) bool {
		return p.FindByID(entry.HostID) == nil
	})
}

// HasLostData reports whether a service has no container, and has data that only hosts that were not surveyed have.
func (p *Planner) HasLostData(service string) bool {
	isLost := func(entry versions.Copy) bool { return p.FindByID(entry.HostID) == nil && !p.hasOtherReplica(entry) }

	return !slices.Contains(p.LeaveData, service) && !p.HasContainerAnywhere(p.project, service) &&
		slices.ContainsFunc(p.listLiveCopies(service), isLost)
}

func describeCopy(entry versions.Copy) string {
	if entry.Path != "" {
		return fmt.Sprintf("%q", entry.Path)
	}

	return describeLocation(project.DataLocation{Volume: entry.Volume, Target: entry.Target}, nil)
}

// checkRecordedCopies refuses to start a service whose live data is out of reach, and warns if the user has deleted
// it. hasOtherData is true if the service has a container where it is placed, or data on a surveyed host that it leaves.
func (p *Planner) checkRecordedCopies(s types.ServiceConfig, hasOtherData bool) {
	var lost []versions.Copy

	for _, entry := range p.listLiveCopies(s.Name) {
		h := p.FindByID(entry.HostID)

		switch {
		case h != nil:
			if h.LacksData(entry.Location) && entry.Target == "" && (p.project.IsPlacedOn(h.Name, s.Name) || !hasOtherData) {
				p.warnOfDeletedCopy(s.Name, entry)
			}
		case p.isOnLeftOutReplica(entry):
		case hasOtherData || p.hasOtherReplica(entry):
			isData := entry.Target == "" && !p.project.IsConfiguration(entry.Path)
			if isData && p.project.Replicated(s.Name) && !isMember(p.Cluster.Hosts, entry.HostID) {
				p.Warn("service %q has lost its data on %s, which %s: %s; another replica still has its own",
					s.Name, entry.Host, p.describeFate(entry), describeCopy(entry))
			}
		default:
			lost = append(lost, entry)
		}
	}

	if len(lost) > 0 {
		p.refuseWithoutData(s.Name, lost)
	}
}

func (p *Planner) warnOfDeletedCopy(service string, entry versions.Copy) {
	p.Warn("service %q starts without its data: %s has been deleted on %s", service, describeCopy(entry), p.FindByID(entry.HostID).Name)
}

// isOnLeftOutReplica reports whether a copy is on a member of the cluster that was not surveyed, but still has the
// service according to compose.hosts.
func (p *Planner) isOnLeftOutReplica(entry versions.Copy) bool {
	isLeftOut := p.FindByID(entry.HostID) == nil && p.FindHost(entry.Host) == nil

	return isLeftOut && isMember(p.Cluster.Hosts, entry.HostID) && p.project.IsPlacedOn(entry.Host, entry.Service)
}

// hasOtherReplica reports whether a service keeps another live copy of the same data on a host where it is placed. For a
// single-host service that counts only if the first copy's host is gone for good, because the two then compete.
func (p *Planner) hasOtherReplica(entry versions.Copy) bool {
	if !p.project.Replicated(entry.Service) && isMember(p.Cluster.Hosts, entry.HostID) {
		return false
	}

	return slices.ContainsFunc(p.listLiveCopies(entry.Service), func(other versions.Copy) bool {
		h := p.FindByID(other.HostID)
		isAtHand := h != nil && p.project.IsPlacedOn(h.Name, other.Service) && !h.LacksData(other.Location)
		return other.Location == entry.Location && (isAtHand || p.isOnLeftOutReplica(other))
	})
}

// describeFate says why the host of a copy was not surveyed.
func (p *Planner) describeFate(entry versions.Copy) string {
	switch {
	case entry.IsReverted():
		return "was restored from a snapshot"
	case p.FindHost(entry.Host) != nil: // another installation answers under its name
		return "has been reinstalled"
	case isMember(p.Cluster.Hosts, entry.HostID):
		return "is left out"
	default:
		return "is not in the cluster"
	}
}

// refuseWithoutData refuses to start a service without some data.
func (p *Planner) refuseWithoutData(service string, lost []versions.Copy) {
	latest := slices.MaxFunc(lost, func(a, b versions.Copy) int { return a.Seen.Compare(b.Seen) })

	var names []string
	for _, entry := range lost {
		lists.AddOnce(&names, describeCopy(entry))
	}

	p.WithoutData = append(p.WithoutData, service)
	p.Refuse("service %q would leave its data on %s, which %s: %s, last seen in use at %s%s",
		service, latest.Host, p.describeFate(latest), lists.Join(names), versions.FormatTime(latest.Seen), p.describeOlderCopies(latest))
}

// describeOlderCopies returns a line for each superseded copy of some lost data, which may be better than none.
func (p *Planner) describeOlderCopies(lost versions.Copy) (lines string) {
	for _, h := range p.Hosts {
		if stale := p.findStaleCopy(h, lost.Service, dataLocation(lost.Location)); stale != nil && stale.State == versions.Superseded {
			lines += fmt.Sprintf("\n%s still has the copy that was superseded at %s", h.Name, versions.FormatTime(stale.Since))
		}
	}

	return lines
}

// checkStaleCopies refuses to start a service on a superseded or unfinished copy that no move replaces.
func (p *Planner) checkStaleCopies(s types.ServiceConfig) {
	move := p.FindDataMove(s.Name)

	for _, h := range p.reachableHostsOf(s.Name) {
		locations := findMountedData(p.project, h, s)
		for _, d := range lists.Map(p.project.ListDataMounts(s), p.project.DataLocationOf) {
			if !p.createsNoContainer() || (h.HasContainerOn(p.project, s.Name) && h.UsesData(p.project, d)) {
				locations = append(locations, d)
			}
		}

		for _, d := range locations {
			stale := p.findStaleCopy(h, s.Name, d)
			isReplaced := move != nil && (move.Brings(p.project.LocationOf(d)) || d.IsAnonymousVolume())
			if stale != nil && !isReplaced {
				p.checkStaleCopy(h, s.Name, *stale)
			}
		}
	}
}

func (p *Planner) checkStaleCopy(h *survey.Facts, service string, stale versions.Copy) {
	since := versions.FormatTime(stale.Since)
	problem := fmt.Sprintf("%s on %s, which the copy on %s superseded at %s", describeCopy(stale), h.Name, stale.Successor, since)
	if stale.State == versions.Unfinished {
		problem = fmt.Sprintf("%s on %s, which remains of the interrupted move of %s", describeCopy(stale), h.Name, since)
	}

	stale.Service = service
	if p.project.Replicated(service) && p.hasOtherReplica(stale) {
		p.Note("service %q starts on %s; another replica has newer data", service, problem)
		return
	}

	// After "down --volumes", the user has given the data up, and the older copy is all that stands in the way.
	var fresh string
	if stale.Volume != "" && stale.Target == "" && p.hasGivenUp(stale) {
		fresh = "\nto start it empty, first delete that copy: " + commandToDelete(h, stale.Volume)
	}

	p.Refuse("service %q would start on %s; to start it on that older data, %s%s", service, problem, p.adviseLeaving(service), fresh)
}

// hasGivenUp reports whether the record has a superseded copy, but no longer the one that has superseded it.
func (p *Planner) hasGivenUp(stale versions.Copy) bool {
	if p.Record == nil || p.Record.Data.FindSame(stale) == nil || stale.State != versions.Superseded {
		return false
	}

	return !slices.ContainsFunc(p.copies, func(entry versions.Copy) bool {
		return entry.Location == stale.Location && entry.State == versions.Live
	})
}
