package imageplan

import (
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// A service is "protected" if it has data and runs an image from a registry, as a database does. Another version might
// convert its files, so it keeps its image even if the tag stands for a newer one on other hosts.

// findProtectedImage returns the image that a protected service must keep, or nil if the service is not protected. Only
// a move of the tag on a host where the service has run changes that image.
func (p *Planner) findProtectedImage(g *imageGroup, service string) *candidate {
	if g.builder != nil { // the project builds the image, so it is not from a registry
		return nil
	}

	// All replicas get the same image, so only the hosts that may decide for others count.
	placedHosts := p.HostsOf(p.project, service)
	if p.project.Replicated(service) {
		placedHosts = lists.Filter(p.decidingHostsOfAllMembers(g), func(h *survey.Facts) bool {
			return slices.Contains(placedHosts, h)
		})
	}

	search, current := p.findLastImage(g, service, placedHosts)
	if current == nil {
		current = p.findFirstImage(g, service, placedHosts)
	}
	if current == nil {
		return nil
	}

	// HasVolumes covers a VOLUME in the image. An image that was sent from another host may have lost its registry
	// digest, so the local image under the tag is evidence of a pull too.
	hasData := slices.ContainsFunc(p.project.Services[service].Volumes, p.project.HoldsDataNow) || current.HasVolumes
	isPulled := p.withKnownOrigin(current.Version).Pulled || p.hasPulledTag(g, p.own)
	if !hasData || !isPulled {
		return nil
	}

	// Find the hosts on which a move of the tag counts. A service that moves takes its image along, whatever its new
	// host has pulled.
	tagHosts := lists.Filter(placedHosts, func(h *survey.Facts) bool {
		imageOnHost := search.currentOn(h)

		// Without a choice, the image is that of a container. A choice needs Placed, because the host of a command
		// records choices for the services of other hosts too.
		hasRunThere := imageOnHost != nil && (imageOnHost.choice == nil || imageOnHost.choice.Placed)
		isCurrentHost := h == current.host || p.project.Replicated(service)

		return hasRunThere && isCurrentHost && !p.unrecordedProjectRunsTag(g, h)
	})

	return search.followTagMoves(tagHosts, current)
}

// decidingHostsOfAllMembers is decidingHosts for all members of a group, including those that the command leaves out.
func (p *Planner) decidingHostsOfAllMembers(g *imageGroup) []*survey.Facts {
	allSelected := g.withMembers(nil) // an empty copy
	for _, m := range g.members {
		m.selected = true
		allSelected.addMember(m)
	}

	return p.decidingHosts(allSelected)
}

// findLastImage returns the image that a service last had under the group's tag, or nil. It also returns the
// search that it has tried last: the service's own, or else the whole group's.
func (p *Planner) findLastImage(g *imageGroup, service string, placedHosts []*survey.Facts) (choiceSearch, *candidate) {
	serviceSearch := choiceSearch{planner: p, group: g, includes: func(name string) bool { return name == service }}
	hasContainer := func(h *survey.Facts) bool { return len(serviceSearch.containersOn(h)) > 0 }

	// Containers are better evidence than records alone, above all on the hosts where the service is placed.
	everywhere := slices.Concat(placedHosts, p.Hosts)
	hostSets := [][]*survey.Facts{lists.Filter(placedHosts, hasContainer), lists.Filter(everywhere, hasContainer), everywhere}
	if p.project.Replicated(service) { // replicas follow the latest choice of any host that may decide for the others
		hostSets = [][]*survey.Facts{p.decidingHostsOfAllMembers(g)}
	}

	for _, hosts := range hostSets {
		if latest := serviceSearch.findLatest(hosts); latest != nil && !p.isObsolete(latest, service) {
			return serviceSearch, latest
		}
	}

	// The service may have been renamed, or may join others that have the image.
	groupSearch := p.searchGroup(g)
	latest := groupSearch.findLatest(placedHosts)

	// Look at other hosts only if the service has no data yet, since their image may not be the one that wrote it.
	hasData := func(h *survey.Facts) bool { return p.hasStoredData(h, service) }
	if latest == nil && !slices.ContainsFunc(placedHosts, hasData) {
		latest = groupSearch.findLatest(p.decidingHostsOfAllMembers(g))
	}
	if latest != nil && p.isObsolete(latest, service) {
		latest = nil
	}

	return groupSearch, latest
}

// isObsolete reports whether both an image and the service's data are gone, as after "down --volumes --rmi all".
func (p *Planner) isObsolete(last *candidate, service string) bool {
	return !slices.ContainsFunc(p.Hosts, func(h *survey.Facts) bool {
		return h.HasContainerOn(p.project, service) || p.hasStoredData(h, service) || h.Images.FindVersion(last.Image) != nil
	})
}

// findFirstImage returns the image for a service of which no host has a container or a record: the first that one of
// its hosts has under the tag, or nil.
func (p *Planner) findFirstImage(g *imageGroup, service string, placedHosts []*survey.Facts) *candidate {
	for _, h := range placedHosts {
		// If the service has data from before the records, use the image that the tag had until another project moved
		// it.
		move, found := h.Images.FindTagMove(g.tag)
		original := h.Images.Find(move.OriginalID)
		movedByOtherProject := found && move.Project != p.project.Name
		if movedByOtherProject && original != nil && p.hasUnrecordedData(h, service) {
			return &candidate{Version: original.Version(g.tag), host: h}
		}

		if tagged := g.tagCandidate(h); tagged != nil && !h.Images.HasOthersBuild(p.project, g.tag) {
			return tagged
		}
	}

	return nil
}

// hasUnrecordedData reports whether a host has data of a service, but neither a container nor a record that shows which
// image wrote it.
func (p *Planner) hasUnrecordedData(h *survey.Facts, service string) bool {
	isRecorded := slices.ContainsFunc(h.Images.Record.Choices, func(choice images.Choice) bool {
		return choice.Service == service
	})

	return !isRecorded && !h.HasContainerOn(p.project, service) && p.hasStoredData(h, service)
}

// hasStoredData reports whether one of a service's volumes or writable paths exists on a host.
func (p *Planner) hasStoredData(h *survey.Facts, service string) bool {
	return slices.ContainsFunc(p.project.Services[service].Volumes, func(v types.ServiceVolumeConfig) bool {
		kind := h.Paths[v.Source]
		return p.project.HoldsDataNow(v) && (h.HasVolume(p.project, v) || kind == survey.Directory || kind == survey.File)
	})
}

// unrecordedProjectRunsTag reports whether a project that keeps no records on a host runs the image under the group's
// name. It may have moved the tag there, with an earlier release of dnet or as a login without sudo.
func (p *Planner) unrecordedProjectRunsTag(g *imageGroup, h *survey.Facts) bool {
	recordingProjects := h.Images.Tags[images.Repository(g.tag)].Needs // keyed by project

	return slices.ContainsFunc(h.Containers, func(container survey.Container) bool {
		projectName := container.Labels[project.LabelProject]
		_, keepsRecords := recordingProjects[projectName]
		isOtherProject := projectName != "" && projectName != p.project.Name

		return isOtherProject && !keepsRecords && container.HasImage(g.taggedOn(h))
	})
}

// chooseProtectedImage returns the image for a group with protected services. It returns nil after a refusal.
func (p *Planner) chooseProtectedImage(g *imageGroup) *candidate {
	local := g.tagCandidate(p.own)
	services := lists.SortedKeys(g.protected)

	var chosen *candidate
	for _, service := range services {
		want := g.protected[service]
		if local != nil && p.LocalImages && slices.Contains(p.Named, service) { // the flag alone does not risk its data
			want = local
		}

		if chosen != nil && chosen.Image != want.Image {
			p.Refuse("services %q and %q have data, and cannot have different images under the tag %s; "+
				"give each a tag of its own, or change both\n%s", services[0], service, g.name, p.imageChoiceAdvice(g))
			return nil
		}
		chosen = want
	}

	if !p.mayDistribute(g, chosen) {
		p.Refuse("service %q has data, and needs the image %s from %s, but that host is a worker, and workers may not send images to other hosts; %s",
			services[0], g.name, chosen.host.Name, p.imageChoiceAdvice(g))
		return nil
	}

	return chosen
}

// mayDistribute reports whether a group's hosts may get the chosen image. A choice that comes from a worker is allowed
// only if no other host has to change, or if a trusted host has chosen or tagged the same image.
func (p *Planner) mayDistribute(g *imageGroup, chosen *candidate) bool {
	// chosen.Image is "" if the host has dropped the image. That must not match a host that lacks the tag.
	isTagged := func(h *survey.Facts) bool { return chosen.Image != "" && g.taggedOn(h).Fingerprint() == chosen.Image }
	affectsOthers := slices.ContainsFunc(g.hosts, func(h *survey.Facts) bool { return h != chosen.host && !isTagged(h) })
	if p.isTrusted(chosen.host) || !affectsOthers {
		return true
	}

	return slices.ContainsFunc(lists.Filter(p.Hosts, p.isTrusted), func(h *survey.Facts) bool {
		current := p.searchGroup(g).currentOn(h)
		return isTagged(h) || (current != nil && current.Version == chosen.Version)
	})
}
