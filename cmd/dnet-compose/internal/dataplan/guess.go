package dataplan

import (
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// This file stands in for the record where that says nothing, as for a project that plain Compose or a login with a record of
// its own has deployed. The stored records of 0.8.0 say nothing about data either.

// guessCopies returns unconfirmed entries for the data that a service probably has on a host, and for which the record has
// no entry. They are never stored.
func (p *Planner) guessCopies(h *survey.Facts, s types.ServiceConfig) []versions.Copy {
	var guesses []versions.Copy
	add := func(v types.ServiceVolumeConfig) {
		location := p.project.LocationOf(p.project.DataLocationOf(v))
		guesses = append(guesses, versions.Copy{Service: s.Name, Location: location, HostID: h.ID, Host: h.Name})
	}

	switch {
	case s.Name == p.OneOff.Service && IsTask(p.project, p.Survey, s.Name):
		for _, v := range p.listTaskMounts(s) {
			if h.HasVolume(p.project, v) || p.isWrittenByContainer(h, p.project.SourcePath(v)) {
				add(v)
			}
		}
	case h.HasContainerOn(p.project, s.Name):
		guesses = listMountedCopies(p.project, h, s.Name)
	default:
		for _, v := range lists.Filter(p.project.ListDataMounts(s), project.HoldsData) {
			d := p.project.DataLocationOf(v)
			isOpen := !p.hasLiveCopyOf(s.Name, d) || p.MoveFrom[s.Name] == h.Name
			if isOpen && p.findCopy(h, s.Name, d) == nil && p.mayHaveUsed(h, s.Name, v) {
				add(v)
			}
		}
	}

	guesses = slices.DeleteFunc(guesses, func(entry versions.Copy) bool {
		d := dataLocation(entry.Location)
		return p.findCopy(h, s.Name, d) != nil || p.findStaleCopy(h, s.Name, d) != nil
	})
	for i := range guesses {
		guesses[i].State = versions.Unconfirmed
	}

	return guesses
}

// isWrittenByContainer reports whether one of the project's containers on a host can write to a path.
func (p *Planner) isWrittenByContainer(h *survey.Facts, path string) bool {
	return path != "" && slices.ContainsFunc(h.Containers, func(c survey.Container) bool {
		mountsPath := slices.ContainsFunc(c.Mounts, func(m survey.Mount) bool { return m.RW && m.Source == path })
		return mountsPath && c.Service(p.project.Name) != ""
	})
}

// mayHaveUsed reports whether a host has data at the source of a mount, which may be a service's.
func (p *Planner) mayHaveUsed(h *survey.Facts, service string, v types.ServiceVolumeConfig) bool {
	d := p.project.DataLocationOf(v)
	existsOn := func(h *survey.Facts) bool { return h.HasData(d) }
	if !existsOn(h) || p.isProjectsOwnPath(h, service, d.Path) || p.findStaleCopy(h, service, d) != nil {
		return false
	}

	if p.belongsToNamesake(h, service, d) {
		return false
	}

	// The data may belong to another service that is placed on this host and has the same mount. Assume so if the
	// project has containers here, or if this service has a copy where it is placed.
	isShared := slices.Contains(p.project.HostsOfServices(p.project.SharesSource(v)), h.Name)
	hostRunsProject := len(h.Services(p.project.Name)) > 0
	belongsToOtherService := isShared && (hostRunsProject || slices.ContainsFunc(p.reachableHostsOf(service), existsOn))

	return !belongsToOtherService && !p.isEmpty(h, d)
}

// belongsToNamesake reports whether some data on a host is that of another project's service of the same name, as with a fixed name
// in two targets. A project that may be this one under its former name does not count.
func (p *Planner) belongsToNamesake(h *survey.Facts, service string, d project.DataLocation) bool {
	isMounted := slices.ContainsFunc(h.Containers, func(c survey.Container) bool {
		owner := c.Labels[project.LabelProject]
		isIt := func(m survey.Mount) bool { return m.Name == d.Volume && (d.Volume != "" || m.Source == d.Path) }
		return owner != p.project.Name && c.Service(owner) == service && slices.ContainsFunc(c.Mounts, isIt)
	})

	return isMounted || slices.ContainsFunc(p.Others, func(other *versions.Record) bool {
		name := other.Outline.Project
		isTakenOver := name == p.TakeOver || (p.Record != nil && !p.Record.TakenOver[name].IsZero())
		mayBeFormerName := isTakenOver || other.Outline.Directory == p.project.Directory()
		return !mayBeFormerName && other.Data.Find(service, p.project.LocationOf(d), h.ID) != nil
	})
}

// isProjectsOwnPath reports whether a writable path on a host is part of the project's files, rather than data that a
// service has left there.
func (p *Planner) isProjectsOwnPath(h *survey.Facts, service, path string) bool {
	if path == "" { // the data is a volume
		return false
	}

	// A path of the checkout's host counts as the project's unless the user wants it moved. That is safe if the service's new hosts have
	// reported their paths, because CheckPaths then refuses a host that lacks it.
	if h.HasCheckout {
		canCheckNewHosts := !slices.ContainsFunc(p.reachableHostsOf(service), func(placed *survey.Facts) bool {
			return placed.Paths == nil
		})
		return canCheckNewHosts && !slices.Contains(p.MoveData, service)
	}

	// A directory with the same files as the local one is just another checkout.
	return h.Files != nil && p.Files != nil && mounted.Same(p.Files, h.Files, path)
}
