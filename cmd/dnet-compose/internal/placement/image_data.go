package placement

import (
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
)

// findProtectedImage returns the image of a service that has data and a pulled image, and nil for any other service.
// Another version of a database may convert its files, so only the service's own hosts have a say.
func (p *planner) findProtectedImage(g *imageGroup, service string) *candidate {
	if g.builder != nil {
		return nil
	}

	placedHosts := p.reachableHostsOf(service)
	if p.Replicated(service) {
		placedHosts = filter(p.decidingHostsOfAllMembers(g), func(h *Facts) bool { return slices.Contains(placedHosts, h) })
	}

	history, current := p.findLastImage(g, service, placedHosts)
	if current == nil {
		current = p.findFirstImage(g, service, placedHosts)
	}
	if current == nil {
		return nil
	}

	hasData := slices.ContainsFunc(p.services[service].Volumes, holdsData) || current.HasVolumes
	isPulled := current.Pulled || g.taggedOn(p.localHost()).MayBePulled()
	if !hasData || !isPulled {
		return nil
	}

	// A service that moves takes its image along, whatever its new host has pulled.
	ownHosts := filter(placedHosts, func(h *Facts) bool {
		there := history.currentOn(h)
		hasRunThere := there != nil && (there.choice == nil || there.choice.Placed)

		return hasRunThere && (h == current.host || p.Replicated(service)) && !p.unrecordedProjectRunsTag(g, h)
	})

	return history.followTagMoves(ownHosts, current)
}

// decidingHostsOfAllMembers is decidingHosts for all members of a group, including those that the command leaves out.
func (p *planner) decidingHostsOfAllMembers(g *imageGroup) []*Facts {
	whole := g.withMembers(nil)
	for _, m := range g.members {
		m.selected = true
		whole.addMember(m)
	}

	return p.decidingHosts(whole)
}

// findLastImage returns the image that a service has had under the group's name, or nil, and the history that says so.
func (p *planner) findLastImage(g *imageGroup, service string, placedHosts []*Facts) (imageHistory, *candidate) {
	own := imageHistory{planner: p, group: g, includes: func(name string) bool { return name == service }}
	hasContainer := func(h *Facts) bool { return len(own.containersOn(h)) > 0 }

	everywhere := slices.Concat(placedHosts, p.Hosts)
	searches := [][]*Facts{filter(placedHosts, hasContainer), filter(everywhere, hasContainer), everywhere}
	if p.Replicated(service) {
		searches = [][]*Facts{p.decidingHostsOfAllMembers(g)}
	}

	for _, hosts := range searches {
		if latest := own.findLatest(hosts); latest != nil && !p.isObsolete(latest, service) {
			return own, latest
		}
	}

	// The service may have been renamed, or may join others that have the image.
	shared := p.historyOf(g)
	latest := shared.findLatest(placedHosts)
	if latest == nil && !slices.ContainsFunc(placedHosts, func(h *Facts) bool { return p.hasStoredData(h, service) }) {
		latest = shared.findLatest(p.decidingHostsOfAllMembers(g))
	}
	if latest != nil && p.isObsolete(latest, service) {
		latest = nil
	}

	return shared, latest
}

// isObsolete reports whether both an image and the service's data are gone, as after "down --volumes --rmi all".
func (p *planner) isObsolete(last *candidate, service string) bool {
	return !slices.ContainsFunc(p.Hosts, func(h *Facts) bool {
		return p.hasContainerOn(h, service) || p.hasStoredData(h, service) || h.Images.FindVersion(last.Image) != nil
	})
}

// findFirstImage returns the image for a service of which no host has a container or a record, or nil.
func (p *planner) findFirstImage(g *imageGroup, service string, placedHosts []*Facts) *candidate {
	for _, h := range placedHosts {
		// Its data may be older than the records, and another project may have moved the tag since.
		move, found := h.Images.findTagMove(g.tag)
		original := h.Images.Find(move.OriginalID)
		if found && move.Project != p.project.Name && original != nil && p.hasUnrecordedData(h, service) {
			return &candidate{Version: original.Version(g.tag), host: h}
		}

		if tagged := g.tagCandidate(h); tagged != nil {
			return tagged
		}
	}

	return nil
}

func (p *planner) hasUnrecordedData(h *Facts, service string) bool {
	isRecorded := slices.ContainsFunc(h.Images.Record.Choices, func(choice images.Choice) bool {
		return choice.Service == service
	})

	return !isRecorded && !p.hasContainerOn(h, service) && p.hasStoredData(h, service)
}

// hasStoredData reports whether one of a service's volumes or writable paths exists on a host.
func (p *Placement) hasStoredData(h *Facts, service string) bool {
	return slices.ContainsFunc(p.services[service].Volumes, func(v types.ServiceVolumeConfig) bool {
		kind := h.Paths[v.Source]
		return holdsData(v) && (p.hasVolume(h, v) || kind == Directory || kind == File)
	})
}

// unrecordedProjectRunsTag reports whether a project that keeps no records on a host runs the image under the group's name. It
// may have moved the tag there, with an earlier release of dnet or as a login without sudo.
func (p *planner) unrecordedProjectRunsTag(g *imageGroup, h *Facts) bool {
	known := h.Images.Tags[images.Repository(g.tag)].Needs

	return slices.ContainsFunc(h.Containers, func(container Container) bool {
		project := container.Labels[LabelProject]
		_, keepsRecords := known[project]

		return project != "" && project != p.project.Name && !keepsRecords && container.HasImage(g.taggedOn(h))
	})
}

// chooseProtectedImage returns the image for a group with protected services. It returns nil after a refusal.
func (p *planner) chooseProtectedImage(g *imageGroup) *candidate {
	local := g.tagCandidate(p.localHost())
	services := sortedKeys(g.protected)

	var chosen *candidate
	for _, service := range services {
		want := g.protected[service]
		if local != nil && p.LocalImages && slices.Contains(p.Named, service) {
			want = local
		}

		if chosen != nil && chosen.Image != want.Image {
			p.refuse("services %q and %q have data, and cannot have different images under the tag %s; "+
				"give each a tag of its own, or change both\n%s", services[0], service, g.name, p.imageChoiceAdvice(g))
			return nil
		}
		chosen = want
	}

	if !p.mayDistribute(g, chosen) {
		p.refuse("service %q has data, and its image %s is that of %s, a worker, which may not pass it on; %s",
			services[0], g.name, chosen.host.Name, p.imageChoiceAdvice(g))
		return nil
	}

	return chosen
}

// mayDistribute reports whether a group may get an image that only a worker may have named. It may if no other host has to
// change, or if a trusted host has chosen or tagged the same image.
func (p *planner) mayDistribute(g *imageGroup, chosen *candidate) bool {
	isTagged := func(h *Facts) bool { return chosen.Image != "" && g.taggedOn(h).Fingerprint() == chosen.Image }
	affectsOthers := slices.ContainsFunc(g.hosts, func(h *Facts) bool { return h != chosen.host && !isTagged(h) })
	if p.isTrusted(chosen.host) || !affectsOthers {
		return true
	}

	return slices.ContainsFunc(filter(p.Hosts, p.isTrusted), func(h *Facts) bool {
		current := p.historyOf(g).currentOn(h)
		return isTagged(h) || (current != nil && current.Version == chosen.Version)
	})
}
