package recorder

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/override"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// sumPlannedSettings returns the value for PendingDeployment.Settings.
func (r *Recorder) sumPlannedSettings() map[string]map[string]string {
	planned := map[string]map[string]string{}
	for _, h := range r.fleet.Hosts {
		planned[h.ID] = map[string]string{}

		for _, service := range r.Project.ServicesOn(h.Name, r.Request.Services) {
			if settings, err := r.Plan.Overrides.DescribeSettings(&h.Facts, service); err == nil {
				planned[h.ID][service] = r.record.SumSettings(settings)
			}
		}
	}

	return planned
}

// noteSettings records the settings of the containers that the deployment has created or, after a success, has found up to
// date. It must precede Record.Settle.
func (r *Recorder) noteSettings(hasSucceeded bool) {
	if r.Request.Kind == plan.Restore { // the next "up" replaces its containers anyway
		return
	}
	areUpToDate := hasSucceeded && !r.pending.KeepsContainers

	for _, h := range r.fleet.Hosts {
		for _, service := range r.Project.ServicesOn(h.Name, r.Request.Services) {
			settings, err := r.Plan.Overrides.DescribeSettings(&h.Facts, service)

			for _, c := range h.ContainersOf(r.Project, service) {
				isNew := !r.record.Hosts[h.ID].HasHash(service, c.Hash())
				if err == nil && !c.IsPlaceholder() && (isNew || areUpToDate) {
					r.record.NoteSettings(service, c.Hash(), settings)
				}
			}
		}
	}
}

// AdoptSettings completes a record of release 0.9.0, which lacks the settings of the containers. It notes the present settings
// for each container whose recorded version and outline agree with the project. The hosts must have their hashes.
// hadDefaultPlatform is true if this machine has given that release a default platform.
func AdoptSettings(p *project.Project, found survey.Survey, overrides *override.Set, hadDefaultPlatform bool) {
	record := found.Record
	if record == nil || record.Settings != nil || record.Outline == nil || !p.HasFiles() {
		return
	}
	record.Settings = map[string]map[string]string{} // from now on, the outline may be newer than a container

	for _, service := range p.ListOutlined(*record.Outline) {
		current := record.Of(service).Current
		if current == nil || current.IsRestored || !isDefinedAs(overrides, service, current.Definition) {
			continue
		}

		for _, h := range found.HostsOf(p, service) {
			settings, err := overrides.DescribeSettings(h, service)

			for _, c := range h.ContainersOf(p, service) {
				// The release that has created a container knows best.
				hash := h.Hashes[service]
				isKnownToDiffer := hash != "" && hash != c.Hash() && !overrides.IsOfOtherRelease(c) && !hadDefaultPlatform
				runsVersion := versions.Containers{service: current.Replicas[h.ID]}.HasHash(service, c.Hash())

				if err == nil && runsVersion && !isKnownToDiffer && overrides.HasLabels(h, service, c) && hasSamePartners(p, h, service, c) {
					record.NoteSettings(service, c.Hash(), settings)
				}
			}
		}
	}
}

// isDefinedAs reports whether the project gives a service a recorded definition.
func isDefinedAs(overrides *override.Set, service string, recorded versions.Definition) bool {
	resolved, err := overrides.ResolveService(service)
	if err != nil {
		return false
	}

	var present versions.Definition
	text, _ := json.Marshal(resolved) // the loader's model always encodes
	err = json.Unmarshal(bytes.ReplaceAll(text, []byte("$"), []byte("$$")), &present)

	return err == nil && present.IsEquivalent(recorded)
}

// hasSamePartners reports whether the containers whose namespaces or volumes a container shares are older than it.
func hasSamePartners(p *project.Project, h *survey.Facts, service string, c survey.Container) bool {
	partners := h.ContainersOf(p, project.SharedServicesOf(p.Services[service])...)

	return !slices.ContainsFunc(partners, func(partner survey.Container) bool { return partner.Created > c.Created })
}
