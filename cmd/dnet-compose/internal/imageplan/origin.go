package imageplan

import (
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// withKnownOrigin marks an image as built if a trusted host knows that it was. Only the host that has built an image
// shows that, so a copy on another host, or a choice that an earlier release has recorded, counts as pulled by itself.
// In Docker's classic store it is the other way round: a copy of a pulled image has no digest, so a recorded choice decides.
func (p *Planner) withKnownOrigin(version images.Version) images.Version {
	recordsBuild := func(choice images.Choice) bool { return choice.Built && choice.Image == version.Image }
	knowsOfBuild := func(h *survey.Facts) bool {
		return p.isTrusted(h) && (h.Images.HasBuilt(version.Image) || slices.ContainsFunc(h.Images.Record.Choices, recordsBuild))
	}

	recordsPull := func(choice images.Choice) bool { return choice.Pulled && choice.Image == version.Image }
	knowsOfPull := func(h *survey.Facts) bool {
		return p.isTrusted(h) && slices.ContainsFunc(h.Images.Record.Choices, recordsPull)
	}

	if !version.Built && slices.ContainsFunc(p.Hosts, knowsOfPull) {
		version.Pulled = true
	}
	if version.Pulled && slices.ContainsFunc(p.Hosts, knowsOfBuild) {
		return version.AsBuilt()
	}

	return version
}

// hasPulledTag reports whether the image that a host has under a group's name may be from a registry.
func (p *Planner) hasPulledTag(g *imageGroup, h *survey.Facts) bool {
	tagged := g.tagCandidate(h)

	return tagged != nil && p.withKnownOrigin(tagged.Version).Pulled
}
