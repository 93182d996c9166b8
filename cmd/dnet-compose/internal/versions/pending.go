package versions

import (
	"maps"
	"slices"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
)

// PendingDeployment is a deployment that has begun. The hosts store it before a container changes, so that the next command
// can settle it if this one is killed.
type PendingDeployment struct {
	Deployment
	// Next has the version that each of the command's services is to get.
	Next map[string]*Version `json:"next"`
	// Healthy lists the services whose replicas all ran their current version, and were healthy, when the command
	// began.
	Healthy []string `json:"healthy,omitempty"`
	// NewFiles lists the services whose containers are to get other files. Unlike a version, that includes secrets.
	NewFiles []string `json:"new_files,omitempty"`
	// Settings has the checksums of the settings that new containers get, by the ID of the host and by service. It stands in for
	// Record.NoteSettings if the command is killed.
	Settings map[string]map[string]string `json:"settings,omitempty"`
	// HostIDs lists the hosts that the command can change.
	HostIDs []string `json:"host_ids"`
	// KeepsContainers is true if the command may succeed although a container keeps another version.
	KeepsContainers bool `json:"keeps_containers,omitempty"`
	// IsRollback is true if the command returns to previous versions. That does not count as a change.
	IsRollback bool `json:"is_rollback,omitempty"`
}

// Outcome is how a deployment has ended.
type Outcome struct {
	Succeeded bool
	// Containers has the containers of the hosts that have answered, by the ID of the host.
	Containers map[string]Containers
	// GotFiles lists, by the ID of the host, the services whose mounted files were put in place there.
	GotFiles map[string][]string
	// FirstStarts has, by service and by the ID of the host, when the command first started a container on the service's
	// data. It is nil if the command was killed.
	FirstStarts map[string]map[string]time.Time
	// Running and Completed list the services that the command has found running and healthy, or run to their end.
	Running, Completed []string
}

// Begin notes a deployment, and the containers that the hosts have before it.
func (r *Record) Begin(pending PendingDeployment, found map[string]Containers) {
	pending.HostIDs = slices.Sorted(maps.Keys(found))
	r.Pending = &pending
	maps.Copy(r.Hosts, found)
}

// Settle ends the record's deployment, if it has one, and returns the services that the deployment has changed. Whether it has
// changed a service follows from the containers, and not from the text of the definition, which depends on the release
// of Compose. Stopping, starting or scaling an unchanged version is no change.
func (r *Record) Settle(outcome Outcome) (changed []string) {
	pending := r.Pending
	if pending == nil {
		return nil
	}

	outcome.Containers = maps.Clone(outcome.Containers)
	maps.DeleteFunc(outcome.Containers, func(id string, _ Containers) bool { return !slices.Contains(pending.HostIDs, id) })

	for _, service := range slices.Sorted(maps.Keys(pending.Next)) {
		if r.settleService(service, outcome) {
			changed = append(changed, service)
		}
	}
	changed = append(changed, r.findRemoved(outcome)...)
	r.settleSettings(outcome)

	r.Pending = nil
	for _, id := range pending.HostIDs {
		r.Hosts[id] = outcome.Containers[id]
	}

	r.forgetUnusedSettings()

	if len(changed) > 0 && !pending.IsRollback {
		r.LastDeployment = &Deployment{Time: pending.Time, Commit: pending.Commit, Services: changed}
	}

	return changed
}

// findRemoved returns the services that are not in the deployment, and whose containers it has removed as orphans.
func (r *Record) findRemoved(outcome Outcome) []string {
	var removed []string
	for id, now := range outcome.Containers {
		for service := range r.Hosts[id] {
			if r.Pending.Next[service] == nil && len(now[service]) == 0 {
				removed = append(removed, service)
			}
		}
	}
	slices.Sort(removed)

	return slices.Compact(removed)
}

// effect is what a deployment has done to the containers of one service.
type effect struct {
	// replicas has the containers that run the next version, by the ID of their host.
	replicas map[string][]string
	// earlier is the version that these containers ran before, if they have stayed.
	earlier *Version

	hasReplaced, hasGainedHost, hasLostHost, hasBroughtFiles bool
}

// findEffect compares the containers of a service before and after the deployment. The replicas of one version can have
// several fingerprints on a host, because the hash of a container depends on the release of Compose that has created it.
func (r *Record) findEffect(service string, outcome Outcome) effect {
	next := r.Pending.Next[service]
	found := effect{replicas: map[string][]string{}}

	for _, id := range slices.Sorted(maps.Keys(outcome.Containers)) {
		before := r.Hosts[id][service]
		now := outcome.Containers[id][service]
		isFresh := hasOthers(now, before)

		stayed := lists.Intersect(now, before)
		ran := r.Of(service).findVersionOn(id, stayed)
		hasScaledUp := outcome.Succeeded && next.hasDefinitionOf(ran) && len(stayed) == len(before)

		found.hasReplaced = found.hasReplaced || (isFresh && len(before) > 0 && !hasScaledUp)
		found.hasGainedHost = found.hasGainedHost || (isFresh && len(before) == 0)
		found.hasLostHost = found.hasLostHost || (len(now) == 0 && len(before) > 0)
		found.hasBroughtFiles = found.hasBroughtFiles ||
			(slices.Contains(r.Pending.NewFiles, service) && slices.Contains(outcome.GotFiles[id], service))
		if len(now) == 0 {
			continue
		}

		isUpToDate := r.Pending.leavesUpToDate(service, id, ran, outcome)
		if isUpToDate || (isFresh && len(now) == 1) {
			found.replicas[id] = now
		}
		if isUpToDate && ran != nil {
			found.earlier = ran
		}
	}

	return found
}

// leavesUpToDate reports whether the containers that a service has kept on a host run its next version. ran is the version
// that they ran before the deployment, or nil.
func (p *PendingDeployment) leavesUpToDate(service, hostID string, ran *Version, outcome Outcome) bool {
	if outcome.Succeeded && !p.KeepsContainers { // or Compose would have replaced them
		return true
	}

	next := p.Next[service]

	return next.Equal(ran) || (next.hasDefinitionOf(ran) && slices.Contains(outcome.GotFiles[hostID], service))
}

// findVersionOn returns the version that some containers on a host run, or nil.
func (h *ServiceVersions) findVersionOn(hostID string, fingerprints []string) *Version {
	for _, version := range []*Version{h.Current, h.Previous} {
		if version.RunsOn(hostID, fingerprints) {
			return version
		}
	}

	return nil
}

// changesService reports whether the deployment has changed a service, given its effect.
func (r *Record) changesService(service string, found effect, outcome Outcome) bool {
	recorded, next := r.Of(service), r.Pending.Next[service]

	hasNewFiles := recorded.Current != nil && len(found.replicas) > 0 && !slices.Equal(recorded.Current.Mounts, next.Mounts)
	// A failed command counts even if it has left no trace, or a rollback would undo the deployment before it.
	hasTriedVersion := !next.Equal(recorded.Current) && (found.hasGainedHost || (!outcome.Succeeded && !r.Pending.IsRollback))
	hasMoved := found.hasGainedHost && found.hasLostHost

	return found.hasReplaced || found.hasBroughtFiles || hasMoved || hasNewFiles || hasTriedVersion
}

// settleService updates the versions of one of the deployment's services, and reports whether the service has changed.
func (r *Record) settleService(service string, outcome Outcome) (isChanged bool) {
	recorded := r.Of(service)
	next := r.Pending.Next[service]
	found := r.findEffect(service, outcome)

	isChanged = r.changesService(service, found, outcome)
	if !isChanged && len(found.replicas) == 0 {
		return false
	}

	isSame := next.Equal(recorded.Current)
	next.Replicas = found.replicas
	if next.Equal(recorded.Previous) { // a host that was left out may still run the version that returns
		next.keepAbsentReplicas(recorded.Previous, outcome)
	}

	if recorded.Current != nil && slices.Contains(r.Pending.Healthy, service) {
		recorded.Current.HasWorked = true
		if isChanged {
			recorded.Previous = recorded.Current
		}
	}

	if isChanged && !r.Pending.IsRollback {
		recorded.noteTried(service, outcome)
	}

	if isSame {
		next.inherit(recorded.Current, outcome)
	} else if !isChanged && found.earlier != nil {
		next.inherit(found.earlier, outcome)
	}

	next.noteOutcome(service, outcome)
	recorded.Current = next
	r.Services[service] = recorded

	return isChanged
}

// noteTried updates Tried after a deployment has changed a service. Current must still be the version from before it.
func (h *ServiceVersions) noteTried(service string, outcome Outcome) {
	if h.Current != nil && h.Current.Equal(h.Previous) {
		h.Tried = map[string]time.Time{}
	}

	// Containers that a successful command has not started can be started unseen.
	if outcome.FirstStarts == nil || (outcome.Succeeded && len(outcome.FirstStarts[service]) == 0) {
		h.Tried = nil
	}

	for id, at := range outcome.FirstStarts[service] {
		if _, isKnown := h.Tried[id]; !isKnown && h.Tried != nil {
			h.Tried[id] = at
		}
	}
}

// noteOutcome records whether a command has left the version of a service running, or has seen it complete.
func (v *Version) noteOutcome(service string, outcome Outcome) {
	v.IsJob = v.IsJob || slices.Contains(outcome.Completed, service)
	v.HasWorked = v.HasWorked || slices.Contains(outcome.Running, service)
}

// inherit gives v the time, the commit and the health of the version same, whose containers the deployment has left as they
// were. Otherwise an up that changes nothing would make a working version look new and untested.
func (v *Version) inherit(same *Version, outcome Outcome) {
	if v.Equal(same) { // its tag and its kept files stay valid
		v.ID = same.ID
	}
	v.Deployed = same.Deployed
	v.Commit = same.Commit
	v.IsJob = v.IsJob || same.IsJob
	v.HasWorked = same.HasWorked
	v.keepAbsentReplicas(same, outcome)
}

// keepAbsentReplicas adds the replicas that an equal version has on the hosts that have not answered.
func (v *Version) keepAbsentReplicas(same *Version, outcome Outcome) {
	for id, fingerprints := range same.Replicas {
		if _, hasAnswered := outcome.Containers[id]; !hasAnswered {
			v.Replicas[id] = fingerprints
		}
	}
}
