package placement

import (
	"fmt"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/internal/cnm"
)

// checkMoveDataFlags refuses the values of --move-data that cannot be carried out, wherever the data is.
func (p *dataPlanner) checkMoveDataFlags() {
	for _, name := range p.MoveData {
		switch {
		case slices.Contains(p.LeaveData, name):
			p.refuseAs(cnm.Invalid, "--move-data and --leave-data both name service %q; choose one", name)
		case !slices.Contains(p.Services, name):
			p.refuseAs(cnm.Invalid, "--move-data %s: the command does not start that service; name it, or its profile",
				name)
		case p.Replicated(name):
			p.refuseAs(cnm.Invalid, "--move-data %s: %s gives that service several hosts; give it one", name, FileName)
		case len(p.reachableHostsOf(name)) == 0:
			p.refuse("--move-data %s: its new host is left out", name)
		case p.MoveFrom[name] != "" && (p.findHost(p.MoveFrom[name]) == nil || p.IsPlacedOn(p.MoveFrom[name], name)):
			p.refuseAs(cnm.Invalid, "--move-data %s=%q: want a host that answers, and that %s lists without that service",
				name, p.MoveFrom[name], FileName)
		case p.findDataMove(name) == nil && p.MoveFrom[name] != "" && !p.hasMovedFrom(name, p.findHost(p.MoveFrom[name])):
			p.refuse("--move-data %s=%s: that host has no data of the service", name, p.MoveFrom[name])
		case p.findDataMove(name) == nil:
			p.note("service %q has no data to move", name)
		}
	}
}

// hasMovedFrom reports whether a service has left its data on a host behind, as when a finished move is repeated.
func (p *dataPlanner) hasMovedFrom(service string, h *Facts) bool {
	return slices.ContainsFunc(p.copies, func(entry versions.Copy) bool {
		return entry.Service == service && entry.HostID == h.ID && entry.State == versions.Superseded
	})
}

func (p *dataPlanner) findDataMove(service string) *MoveData {
	for _, move := range p.moves {
		if slices.Contains(move.Services, service) {
			return move
		}
	}

	return nil
}

// findMoveObstacle returns why --move-data cannot take a service's data from a host, or "".
func (p *dataPlanner) findMoveObstacle(from *Facts, s types.ServiceConfig, leftData []dataLocation) string {
	if p.Replicated(s.Name) {
		return "it is to run on several hosts"
	}
	if from.Unlisted {
		return fmt.Sprintf("%s has no line for %s, not even one without services", FileName, from.Name)
	}

	for _, d := range leftData {
		// Only a directory on the host can be copied. Another driver, or options other than a bind, may keep a volume's
		// data elsewhere.
		volume := from.findVolume(d.volume)
		hasLocalDriver := volume != nil && volume.Driver == "local"
		isPlain := hasLocalDriver && (len(volume.Options) == 0 || bindDevice(volume.Options) != "")
		if d.volume != "" && !isPlain {
			return d.describe(from.Paths) + " is not a plain local volume"
		}

		if !p.willMount(s, d, locateData(from, d)) {
			return "the Compose file no longer mounts " + d.describe(from.Paths)
		}
	}

	return ""
}

// willMount reports whether a service's new container mounts a location of data. resolved is the volume or path behind
// that location on the old host. It must match the Compose file too, so that the old host cannot choose where the new
// host writes.
func (p *dataPlanner) willMount(s types.ServiceConfig, location dataLocation, resolved Data) bool {
	if location.isAnonymousVolume() { // the file does not name it, so only the form of its name can be checked
		return resolved.Volume != nil && anonymousName.MatchString(location.volume)
	}

	// With volumes_from, the container has other services' mounts too.
	volumes := slices.Clone(s.Volumes)
	for _, partner := range sharedServicesOf(s) {
		volumes = append(volumes, p.services[partner].Volumes...)
	}

	return slices.ContainsFunc(volumes, func(v types.ServiceVolumeConfig) bool {
		return p.dataLocationOf(v) == location && p.sourcePath(v) == resolved.Path
	})
}

// addMove adds a service to the move between its old and its new host. Services that share data thus stop together.
func (p *dataPlanner) addMove(from *Facts, s types.ServiceConfig, leftData []dataLocation) {
	to := p.reachableHostsOf(s.Name)[0]
	i := slices.IndexFunc(p.moves, func(move *MoveData) bool { return move.From == from.Name && move.To == to.Name })
	if i < 0 {
		i = len(p.moves)
		p.moves = append(p.moves, &MoveData{From: from.Name, To: to.Name})
	}

	move := p.moves[i]
	move.Services = append(move.Services, s.Name)
	for _, d := range leftData {
		data := locateData(from, d)
		move.addData(data)
		move.Uses = append(move.Uses, DataUse{
			Service:    s.Name,
			Location:   p.locationOf(d),
			Source:     data.Source(),
			IsReadOnly: !slices.Contains(p.findMountedData(from, s), d) && p.onlyReads(s, d),
		})
	}
	move.Leftovers = append(move.Leftovers, filter(p.containersOf(to, s.Name), func(c Container) bool {
		return !c.IsPlaceholder()
	})...)

	if slices.ContainsFunc(leftData, dataLocation.isAnonymousVolume) {
		for _, old := range p.containersAfterCleanUp(from, s.Name) {
			move.Placeholders = append(move.Placeholders, p.newPlaceholder(from, old, leftData))
		}
	}
}

// onlyReads reports whether the Compose file lets a service read some data, but not write to it.
func (p *Placement) onlyReads(s types.ServiceConfig, d dataLocation) bool {
	mounts := filter(s.Volumes, func(v types.ServiceVolumeConfig) bool { return p.dataLocationOf(v) == d })

	return len(mounts) > 0 && !slices.ContainsFunc(mounts, holdsData)
}

// locateData returns the volume or path that holds some data on a host. A volume that only binds a directory counts as
// that path.
func locateData(h *Facts, d dataLocation) Data {
	volume := h.findVolume(d.volume)

	switch {
	case volume == nil: // a bind mount
		return Data{Path: d.path}
	case bindDevice(volume.Options) != "":
		return Data{Path: bindDevice(volume.Options)}
	default:
		return Data{Volume: volume}
	}
}

// addData adds a volume or a path to the move, unless a directory of the move contains it. It drops the entries that
// the new one contains.
func (a *MoveData) addData(added Data) {
	if slices.ContainsFunc(a.Data, func(other Data) bool { return mounted.Below(added.Source(), other.Source()) }) {
		return
	}

	a.Data = filter(a.Data, func(other Data) bool { return !mounted.Below(other.Source(), added.Source()) })
	a.Data = append(a.Data, added)
}

// newPlaceholder describes the container that stands in for old on the new host, so that Compose passes the anonymous
// volumes on to its successor. It mounts all the moved data, or Docker would create an empty volume for a VOLUME of the
// image.
func (p *dataPlanner) newPlaceholder(from *Facts, old Container, movedData []dataLocation) Placeholder {
	placeholder := Placeholder{
		Name:   p.RegularName(old),
		Image:  p.ImageOf(old.Service(p.project.Name)),
		Labels: map[string]string{},
	}

	for key, value := range old.Labels {
		if strings.HasPrefix(key, "com.docker.compose.") {
			placeholder.Labels[key] = value
		}
	}
	placeholder.Labels[labelHash] = placeholderHash // matches no settings, so Compose replaces the container

	placeholder.Mounts = filter(old.Mounts, func(m Mount) bool {
		return slices.ContainsFunc(movedData, func(d dataLocation) bool {
			if m.Type == types.VolumeTypeVolume {
				// A volume that only binds a directory moves as a path, so the move does not create it on the new host.
				return d.volume == m.Name && locateData(from, d).Volume != nil
			}
			return m.Name == "" && d.path == m.Source
		})
	})

	return placeholder
}

// planMoveChecks validates --move-data, refuses a move while another container can write to the data on either host,
// and plans a CheckMove for each move.
func (p *dataPlanner) planMoveChecks() Plan {
	p.checkMoveDataFlags()

	for _, move := range p.moves {
		for _, h := range []*Facts{p.findHost(move.From), p.findHost(move.To)} {
			p.checkOtherWriters(h, move)
		}
		p.findReplaceable(move)
		p.addActions(CheckMove{Move: *move})
	}

	return p.take()
}

// findReplaceable decides which copies on the new host a move may set aside: those that the record knows to be stale,
// and all if the user has named the host with the live copy. Nothing else may use them.
func (p *dataPlanner) findReplaceable(move *MoveData) {
	to := p.findHost(move.To)
	move.KeepOld = p.commandToKeep(move.From, move.Services...)
	move.KeepNew = p.commandToKeep("", move.Services...)

	isStale := func(use DataUse) bool {
		d := dataLocation{path: use.Location.Path, volume: use.Location.Volume, target: use.Location.Target}
		isChosenAway := p.MoveFrom[use.Service] != "" && !to.lacks(use.Location)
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
func (p *dataPlanner) isUsedByOthers(h *Facts, move *MoveData, data Data) bool {
	isMountedByOther := slices.ContainsFunc(h.Containers, func(c Container) bool {
		isOther := !slices.Contains(move.Services, c.Service(p.project.Name))
		return isOther && slices.ContainsFunc(c.Mounts, func(m Mount) bool {
			source := locateData(h, dataLocation{volume: m.Name, path: m.Source}).Source()
			return (data.Volume != nil && m.Name == data.Volume.Name) || (source != "" && mounted.Below(source, data.Source()))
		})
	})

	return isMountedByOther || slices.ContainsFunc(p.copies, func(entry versions.Copy) bool {
		_, isInFile := p.services[entry.Service]
		isOthers := isInFile && !slices.Contains(move.Services, entry.Service) && entry.State == versions.Live
		isSameData := slices.ContainsFunc(move.UsesOf(data), func(use DataUse) bool { return use.Location == entry.Location })
		return isOthers && isSameData && entry.HostID == h.ID
	})
}

// checkOtherWriters refuses a move if a running container on a host can write to the data, and is not stopped by the
// move.
func (p *dataPlanner) checkOtherWriters(h *Facts, move *MoveData) {
	for _, container := range h.Containers {
		if !container.Running() || slices.Contains(move.Services, container.Service(p.project.Name)) {
			continue
		}

		for _, data := range move.Data {
			// A service that only reads the data leaves its writer behind in any case.
			isWritten := slices.ContainsFunc(move.UsesOf(data), func(use DataUse) bool { return !use.IsReadOnly })
			if isWritten && slices.ContainsFunc(container.Mounts, func(m Mount) bool { return canWrite(h, m, data) }) {
				p.refuse("%s: container %s can write to %s, so a copy might miss its writes; "+
					"stop it first, or move its service too",
					h.Name, container.Name(), data)
			}
		}
	}
}

// canWrite reports whether a container can change some data through one of its mounts on a host.
func canWrite(h *Facts, m Mount, data Data) bool {
	source := locateData(h, dataLocation{volume: m.Name, path: m.Source}).Source()

	isSameVolume := data.Volume != nil && m.Name == data.Volume.Name
	overlaps := source != "" && pathsOverlap(source, data.Source())

	return m.RW && (isSameVolume || overlaps)
}

// adviseMoves adds a last refusal, which has one --move-data command for all services that were refused for leaving
// their data.
func (p *dataPlanner) adviseMoves() {
	if len(p.movable) > 0 {
		p.refuse("to stop %s, copy the data and start on the new host, run: %s",
			joinWithCommas(p.movable), p.upCommand("--move-data", p.movable...))
	}
}
