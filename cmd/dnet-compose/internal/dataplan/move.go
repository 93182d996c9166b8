package dataplan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/internal/cnm"
)

// checkMoveDataFlags refuses the values of --move-data that cannot be carried out, wherever the data is.
func (p *Planner) checkMoveDataFlags() {
	for _, name := range p.MoveData {
		switch {
		case slices.Contains(p.LeaveData, name):
			p.RefuseAs(cnm.Invalid, "--move-data and --leave-data both name service %q; choose one", name)
		case !slices.Contains(p.Services, name):
			p.RefuseAs(cnm.Invalid, "--move-data %s: the command does not start that service; name it on the command line, or enable its profile",
				name)
		case p.project.Replicated(name):
			p.RefuseAs(cnm.Invalid, "--move-data %s: %s gives that service several hosts; give it one", name, p.project.FileName())
		case len(p.reachableHostsOf(name)) == 0:
			p.Refuse("--move-data %s: its new host is left out", name)
		case p.MoveFrom[name] != "" && (p.FindHost(p.MoveFrom[name]) == nil || p.project.IsPlacedOn(p.MoveFrom[name], name)):
			p.RefuseAs(cnm.Invalid, "--move-data %s=%q: want a host that answers, and that %s lists without that service",
				name, p.MoveFrom[name], p.project.FileName())
		case p.FindDataMove(name) == nil && p.MoveFrom[name] != "" && !p.hasMovedFrom(name, p.FindHost(p.MoveFrom[name])):
			p.Refuse("--move-data %s=%s: that host has no data of the service", name, p.MoveFrom[name])
		case p.FindDataMove(name) == nil:
			p.Note("service %q has no data to move", name)
		}
	}
}

// hasMovedFrom reports whether a service has left its data on a host behind, as when a finished move is repeated.
func (p *Planner) hasMovedFrom(service string, h *survey.Facts) bool {
	return slices.ContainsFunc(p.copies, func(entry versions.Copy) bool {
		return entry.Service == service && entry.HostID == h.ID && entry.State == versions.Superseded
	})
}

// FindDataMove returns the move of a service's data, or nil. CheckData must have run.
func (p *Planner) FindDataMove(service string) *plan.MoveData {
	return lists.Find(p.Moves, func(move *plan.MoveData) bool { return slices.Contains(move.Services, service) })
}

// findMoveObstacle returns why --move-data cannot take a service's data from a host, or "".
func (p *Planner) findMoveObstacle(from *survey.Facts, s types.ServiceConfig, leftData []project.DataLocation) string {
	if p.project.Replicated(s.Name) {
		return "it would run on several hosts"
	}
	if from.Unlisted {
		return fmt.Sprintf("%s has no line for %s, not even one without services", p.project.FileName(), from.Name)
	}

	for _, d := range leftData {
		// Only a directory on the host can be copied. Another driver, or options other than a bind, may keep a volume's
		// data elsewhere.
		volume := from.FindVolume(d.Volume)
		hasLocalDriver := volume != nil && volume.Driver == "local"
		isPlain := hasLocalDriver && (len(volume.Options) == 0 || project.BindDevice(volume.Options) != "")
		if d.Volume != "" && !isPlain {
			return describeLocation(d, from.Paths) + " is not a plain local volume"
		}

		if !p.willMount(s, d, locateData(from, d)) {
			return "the Compose file no longer mounts " + describeLocation(d, from.Paths)
		}
	}

	return ""
}

// willMount reports whether a service's new container mounts a location of data. resolved is the volume or path behind
// that location on the old host. It must match the Compose file too, so that the old host cannot choose where the new
// host writes.
func (p *Planner) willMount(s types.ServiceConfig, location project.DataLocation, resolved plan.Data) bool {
	if location.IsAnonymousVolume() { // the file does not name it, so only the form of its name can be checked
		return resolved.Volume != nil && survey.AnonymousName.MatchString(location.Volume)
	}

	// With volumes_from, the container has other services' mounts too.
	volumes := slices.Clone(s.Volumes)
	for _, partner := range project.SharedServicesOf(s) {
		volumes = append(volumes, p.project.Services[partner].Volumes...)
	}

	return slices.ContainsFunc(volumes, func(v types.ServiceVolumeConfig) bool {
		return p.project.DataLocationOf(v) == location && p.project.SourcePath(v) == resolved.Path
	})
}

// addMove adds a service to the move between its old and its new host. Services that share data thus stop together.
func (p *Planner) addMove(from *survey.Facts, s types.ServiceConfig, leftData []project.DataLocation) {
	to := p.reachableHostsOf(s.Name)[0]
	i := slices.IndexFunc(p.Moves, func(move *plan.MoveData) bool { return move.From == from.Name && move.To == to.Name })
	if i < 0 {
		i = len(p.Moves)
		p.Moves = append(p.Moves, &plan.MoveData{From: from.Name, To: to.Name})
	}

	move := p.Moves[i]
	move.Services = append(move.Services, s.Name)
	for _, d := range leftData {
		data := locateData(from, d)
		move.AddData(data)
		move.Uses = append(move.Uses, plan.DataUse{
			Service:    s.Name,
			Location:   p.project.LocationOf(d),
			Source:     data.Source(),
			IsReadOnly: !slices.Contains(findMountedData(p.project, from, s), d) && p.project.OnlyReads(s, d),
		})
	}
	move.Leftovers = append(move.Leftovers, lists.Filter(to.ContainersOf(p.project, s.Name), func(c survey.Container) bool {
		return !c.IsPlaceholder()
	})...)

	if slices.ContainsFunc(leftData, project.DataLocation.IsAnonymousVolume) {
		for _, old := range from.ContainersAfterCleanUp(p.project, s.Name) {
			move.Placeholders = append(move.Placeholders, p.newPlaceholder(from, old, leftData))
		}
	}
}

// locateData returns the volume or path that holds some data on a host. A volume that only binds a directory counts as
// that path.
func locateData(h *survey.Facts, d project.DataLocation) plan.Data {
	volume := h.FindVolume(d.Volume)

	switch {
	case volume == nil: // a bind mount
		return plan.Data{Path: d.Path}
	case project.BindDevice(volume.Options) != "":
		return plan.Data{Path: project.BindDevice(volume.Options)}
	default:
		return plan.Data{Volume: volume}
	}
}

// newPlaceholder describes the container that stands in for old on the new host, so that Compose passes the anonymous
// volumes on to its successor. It mounts all the moved data, or Docker would create an empty volume for a VOLUME of the
// image.
func (p *Planner) newPlaceholder(from *survey.Facts, old survey.Container, movedData []project.DataLocation) plan.Placeholder {
	placeholder := plan.Placeholder{
		Name:   old.RegularName(p.project),
		Image:  p.project.ImageOf(old.Service(p.project.Name)),
		Labels: map[string]string{},
	}

	for key, value := range old.Labels {
		if strings.HasPrefix(key, "com.docker.compose.") {
			placeholder.Labels[key] = value
		}
	}
	placeholder.Labels[project.LabelHash] = survey.PlaceholderHash // matches no settings, so Compose replaces the container

	placeholder.Mounts = lists.Filter(old.Mounts, func(m survey.Mount) bool {
		return slices.ContainsFunc(movedData, func(d project.DataLocation) bool {
			if m.Type == types.VolumeTypeVolume {
				// A volume that only binds a directory moves as a path, so the move does not create it on the new host.
				return d.Volume == m.Name && locateData(from, d).Volume != nil
			}
			return m.Name == "" && d.Path == m.Source
		})
	})

	return placeholder
}

// PlanMoveChecks validates --move-data, refuses a move while another container can write to the data on either host,
// and plans a CheckMove for each move.
func (p *Planner) PlanMoveChecks() plan.Plan {
	p.checkMoveDataFlags()

	for _, move := range p.Moves {
		for _, h := range []*survey.Facts{p.FindHost(move.From), p.FindHost(move.To)} {
			p.checkOtherWriters(h, move)
		}
		p.checkOtherUsers(move)
		p.findReplaceable(move)
		p.Add(plan.CheckMove{Move: *move})
	}

	return p.Take()
}

// findReplaceable decides which copies on the new host a move may set aside: those that the record knows to be stale,
// and all if the user has named the host with the live copy. Nothing else may use them.
func (p *Planner) findReplaceable(move *plan.MoveData) {
	to := p.FindHost(move.To)
	move.KeepOld = p.CommandToKeep(move.From, move.Services...)
	move.KeepNew = p.CommandToKeep("", move.Services...)

	isStale := func(use plan.DataUse) bool {
		d := dataLocation(use.Location)
		isChosenAway := p.MoveFrom[use.Service] != "" && !to.LacksData(use.Location)
		return isChosenAway || p.findStaleCopy(to, use.Service, d) != nil
	}

	for _, data := range move.Data {
		if p.isUsedByOthers(to, move, data) {
			move.KeepOld = ""
		} else if slices.ContainsFunc(move.UsesOf(data), isStale) {
			move.Replaceable = append(move.Replaceable, data.Source())
		}
	}
}

// isUsedByOthers reports whether a host's copy of some data is in use by more than the services that move.
func (p *Planner) isUsedByOthers(h *survey.Facts, move *plan.MoveData, data plan.Data) bool {
	isMountedByOther := slices.ContainsFunc(h.Containers, func(c survey.Container) bool {
		isOther := !slices.Contains(move.Services, c.Service(p.project.Name))
		return isOther && mountsData(h, c, data)
	})

	return isMountedByOther || slices.ContainsFunc(p.copies, func(entry versions.Copy) bool {
		_, isInFile := p.project.Services[entry.Service]
		isOthers := isInFile && !slices.Contains(move.Services, entry.Service) && entry.State == versions.Live
		isSameData := slices.ContainsFunc(move.UsesOf(data), func(use plan.DataUse) bool { return use.Location == entry.Location })
		return isOthers && isSameData && entry.HostID == h.ID
	})
}

// mountsData reports whether a container mounts some data, or a part of it.
func mountsData(h *survey.Facts, c survey.Container, data plan.Data) bool {
	return slices.ContainsFunc(c.Mounts, func(m survey.Mount) bool {
		source := locateData(h, project.DataLocation{Volume: m.Name, Path: m.Source}).Source()
		return (data.Volume != nil && m.Name == data.Volume.Name) || (source != "" && mounted.Below(source, data.Source()))
	})
}

// checkOtherUsers refuses a move while a container outside the Compose file would stay behind with the original of some data
// whose writer moves. checkSplits judges the project's own services.
func (p *Planner) checkOtherUsers(move *plan.MoveData) {
	from := p.FindHost(move.From)

	for _, data := range move.Data {
		isWritten := slices.ContainsFunc(move.UsesOf(data), func(use plan.DataUse) bool { return !use.IsReadOnly })

		for _, c := range from.Containers {
			if isWritten && !p.project.HasService(c.Service(p.project.Name)) && mountsData(from, c, data) {
				p.Refuse("%s: container %s also mounts %s, and would no longer see the writes of %s; remove it first: %s",
					from.Name, c.Name(), plan.Merge(lists.Join, data.String()), lists.Join(move.Services),
					survey.CommandOn(from, lists.CommandLine("docker", "rm", "--force", c.Name())))
			}
		}
	}
}

// checkOtherWriters refuses a move if a running container on a host can write to the data, and is not stopped by the
// move.
func (p *Planner) checkOtherWriters(h *survey.Facts, move *plan.MoveData) {
	for _, container := range h.Containers {
		if !container.Running() || slices.Contains(move.Services, container.Service(p.project.Name)) {
			continue
		}

		for _, data := range move.Data {
			// A service that only reads the data leaves its writer behind in any case.
			isWritten := slices.ContainsFunc(move.UsesOf(data), func(use plan.DataUse) bool { return !use.IsReadOnly })
			if isWritten && slices.ContainsFunc(container.Mounts, func(m survey.Mount) bool { return canWrite(h, m, data) }) {
				p.Refuse("%s: container %s can write to %s, so a copy might miss its writes; "+
					"stop it first, or move its service too",
					h.Name, container.Name(), plan.Merge(lists.Join, data.String()))
			}
		}
	}
}

// canWrite reports whether a container can change some data through one of its mounts on a host.
func canWrite(h *survey.Facts, m survey.Mount, data plan.Data) bool {
	source := locateData(h, project.DataLocation{Volume: m.Name, Path: m.Source}).Source()

	isSameVolume := data.Volume != nil && m.Name == data.Volume.Name
	overlaps := source != "" && project.PathsOverlap(source, data.Source())

	return m.RW && (isSameVolume || overlaps)
}

// adviseMoves adds a last refusal, which has one --move-data command for all services that were refused for leaving
// their data.
func (p *Planner) adviseMoves() {
	if len(p.movable) > 0 {
		p.Refuse("to stop %s, copy the data and start on the new host, run: %s",
			lists.Join(p.movable), p.UpCommand("--move-data", p.movable...))
	}
}
