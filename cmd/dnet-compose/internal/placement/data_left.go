package placement

import (
	"path/filepath"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
)

// checkMoves refuses to start services on other hosts than those with their data, unless --leave-data or --move-data
// names them.
func (p *dataPlanner) checkMoves() Plan {
	for _, name := range p.All() {
		_, isActive := p.project.Services[name]
		// Once the override is saved, a plain "docker compose up" can start any active service. A rollback saves none.
		mayStart := slices.Contains(p.Services, name) || (isActive && p.Rollback == nil)

		if mayStart && !slices.Contains(p.LeaveData, name) {
			p.checkMove(p.services[name])
		}
	}

	p.adviseMoves()

	return p.take()
}

// checkMove refuses to move a service off a host if it would leave data behind there, unless the data moves too.
func (p *dataPlanner) checkMove(s types.ServiceConfig) {
	placedHosts := p.reachableHostsOf(s.Name)
	if len(placedHosts) == 0 { // it starts nowhere, and its old containers stay
		return
	}

	// A service is established if it has a real container on a host where it is placed. Another host then only loses a
	// replica or an old copy, and there is nothing to move.
	isEstablished := slices.ContainsFunc(placedHosts, func(h *Facts) bool {
		return slices.ContainsFunc(p.containersOf(h, s.Name), func(c Container) bool {
			return c.Hash() != placeholderHash // a placeholder is left by an unfinished --move-data
		})
	})

	for _, h := range p.hostFacts {
		if p.IsPlacedOn(h.Name, s.Name) {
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

// checkDroppedCopy refuses to remove a container with data from a host while its service goes on elsewhere. It only
// warns if the container is a leftover of an earlier move.
func (p *dataPlanner) checkDroppedCopy(h *Facts, service string, leftData []dataLocation) {
	if p.isOldCopy(h, service) {
		p.warn("service %q has moved, so its old copy on %s is removed; its data stays there: %s",
			service, h.Name, describeData(h, leftData))
		return
	}

	p.refuse("service %q would leave its data on %s: %s; keep it on that host, or to leave the data there, run: %s",
		service, h.Name, describeData(h, leftData), p.upCommand("--leave-data", service))
}

// isOldCopy reports whether h has a stale container of a single-host service: the service's new host has a newer
// container, as happens when the service was moved while h was unreachable.
func (p *dataPlanner) isOldCopy(h *Facts, service string) bool {
	if p.Replicated(service) {
		return false
	}

	// checkMove has found a container on both hosts.
	old := p.containersOf(h, service)[0]
	current := p.containersOf(p.reachableHostsOf(service)[0], service)[0]

	// Replicas have the label of a dnet service. Each has live data, whichever of them is older.
	wereReplicas := old.Labels[LabelService] != "" || current.Labels[LabelService] != ""

	return !wereReplicas && old.Created < current.Created
}

// moveOrRefuse handles a service that would start on its new host without leftData, which is on the host from. It adds
// a move if --move-data asks for one and that is possible. Otherwise it refuses the command.
func (p *dataPlanner) moveOrRefuse(from *Facts, s types.ServiceConfig, leftData []dataLocation) {
	// Keep checkPaths from also reporting that the new host lacks these paths.
	for _, d := range leftData {
		if path := locateData(from, d).Path; path != "" {
			p.movingPaths = append(p.movingPaths, path)
		}
	}

	obstacle := p.findMoveObstacle(from, s, leftData)
	if obstacle == "" && slices.Contains(p.MoveData, s.Name) {
		p.addMove(from, s, leftData)
		return
	}

	p.refuse("service %q would leave its data on %s: %s; to start it without that data, add --leave-data %[1]s",
		s.Name, from.Name, describeData(from, leftData))

	if obstacle != "" {
		p.refuse("--move-data cannot move service %q, because %s", s.Name, obstacle)
		return
	}
	addOnce(&p.movable, s.Name) // for adviseMoves
}

// findMountedData returns the volumes and paths to which a service's containers on a host can write. skipAnonymous
// leaves out anonymous volumes, which do not matter if the service only loses a replica.
func (p *dataPlanner) findMountedData(h *Facts, s types.ServiceConfig, skipAnonymous bool) []dataLocation {
	var found []dataLocation
	for _, container := range p.containersOf(h, s.Name) {
		for _, m := range container.Mounts {
			location, isData := p.classifyMount(h, s, m)
			isSkipped := skipAnonymous && location.isAnonymousVolume()
			if isData && !isSkipped {
				found = append(found, location)
			}
		}
	}

	return found
}

// classifyMount describes a container's mount, and reports whether it holds data that stays on the host.
func (p *dataPlanner) classifyMount(h *Facts, s types.ServiceConfig, m Mount) (dataLocation, bool) {
	declared := filter(s.Volumes, func(v types.ServiceVolumeConfig) bool {
		return filepath.Clean(v.Target) == m.Destination && v.Source != ""
	})

	// holdsHostLocalData is false for any read-only mount too. But if the file has only now made the mount read-only,
	// the container may have written to it.
	isRemoteOrTemporary := len(declared) > 0 && !declared[0].ReadOnly && !p.holdsHostLocalData(declared[0])
	if !m.RW || isRemoteOrTemporary {
		return dataLocation{}, false
	}

	if m.Type != types.VolumeTypeVolume {
		return dataLocation{path: m.Source}, m.Type == types.VolumeTypeBind && !isSystemPath(m.Source)
	}

	// A named volume that the file no longer mounts here still has Compose's label.
	volume := h.findVolume(m.Name)
	isNamedVolume := len(declared) > 0 || (volume != nil && volume.Labels[LabelProject] != "")
	if isNamedVolume {
		return dataLocation{volume: m.Name}, true
	}

	return dataLocation{volume: m.Name, target: m.Destination}, true // a target marks the volume as anonymous
}

// findUnmountedData returns the data on a host that a service without containers has probably used, as after down.
func (p *dataPlanner) findUnmountedData(h *Facts, s types.ServiceConfig) []dataLocation {
	placedHosts := p.reachableHostsOf(s.Name)

	var found []dataLocation
	for _, v := range s.Volumes {
		location := p.dataLocationOf(v)
		existsOn := func(h *Facts) bool {
			return p.hasVolume(h, v) || h.Paths[location.path] == Directory || h.Paths[location.path] == File
		}
		isNamedData := v.Source != "" && p.holdsHostLocalData(v)
		if !isNamedData || !existsOn(h) || p.isProjectsOwnPath(h, s.Name, location.path) {
			continue
		}

		// The data may belong to another service that is placed on this host and has the same mount. Assume
		// so if the project has containers here, or if this service has a copy where it is placed.
		isShared := slices.Contains(p.hostsOfServices(p.sharesSource(v)), h.Name)
		hostRunsProject := len(h.Services(p.project.Name)) > 0
		belongsToOtherService := isShared && (hostRunsProject || slices.ContainsFunc(placedHosts, existsOn))
		if !belongsToOtherService {
			found = append(found, location)
		}
	}

	return found
}

// isProjectsOwnPath reports whether a writable path on a host is part of the project's files, rather than data that a
// service has left there.
func (p *dataPlanner) isProjectsOwnPath(h *Facts, service, path string) bool {
	if path == "" { // the data is a volume
		return false
	}

	// A local path counts as the project's unless the user wants it moved. That is safe if the service's new hosts have
	// reported their paths, because checkPaths then refuses a host that lacks it.
	if h.IsLocal {
		canCheckNewHosts := !slices.ContainsFunc(p.reachableHostsOf(service), func(placed *Facts) bool {
			return placed.Paths == nil
		})
		return canCheckNewHosts && !slices.Contains(p.MoveData, service)
	}

	// A directory with the same files as the local one is just another checkout.
	return h.Files != nil && p.localFiles != nil && mounted.Same(p.localFiles, h.Files, path)
}
