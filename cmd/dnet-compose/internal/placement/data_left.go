package placement

import (
	"path/filepath"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
)

// checkMoves checks the services that could start away from their data. Once the command has saved its override, a plain
// "docker compose up" could do that to any active service. A rollback saves none.
func (p *planner) checkMoves() {
	for _, name := range p.All() {
		_, isActive := p.project.Services[name]
		mayStart := slices.Contains(p.Services, name) || (isActive && p.Rollback == nil)

		if mayStart && !slices.Contains(p.LeaveData, name) {
			p.checkMove(p.services[name])
		}
	}

	p.adviseMoves()
}

// checkMove refuses to move a service off a host if it would leave data behind there, unless the data moves too.
func (p *planner) checkMove(s types.ServiceConfig) {
	placedHosts := p.reachableHostsOf(s.Name)
	if len(placedHosts) == 0 {
		return
	}

	// A service that is established on one of its hosts only loses a replica, or an old copy.
	isEstablished := slices.ContainsFunc(placedHosts, func(h *Facts) bool {
		return slices.ContainsFunc(p.containersOf(h, s.Name), func(one Container) bool { return one.Hash() != placeholderHash })
	})

	for _, h := range p.Hosts {
		if p.Runs(h.Name, s.Name) {
			continue
		}

		var left []dataLocation
		if p.hasContainerOn(h, s.Name) {
			left = p.findMountedData(h, s, isEstablished)
		} else if !isEstablished {
			left = p.findUnmountedData(h, s)
		}

		if len(left) > 0 && isEstablished {
			p.checkDroppedCopy(h, s.Name, left)
		} else if len(left) > 0 {
			p.moveOrRefuse(h, s, left)
		}
	}
}

func describeData(h *Facts, data []dataLocation) string {
	var names []string
	for _, d := range data {
		addOnce(&names, d.describe(h.Paths))
	}
	slices.Sort(names)

	return joinWithCommas(names)
}

// checkDroppedCopy judges the removal of a container with data, while its service has containers elsewhere.
func (p *planner) checkDroppedCopy(h *Facts, service string, left []dataLocation) {
	if p.isOldCopy(h, service) {
		p.warn("service %q has moved, so its old copy on %s is removed; its data stays there: %s", service, h.Name, describeData(h, left))
		return
	}

	p.refuse("service %q would leave its data on %s: %s; keep it on that host, or to leave the data there, run: %s",
		service, h.Name, describeData(h, left), p.upCommand("--leave-data", service))
}

// isOldCopy reports whether h has a stale container of a single-host service: the service's new host has a newer
// container, as happens when the service was moved while h was unreachable.
func (p *planner) isOldCopy(h *Facts, service string) bool {
	if p.Replicated(service) {
		return false
	}

	old := p.containersOf(h, service)[0]
	current := p.containersOf(p.reachableHostsOf(service)[0], service)[0]
	wereReplicas := old.Labels[LabelService] != "" || current.Labels[LabelService] != ""

	return !wereReplicas && old.Created < current.Created
}

// moveOrRefuse handles a service that would start afresh on its new host.
func (p *planner) moveOrRefuse(from *Facts, s types.ServiceConfig, left []dataLocation) {
	for _, d := range left {
		if path := locateData(from, d).Path; path != "" {
			p.movingPaths = append(p.movingPaths, path)
		}
	}

	obstacle := p.findMoveObstacle(from, s, left)
	if obstacle == "" && slices.Contains(p.MoveData, s.Name) {
		p.addMove(from, s, left)
		return
	}

	p.refuse("service %q would leave its data on %s: %s; to start it without that data, add --leave-data %[1]s",
		s.Name, from.Name, describeData(from, left))

	if obstacle != "" {
		p.refuse("--move-data cannot move service %q, because %s", s.Name, obstacle)
		return
	}
	addOnce(&p.movable, s.Name)
}

// findMountedData returns what a service's containers on a host write to. That includes anonymous volumes, unless the
// service only loses a replica.
func (p *planner) findMountedData(h *Facts, s types.ServiceConfig, isEstablished bool) []dataLocation {
	var found []dataLocation
	for _, container := range p.containersOf(h, s.Name) {
		for _, m := range container.Mounts {
			d, isData := p.classifyMount(h, s, m)
			if isData && (d.target == "" || !isEstablished) {
				found = append(found, d)
			}
		}
	}

	return found
}

// classifyMount describes a container's mount, and reports whether it holds data that stays on the host.
func (p *planner) classifyMount(h *Facts, s types.ServiceConfig, m Mount) (dataLocation, bool) {
	declared := filter(s.Volumes, func(v types.ServiceVolumeConfig) bool {
		return filepath.Clean(v.Target) == m.Destination && v.Source != ""
	})

	isElsewhere := len(declared) > 0 && !declared[0].ReadOnly && !p.holdsHostLocalData(declared[0])
	if !m.RW || isElsewhere {
		return dataLocation{}, false
	}

	if m.Type != types.VolumeTypeVolume {
		return dataLocation{path: m.Source}, m.Type == types.VolumeTypeBind && !isSystemPath(m.Source)
	}

	volume := h.findVolume(m.Name)
	if len(declared) > 0 || (volume != nil && volume.Labels[LabelProject] != "") {
		return dataLocation{volume: m.Name}, true
	}

	return dataLocation{volume: m.Name, target: m.Destination}, true
}

// findUnmountedData returns the data on a host that a service without containers has probably used, as after down.
func (p *planner) findUnmountedData(h *Facts, s types.ServiceConfig) []dataLocation {
	placedHosts := p.reachableHostsOf(s.Name)

	var found []dataLocation
	for _, v := range s.Volumes {
		d := p.dataLocationOf(v)
		exists := func(h *Facts) bool {
			return p.hasVolume(h, v) || h.Paths[d.path] == Directory || h.Paths[d.path] == File
		}
		if v.Source == "" || !p.holdsHostLocalData(v) || !exists(h) || p.isProjectsOwnPath(h, s.Name, d.path) {
			continue
		}

		// The data may belong to another service that is placed on this host and has the same mount.
		isShared := slices.Contains(p.hostsOfServices(sharesSource(v)), h.Name)
		isOthers := isShared && (len(h.Services(p.project.Name)) > 0 || slices.ContainsFunc(placedHosts, exists))
		if !isOthers {
			found = append(found, d)
		}
	}

	return found
}

// isProjectsOwnPath reports whether a writable path on a host is part of the project's files, rather than data that a
// service has left there.
func (p *planner) isProjectsOwnPath(h *Facts, service, path string) bool {
	if path == "" {
		return false
	}

	if h.Here { // checkPaths refuses if the new host lacks it, provided that host can be asked
		canAsk := !slices.ContainsFunc(p.reachableHostsOf(service), func(home *Facts) bool { return home.Paths == nil })
		return canAsk && !slices.Contains(p.MoveData, service)
	}

	// A directory with the same files as the local one is just another checkout.
	return h.Files != nil && p.Files != nil && mounted.Same(p.Files, h.Files, path)
}
