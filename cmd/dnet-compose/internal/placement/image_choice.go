package placement

import (
	"slices"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/httpapi"
)

// candidate is an image that a group may get.
type candidate struct {
	images.Version
	// host has the container, the record or the tag that names the image.
	host *Facts
	// chosenAt is when the image was chosen. It is zero for an image that is merely tagged.
	chosenAt time.Time
	// choice is the host's record of it, or nil.
	choice *images.Choice
}

// tagCandidate returns the image that a host has under the group's name, or nil.
func (g *imageGroup) tagCandidate(h *Facts) *candidate {
	image := g.taggedOn(h)
	if image == nil {
		return nil
	}

	return &candidate{Version: image.Version(g.tag), host: h}
}

// isTrusted reports whether a host's images may be sent to other hosts. A host with the worker role must not decide what
// other hosts run.
func (p *planner) isTrusted(h *Facts) bool {
	knowsRoles := slices.ContainsFunc(p.Cluster.Hosts, func(m httpapi.Host) bool {
		return m.Self && !isVersionBefore(m.Release, minRoles)
	})
	isAdministrator := slices.ContainsFunc(p.Cluster.Hosts, func(m httpapi.Host) bool { return m.ID == h.ID && !m.Worker })

	return h.Here || (knowsRoles && isAdministrator)
}

// decidingHosts returns the hosts that have a say in a group's image, the local host first. A worker has one only if
// all hosts of the group have the same image anyway.
func (p *planner) decidingHosts(g *imageGroup) []*Facts {
	differs := slices.ContainsFunc(g.hosts[1:], func(h *Facts) bool { return !g.taggedOn(h).Same(g.taggedOn(g.hosts[0])) })
	workersAgree := !differs && !slices.ContainsFunc(g.hosts, p.isTrusted)

	var hosts []*Facts
	if here := p.localHost(); here != nil {
		hosts = append(hosts, here)
	}
	for _, h := range p.listedHosts() {
		if !h.Here && (p.isTrusted(h) || (workersAgree && slices.Contains(g.hosts, h))) {
			hosts = append(hosts, h)
		}
	}

	return hosts
}

// imageHistory finds out which image some services have had under a group's name.
type imageHistory struct {
	*planner
	group *imageGroup
	// includes selects the services.
	includes func(service string) bool
}

// historyOf returns the history of all services of a group. It includes those that the project no longer has, since a
// service may have been renamed.
func (p *planner) historyOf(g *imageGroup) imageHistory {
	return imageHistory{planner: p, group: g, includes: func(service string) bool {
		_, exists := p.services[service]
		return g.hasService(service) || (service != "" && !exists)
	}}
}

// currentOn returns the image that the services run on a host, or are meant to run there, or nil.
func (history imageHistory) currentOn(h *Facts) *candidate {
	recorded, outdated := history.findLatestRecorded(h)

	// A container that the record does not know was created later, by plain Compose or an earlier release.
	var newest *candidate
	for _, container := range history.containersOn(h) {
		isKnown := slices.Contains(outdated, container.ID) || (recorded != nil && recorded.choice.ID == container.ImageID)
		if !isKnown {
			newest = pickLater(newest, history.containerCandidate(h, container))
		}
	}

	if newest == nil || (recorded != nil && recorded.Image == newest.Image) {
		return recorded
	}

	return newest
}

// findLatestRecorded returns the latest choice in a host's record, or nil, and the containers that were still to be replaced.
func (history imageHistory) findLatestRecorded(h *Facts) (latest *candidate, outdatedIDs []string) {
	for _, choice := range h.Images.Record.Choices {
		if choice.Name == history.group.tag && choice.Architecture == history.group.architecture && history.includes(choice.Service) {
			latest = pickLater(latest, &candidate{Version: choice.Version, host: h, chosenAt: choice.Time, choice: &choice})
			outdatedIDs = append(outdatedIDs, choice.Outdated...)
		}
	}

	return latest, outdatedIDs
}

// pickLater returns the candidate that was chosen later. The first wins a tie, and either may be nil.
func pickLater(first, second *candidate) *candidate {
	if first == nil || (second != nil && second.chosenAt.After(first.chosenAt)) {
		return second
	}

	return first
}

// containersOn returns the services' containers that were created from the group's name.
func (history imageHistory) containersOn(h *Facts) []Container {
	return filter(h.Containers, func(container Container) bool {
		return h.Images.CreatedFrom[container.ID] == history.group.tag && history.includes(container.Service(history.project.Name))
	})
}

// containerCandidate returns a container's image, or nil if that is of another architecture.
func (history imageHistory) containerCandidate(h *Facts, container Container) *candidate {
	found := &candidate{host: h, chosenAt: time.Unix(container.Created, 0)}

	image := h.Images.OfContainer(container)
	switch {
	case image != nil && history.group.fits(h, image):
		found.Version = image.Version(history.group.tag)
	case image == nil && (history.group.hasPlatform || h.Architecture == history.group.architecture):
		// Only containerd's store drops the image of a container, and its IDs are digests.
		found.Version = images.Version{
			Digest:     images.Repository(history.group.tag) + "@" + container.ImageID,
			Pulled:     true,
			HasVolumes: slices.ContainsFunc(container.Mounts, func(m Mount) bool { return m.Type == "volume" && m.RW }),
		}
	default:
		return nil
	}

	return found
}

// findLatest returns the image that was chosen last on any of the hosts, or nil. The first host wins a tie.
func (history imageHistory) findLatest(hosts []*Facts) *candidate {
	var latest *candidate
	for _, h := range hosts {
		latest = pickLater(latest, history.currentOn(h))
	}

	return latest
}

// userMovedTag reports whether the user has pointed a host's tag at another image since latest was chosen. A pull or a
// build of this project counts as the user's.
func (history imageHistory) userMovedTag(h *Facts, latest *candidate) bool {
	tagged := h.Images.Find(history.group.tag)
	if tagged == nil || tagged.Fingerprint() == latest.Image {
		return false
	}
	if move, found := h.Images.findTagMove(history.group.tag); found && (move.Project != history.project.Name || !move.Requested) {
		return false
	}

	// Docker's classic store has no time for a tag that was pulled or loaded. Containers have whole seconds.
	taggedAt := tagged.Metadata.LastTagTime
	since := latest.chosenAt.Add(time.Second)

	current := history.currentOn(h)
	switch {
	case current == nil && taggedAt.IsZero(): // an image cannot have been tagged before it existed
		return h.Here && tagged.CreatedAt().After(since) && !tagged.CreatedAt().After(history.Now)
	case current == nil:
		return h.Here && taggedAt.After(since)
	case tagged.Fingerprint() == current.Image:
		return false
	case current.choice != nil && tagged.Fingerprint() == current.choice.Tagged:
		return false
	default: // a host that was left out may have a move that a later choice has overruled
		return current.Image == latest.Image || taggedAt.IsZero() || taggedAt.After(latest.chosenAt)
	}
}

// followTagMoves returns the image at which the user has pointed the tag on one of the hosts, or else latest. If the hosts
// disagree, only the local host can settle that.
func (history imageHistory) followTagMoves(hosts []*Facts, latest *candidate) *candidate {
	g := history.group
	movers := filter(hosts, func(h *Facts) bool { return g.taggedOn(h) != nil && history.userMovedTag(h, latest) })
	if len(movers) == 0 {
		return latest
	}

	first := movers[0]
	for _, h := range movers[1:] {
		if g.taggedOn(h).Same(g.taggedOn(first)) || history.LocalImages || history.Pull == "always" {
			continue
		}

		if first.Here {
			history.warn("%s and this host have different new images under the tag %s; using this host's", h.Name, g.name)
		} else {
			history.refuse("%s and %s have different new images under the tag %s; %s", first.Name, h.Name, g.name, history.imageChoiceAdvice(g))
		}
	}

	return g.tagCandidate(first)
}

// imageChoiceAdvice returns the commands that choose a group's image anew.
func (p *planner) imageChoiceAdvice(g *imageGroup) string {
	var services []string
	for _, m := range g.members {
		if m.selected || g.protected[m.Service] != nil {
			addOnce(&services, m.Service)
		}
	}

	return "to deploy the registry's image, run: " + p.Command(append([]string{"up", "--pull", "always"}, services...)...) +
		"\nto deploy this host's, run: " + p.Command(append([]string{"up", "--local-images"}, services...)...)
}

// chooseImage returns the image for a group without protected services, or nil if it must be pulled or built.
// sibling is the image that a protected service has under the same name, or nil.
func (p *planner) chooseImage(g *imageGroup, sibling *candidate) *candidate {
	local := g.tagCandidate(p.localHost())
	if p.LocalImages && local != nil {
		return local
	}

	history := p.historyOf(g)
	deciding := p.decidingHosts(g)
	owners := filter(deciding, func(h *Facts) bool { return h.Here || slices.Contains(g.hosts, h) })

	if latest := history.findLatest(deciding); latest != nil {
		chosen := history.followTagMoves(owners, latest)
		if p.findSourceHost(g, chosen) != nil {
			return chosen
		}
		if len(history.containersOn(latest.host)) > 0 {
			p.warn("image %s: no host can pass on the image that %s runs, so the tag decides", g.name, latest.host.Name)
		}
	}

	if sibling != nil && p.isTrusted(sibling.host) && p.findSourceHost(g, sibling) != nil {
		return &candidate{Version: sibling.Version, host: sibling.host}
	}
	for _, h := range owners {
		if tagged := g.tagCandidate(h); tagged != nil {
			return tagged
		}
	}

	return nil
}

// findSourceHost returns a host from which a group can get an image, or nil. That is a worker only if nothing is sent.
func (p *planner) findSourceHost(g *imageGroup, want *candidate) *Facts {
	has := func(h *Facts) bool { return h.Images.FindVersion(want.Image) != nil }
	for _, h := range p.decidingHosts(g) {
		if p.isTrusted(h) && has(h) {
			return h
		}
	}

	if len(filter(g.hosts, has)) == len(g.hosts) {
		return g.hosts[0]
	}

	return nil
}

// newChoiceTime returns the time for a new choice. It is later than all known ones, even if the hosts' clocks differ.
func (p *planner) newChoiceTime(g *imageGroup) time.Time {
	if latest := p.historyOf(g).findLatest(p.decidingHosts(g)); latest != nil && !p.Now.After(latest.chosenAt) {
		return latest.chosenAt.Add(time.Nanosecond)
	}

	return p.Now
}
