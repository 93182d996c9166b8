package dataplan

import (
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// This file deals with tasks. A task is a service that exists for "run", such as a backup. It works on other services'
// data, so its entries in the record are found by the sources of its mounts.

// IsTask reports whether a service that "run" starts is a task.
func IsTask(p *project.Project, s survey.Survey, service string) bool {
	isOptional := p.Partial || len(p.Services[service].Profiles) > 0
	isUnnamed := !p.IsNamed(service)
	if isOptional && isUnnamed {
		return true
	}

	return (isOptional || isUnnamed) && !s.HasContainerAnywhere(p, service)
}

// TaskHosts says where the data of a task is.
type TaskHosts struct {
	// Complete names the hosts that store the live copies of all of its data, and Partial those that store any of them.
	Complete, Partial []string
	// IsRecorded is true if the record knows some of that data.
	IsRecorded bool
}

// FindTaskHosts returns the surveyed hosts with the data that some services of a "run" mount.
func FindTaskHosts(p *project.Project, s survey.Survey, services []string) TaskHosts {
	var needs [][]versions.Copy
	for _, name := range services {
		planner := New(p, s, plan.Request{OneOff: project.Replica{Service: name}})
		needs = append(needs, planner.listNeeds(p.Services[name])...)
	}

	return findHostsWith(s, needs)
}

// MountsData reports whether a task could find data in one of a service's mounts.
func MountsData(p *project.Project, service string) bool {
	return len(New(p, survey.Survey{}, plan.Request{}).listTaskMounts(p.Services[service])) > 0
}

// listNeeds returns a list of copies for each mount of a task. It skips the mounts without any.
func (p *Planner) listNeeds(task types.ServiceConfig) [][]versions.Copy {
	needs := lists.Map(p.listTaskMounts(task), func(v types.ServiceVolumeConfig) []versions.Copy { return p.listCopiesBySource(task, v) })

	return lists.Filter(needs, func(copies []versions.Copy) bool { return len(copies) > 0 })
}

// findHostsWith returns the hosts that store a copy from each list, and those that store one from any. If one of the lists comes from
// the record, the unconfirmed ones do not count: an earlier run may have left the task's own volumes on any host.
func findHostsWith(s survey.Survey, needs [][]versions.Copy) TaskHosts {
	var hosts TaskHosts
	if recorded := lists.Filter(needs, isRecorded); len(recorded) > 0 {
		hosts.IsRecorded = true
		needs = recorded
	}

	for _, h := range s.ListedHosts() {
		met := lists.Filter(needs, func(copies []versions.Copy) bool { return findCopyOn(h, copies) != nil })
		if len(met) > 0 {
			hosts.Partial = append(hosts.Partial, h.Name)
		}
		if len(met) > 0 && len(met) == len(needs) {
			hosts.Complete = append(hosts.Complete, h.Name)
		}
	}

	return hosts
}

func isRecorded(copies []versions.Copy) bool { return copies[0].State != versions.Unconfirmed }

func findCopyOn(h *survey.Facts, copies []versions.Copy) *versions.Copy {
	for i, entry := range copies {
		if entry.HostID == h.ID && (entry.State == versions.Live || entry.Host == h.Name) { // a guessed copy's host ID may be empty
			return &copies[i]
		}
	}

	return nil
}

// listTaskMounts returns the mounts in which a task may expect data, also those that it only reads.
func (p *Planner) listTaskMounts(task types.ServiceConfig) []types.ServiceVolumeConfig {
	return lists.Filter(task.Volumes, func(v types.ServiceVolumeConfig) bool {
		v.ReadOnly = false
		return v.Source != "" && p.project.HoldsHostLocalData(v)
	})
}

// listCopiesBySource returns the live copies of the data behind a task's mount. If another service writes to some of them, it returns
// only those. If no live copy is known, it returns guesses.
func (p *Planner) listCopiesBySource(task types.ServiceConfig, v types.ServiceVolumeConfig) []versions.Copy {
	source := p.project.LocationOf(p.project.DataLocationOf(v))
	live := lists.Filter(p.copies, func(entry versions.Copy) bool {
		return entry.State == versions.Live && p.contains(p.relocate(entry.Location), source)
	})

	written := lists.Filter(live, func(entry versions.Copy) bool { return entry.Service != task.Name && !entry.IsReadOnly })
	if len(written) > 0 {
		return written
	}
	if len(live) > 0 {
		return live
	}

	guesses := lists.FlatMap(p.ListedHosts(), func(h *survey.Facts) []versions.Copy { return p.guessCopies(h, task) })

	return lists.Filter(guesses, func(entry versions.Copy) bool { return entry.Location == source })
}

// contains reports whether a mount's source is some data, or a part of it. A writable mount of the whole project does not
// turn the project's files into data.
func (p *Planner) contains(data, source versions.Location) bool {
	isInside := data.Path != "" && source.Path != "" && mounted.Below(source.Path, data.Path)

	return data == source || (isInside && !mounted.Below(p.project.Directory(), data.Path))
}

// relocate translates a recorded location to the command's project directory, which may differ from that of the last deployment.
func (p *Planner) relocate(location versions.Location) versions.Location {
	if p.Record != nil && p.Record.Outline != nil && location.Path != "" && !mounted.Below(location.Path, p.project.Directory()) {
		location.Path, _ = mounted.Rebase(location.Path, p.Record.Outline.Directory, p.project.Directory()) // any other path stays
	}

	return location
}

// checkTask refuses to run a task on a host that does not store the live copy of its data.
func (p *Planner) checkTask(task types.ServiceConfig, h *survey.Facts) {
	hosts := findHostsWith(p.Survey, p.listNeeds(task))
	isBestPossible := len(hosts.Complete) == 0 && slices.Contains(hosts.Partial, h.Name)

	for _, v := range p.listTaskMounts(task) {
		copies := p.listCopiesBySource(task, v)
		stale := p.findStaleCopy(h, task.Name, p.project.DataLocationOf(v))

		switch here := findCopyOn(h, copies); {
		case here != nil:
			p.checkTaskCopy(task, h, *here)
		case len(copies) > 0 && isRecorded(copies) && (!isBestPossible || p.FindByID(copies[0].HostID) == nil):
			p.refuseTask(task.Name, h, copies[0])
		case stale != nil:
			p.checkStaleCopy(h, task.Name, *stale)
		case len(copies) > 0:
			p.Warn("service %q runs on %s, so it does not get the copy of %s on %s", task.Name, h.Name, describeCopy(copies[0]), copies[0].Host)
		}

		for _, name := range p.project.All() { // the owner's entry may use another name for the source
			if owner := p.project.Services[name]; len(copies) == 0 && name != task.Name && p.project.SharesSource(v)(owner) {
				p.checkMounts(owner, p.listDeclaredMounts(owner))
			}
		}
	}
}

// checkTaskCopy checks that a task's mount reaches the live copy on its host.
func (p *Planner) checkTaskCopy(task types.ServiceConfig, h *survey.Facts, live versions.Copy) {
	if next := p.relocate(live.Location); next != live.Location {
		p.checkReplacedCopy(live.Service, live, next)
	} else if h.LacksData(live.Location) {
		p.warnOfDeletedCopy(task.Name, live)
	}
}

func (p *Planner) refuseTask(task string, h *survey.Facts, live versions.Copy) {
	owner := p.FindByID(live.HostID)

	where := live.Host
	var remedy string
	switch {
	case owner == nil:
		where += ", which " + p.describeFate(live)
		remedy = "to restore a backup, first start the data's service without its data: " + p.UpCommand("--leave-data", live.Service)
	case p.project.IsNamed(task) || owner.Unlisted:
		remedy = "to run it there, put it on that host's line in " + p.project.FileName()
	default:
		remedy = "to run it there, use --on " + owner.Name
	}

	p.Refuse("service %q would run on %s without the live copy of %s, which is on %s; %s",
		task, h.Name, plan.Merge(lists.Join, describeCopy(live)), where, remedy)
}
