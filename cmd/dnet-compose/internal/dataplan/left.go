package dataplan

import (
	"path/filepath"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// hostData is the data that a service has on a host where it is not placed.
type hostData struct {
	host      *survey.Facts
	locations []project.DataLocation
	// isCertain is true if a container or the record shows that the service has used it.
	isCertain bool
}

// listLeftData returns the live data that a service has on the hosts where it is not placed, or only on the host that
// --move-data names.
func (p *Planner) listLeftData(s types.ServiceConfig, staysInPlace bool) []hostData {
	source := p.MoveFrom[s.Name]

	var left []hostData
	for _, h := range p.Hosts {
		if p.project.IsPlacedOn(h.Name, s.Name) || (source != "" && source != h.Name) {
			continue
		}
		if data := p.findLeftData(h, s, staysInPlace); len(data.locations) > 0 {
			left = append(left, data)
		}
	}

	return left
}

// findLeftData returns the live data that a service has on a host where it is not placed. If the service stays in
// place on its other hosts, only the named data of a container that is to be removed counts.
func (p *Planner) findLeftData(h *survey.Facts, s types.ServiceConfig, staysInPlace bool) hostData {
	data := hostData{host: h}

	switch {
	case h.HasContainerOn(p.project, s.Name):
		mounts := lists.Filter(findMountedData(p.project, h, s), func(d project.DataLocation) bool { return !staysInPlace || !d.IsAnonymousVolume() })
		data.locations = lists.Filter(mounts, func(d project.DataLocation) bool { return !p.isLeftBehind(h, s.Name, d) })
		data.isCertain = true

		if len(mounts) > 0 && len(data.locations) == 0 && h.HasRealContainerOn(p.project, s.Name) && !p.createsNoContainer() {
			p.noteOldCopy(h, s.Name, mounts)
		}
	case !staysInPlace:
		data.locations = p.findUnmountedData(h, s)
		data.isCertain = slices.ContainsFunc(data.locations, func(d project.DataLocation) bool { return p.findCopy(h, s.Name, d) != nil })
	}

	if !staysInPlace && !p.project.Replicated(s.Name) {
		data.locations = append(data.locations, p.findReadOnlyVolumes(data, s)...)
	}

	return data
}

// isLeftBehind reports whether a container on a host mounts data that its service has gone on without. The record says
// so, but is not believed if this is the service's only container: a program that does not keep the record, such as
// plain Compose, has then started it.
func (p *Planner) isLeftBehind(h *survey.Facts, service string, d project.DataLocation) bool {
	isStoppedByMove := slices.ContainsFunc(h.ContainersOf(p.project, service), func(c survey.Container) bool {
		return c.IsPlaceholder() || c.Name() != survey.TrimMovingName(c.Name())
	})
	hasSuccessor := slices.ContainsFunc(p.Hosts, func(other *survey.Facts) bool {
		return other != h && other.HasRealContainerOn(p.project, service)
	})

	return p.findStaleCopy(h, service, d) != nil && (isStoppedByMove || hasSuccessor)
}

func describeData(h *survey.Facts, data []project.DataLocation) string {
	var names []string
	for _, d := range data {
		lists.AddOnce(&names, describeLocation(d, h.Paths))
	}
	slices.Sort(names)

	return lists.Join(names)
}

func (p *Planner) noteOldCopy(h *survey.Facts, service string, data []project.DataLocation) {
	p.Note("service %q has moved, so its old container on %s is removed; its data stays there: %s",
		service, h.Name, describeData(h, data))
}

// checkDroppedCopy refuses to remove a container with data from a host while its service goes on elsewhere.
func (p *Planner) checkDroppedCopy(left hostData, s types.ServiceConfig) {
	h := left.host

	// checkService has found a container on both hosts, unless the service has several.
	old := h.ContainersOf(p.project, s.Name)[0]
	current := append(p.reachableHostsOf(s.Name)[0].ContainersOf(p.project, s.Name), old)[0]

	// Replicas have the label of a dnet service. Each has live data, whichever of them is older.
	areReplicas := p.project.Replicated(s.Name) || old.Labels[project.LabelService] != "" || current.Labels[project.LabelService] != ""
	isRecorded := slices.ContainsFunc(left.locations, func(d project.DataLocation) bool { return p.findCopy(h, s.Name, d) != nil })

	switch {
	case areReplicas:
		p.Refuse("service %q would leave its data on %s: %s; keep it on that host, or to leave the data there, run: %s",
			s.Name, h.Name, describeData(h, left.locations), p.UpCommand("--leave-data", s.Name))
	case !isRecorded && old.Created < current.Created: // a command without the record has moved the service while h was unreachable
		p.noteOldCopy(h, s.Name, left.locations)
	default:
		p.refuseToGuess(s, []hostData{left})
	}
}

// moveOrRefuse handles a service that would start on its new host without leftData, which is on the host from. It adds
// a move if --move-data asks for one and that is possible. Otherwise it refuses the command.
func (p *Planner) moveOrRefuse(from *survey.Facts, s types.ServiceConfig, leftData []project.DataLocation) {
	p.addMovingPaths(from, leftData)

	obstacle := p.findMoveObstacle(from, s, leftData)
	if obstacle == "" && slices.Contains(p.MoveData, s.Name) {
		p.addMove(from, s, leftData)
		return
	}

	p.Refuse("service %q would leave its data on %s: %s; to start it without that data, %s",
		s.Name, from.Name, describeData(from, leftData), p.adviseLeaving(s.Name))

	if obstacle != "" {
		p.Refuse("--move-data cannot move service %q, because %s", s.Name, obstacle)
		return
	}
	lists.AddOnce(&p.movable, s.Name) // for adviseMoves
}

// addMovingPaths keeps CheckPaths from also reporting that a service's new host lacks the paths of its data.
func (p *Planner) addMovingPaths(from *survey.Facts, leftData []project.DataLocation) {
	for _, d := range leftData {
		if path := locateData(from, d).Path; path != "" {
			p.MovingPaths = append(p.MovingPaths, path)
		}
	}
}

// findMountedData returns the volumes and paths to which a service's containers on a host can write.
func findMountedData(p *project.Project, h *survey.Facts, s types.ServiceConfig) []project.DataLocation {
	var found []project.DataLocation
	for _, container := range h.ContainersOf(p, s.Name) {
		for _, m := range container.Mounts {
			if location, isData := classifyMount(p, h, s, m); isData && !slices.Contains(found, location) {
				found = append(found, location)
			}
		}
	}

	return found
}

// findReadOnlyVolumes returns the volumes that a service mounts with ":ro", and that it would lose by leaving a host.
// If another service fills such a volume, it only goes along with --move-data.
func (p *Planner) findReadOnlyVolumes(left hostData, s types.ServiceConfig) []project.DataLocation {
	to := p.reachableHostsOf(s.Name)[0]
	hasRunThere := left.host.HasContainerOn(p.project, s.Name) || len(left.locations) > 0

	var found []project.DataLocation
	for _, v := range lists.Filter(s.Volumes, p.project.IsReadOnlyVolume) {
		d := p.project.DataLocationOf(v)
		isUsable := func(h *survey.Facts) bool { return h.HasVolume(p.project, v) && p.findStaleCopy(h, s.Name, d) == nil }
		isWanted := !p.project.HasWriter(v) || (hasRunThere && slices.Contains(p.MoveData, s.Name))

		// Of several hosts with the volume, the service's own comes first.
		isOwnHost := hasRunThere || p.findCopy(left.host, s.Name, d) != nil || !p.hasRunAnywhere(s.Name)
		if isWanted && isOwnHost && isUsable(left.host) && !isUsable(to) && !slices.Contains(left.locations, d) {
			found = append(found, d)
		}
	}

	return found
}

// hasRunAnywhere reports whether a container or the record shows where a service has run.
func (p *Planner) hasRunAnywhere(service string) bool {
	return p.HasContainerAnywhere(p.project, service) || len(p.listLiveCopies(service)) > 0
}

// classifyMount describes a container's mount, and reports whether it holds data that stays on the host.
func classifyMount(p *project.Project, h *survey.Facts, s types.ServiceConfig, m survey.Mount) (project.DataLocation, bool) {
	declared := lists.Filter(s.Volumes, func(v types.ServiceVolumeConfig) bool {
		return filepath.Clean(v.Target) == m.Destination && v.Source != ""
	})

	// HoldsHostLocalData is false for any read-only mount too. But if the file has only now made the mount read-only,
	// the container may have written to it.
	isRemoteOrTemporary := len(declared) > 0 && !declared[0].ReadOnly && !p.HoldsHostLocalData(declared[0])
	if !m.RW || isRemoteOrTemporary || p.CountsAsReadOnly(m.Source) {
		return project.DataLocation{}, false
	}

	if m.Type != types.VolumeTypeVolume {
		return project.DataLocation{Path: m.Source}, m.Type == types.VolumeTypeBind && !project.IsSystemPath(m.Source) && !project.IsHostSetting(m.Source)
	}

	// A named volume that the file no longer mounts here still has Compose's label.
	volume := h.FindVolume(m.Name)
	isNamedVolume := len(declared) > 0 || (volume != nil && volume.Labels[project.LabelProject] != "")
	if isNamedVolume {
		return project.DataLocation{Volume: m.Name}, true
	}

	return project.DataLocation{Volume: m.Name, Target: m.Destination}, true // a target marks the volume as anonymous
}

// findUnmountedData returns the data on a host that a service without containers has used, as after down. Where the
// record does not say so, it returns the data that the service has probably used.
func (p *Planner) findUnmountedData(h *survey.Facts, s types.ServiceConfig) []project.DataLocation {
	known := append(p.guessCopies(h, s), p.listLiveCopies(s.Name)...)
	declared := lists.Map(lists.Filter(p.project.ListDataMounts(s), project.HoldsData), p.project.DataLocationOf)

	return lists.Filter(declared, func(d project.DataLocation) bool {
		return slices.ContainsFunc(known, func(entry versions.Copy) bool {
			return entry.HostID == h.ID && entry.Location == p.project.LocationOf(d) && !h.LacksData(entry.Location)
		})
	})
}
