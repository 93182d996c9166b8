// Package versions keeps the record from which dnet compose rolls a project back, and decides what may go back. It
// reads no file and asks no host.
package versions

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"maps"
	"slices"
)

// format is the version of a stored record.
const format = 1

// noDeployment is History.Deployment for a service whose last change has been undone. Deployments count from 1.
const noDeployment = 0

// ErrNewerFormat means that a later release has written a record, which this one must leave alone.
var ErrNewerFormat = errors.New("a later release of dnet has written it")

// Record has the recent versions of a project's services. Only the deploying host has it. It holds the services'
// environment, and so their secrets.
type Record struct {
	Format int `json:"format"`
	// ID is random. Each host notes the ID of the record whose owner has last deployed there.
	ID string `json:"id"`
	// Deployment numbers the last deployment that has changed something.
	Deployment int                 `json:"deployment"`
	Services   map[string]*History `json:"services"`
	// Hosts has an entry for each host that has noted ID, by the host's own ID. The entry has the containers that the
	// last command has left there. It is nil if that command was cut off.
	Hosts map[string]Containers `json:"hosts"`
}

// Containers identifies the settings and the image of each container on a host, by service.
type Containers map[string][]string

// History has the versions of one service.
type History struct {
	// Good has the last two versions that were found healthy, the older first.
	Good []*Version `json:"good"`
	// Attempt is a version that some hosts may run in the place of the last good one, or nil.
	Attempt *Version `json:"attempt,omitempty"`
	// RolledBack is true from a rollback until the next deployment.
	RolledBack bool `json:"rolled_back,omitempty"`
	// Deployment is the number of the last deployment that has changed the service.
	Deployment int `json:"deployment"`
}

// NewRecord returns an empty record with a new ID.
func NewRecord() *Record {
	return &Record{Format: format, ID: rand.Text(), Services: map[string]*History{}, Hosts: map[string]Containers{}}
}

// Parse decodes a stored record. Without data, it returns a new one.
func Parse(data []byte) (*Record, error) {
	if len(data) == 0 {
		return NewRecord(), nil
	}

	var record Record
	err := json.Unmarshal(data, &record)

	switch {
	case record.Format > format: // checked first, because a newer format may be the cause of err
		return nil, ErrNewerFormat
	case err != nil:
		return nil, err
	case !record.isComplete():
		return nil, errors.New("it is incomplete")
	default:
		return &record, nil
	}
}

// isComplete reports whether a decoded record has all the fields that the other methods rely on.
func (r *Record) isComplete() bool {
	isBroken := func(v *Version) bool { return v == nil || v.Definition == nil || v.Replicas == nil }

	for _, history := range r.Services {
		if history == nil || slices.ContainsFunc(history.Good, isBroken) {
			return false
		}
	}

	return r.Format == format && r.ID != "" && r.Services != nil && r.Hosts != nil
}

// Of returns a service's history, which is empty if the record has none.
func (r *Record) Of(service string) *History {
	return cmp.Or(r.Services[service], &History{})
}

// Begin notes the versions that a deployment is about to roll out, by service. Each that differs from its service's
// last good version becomes that service's attempt. If any does, Begin counts a new deployment, and returns true.
func (r *Record) Begin(next map[string]*Version) (isNew bool) {
	for service, version := range next {
		// For a new service, Of returns a history that is not in the record yet.
		history := r.Of(service)
		r.Services[service] = history

		if good := history.LastGood(); good != nil && good.ID == version.ID {
			continue
		}

		history.Attempt = version
		history.RolledBack = false
		history.Deployment = r.Deployment + 1
		isNew = true
	}

	if isNew {
		r.Deployment++
	}

	return isNew
}

// LastChanged returns the services that the last deployment has given another version.
func (r *Record) LastChanged() []string {
	var services []string
	for _, service := range slices.Sorted(maps.Keys(r.Services)) {
		if r.Services[service].Deployment == r.Deployment {
			services = append(services, service)
		}
	}

	return services
}

// FindForeign returns the services that someone else has deployed to a host: among the containers found there now, they
// have one that the last command with this record did not leave.
func (r *Record) FindForeign(hostID string, found Containers) []string {
	recorded := r.Hosts[hostID]
	if recorded == nil { // the host is new, or the last command was cut off
		return nil
	}

	var services []string
	for service, containers := range found {
		isUnrecorded := func(container string) bool { return !slices.Contains(recorded[service], container) }
		if slices.ContainsFunc(containers, isUnrecorded) {
			services = append(services, service)
		}
	}

	return services
}

// LastGood returns the last version that was found healthy, or nil.
func (h *History) LastGood() *Version {
	if len(h.Good) == 0 {
		return nil
	}

	return h.Good[len(h.Good)-1]
}

// Confirm notes that a version runs and is healthy. Afterwards LastGood has its ID.
func (h *History) Confirm(version *Version) {
	if last := h.LastGood(); last == nil {
		h.Good = []*Version{version}
	} else if last.ID != version.ID {
		h.Good = []*Version{last, version}
	}

	// Once its change is undone, the service no longer counts among those that the last deployment has changed.
	userUndidAttempt := h.Attempt != nil && h.Attempt.ID != version.ID
	if userUndidAttempt || h.RolledBack {
		h.Deployment = noDeployment
	}

	h.Attempt = nil
	h.RolledBack = false
}

// FindRollback returns the version that a rollback leaves, and the one to which it returns. to is nil if there is no
// earlier version. After a rollback both are the same, so that repeating the command goes no further back.
func (h *History) FindRollback() (from, to *Version) {
	switch {
	case h.Attempt != nil:
		return h.Attempt, h.LastGood()
	case h.RolledBack:
		return h.LastGood(), h.LastGood()
	case len(h.Good) == 2:
		return h.Good[1], h.Good[0]
	default:
		return h.LastGood(), nil
	}
}

// BeginRollback makes the rollback's target the last good version, unless it is already, and demotes the current
// version to an attempt. So if the rollback is interrupted, the next one has the same target.
func (h *History) BeginRollback() {
	from, to := h.FindRollback()
	if to != h.LastGood() {
		h.Attempt = from
		h.Good = []*Version{to}
	}
}

// FinishRollback notes that the last good version runs again.
func (h *History) FinishRollback() {
	h.Attempt = nil
	h.RolledBack = true
}
