package placement

import (
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
)

// withKnownOrigin marks an image as built if a trusted host knows that it was. Only the host that has built an image
// shows that, so a copy on another host, or a choice that an earlier release has recorded, counts as pulled by itself.
func (p *imagePlanner) withKnownOrigin(version images.Version) images.Version {
	recordsBuild := func(choice images.Choice) bool { return choice.Built && choice.Image == version.Image }
	knowsOfBuild := func(h *Facts) bool {
		return p.isTrusted(h) && (h.Images.hasBuilt(version.Image) || slices.ContainsFunc(h.Images.Record.Choices, recordsBuild))
	}

	if version.Pulled && slices.ContainsFunc(p.hostFacts, knowsOfBuild) {
		return version.AsBuilt()
	}

	return version
}

// hasPulledTag reports whether the image that a host has under a group's name may be from a registry.
func (p *imagePlanner) hasPulledTag(g *imageGroup, h *Facts) bool {
	tagged := g.tagCandidate(h)

	return tagged != nil && p.withKnownOrigin(tagged.Version).Pulled
}

// hasBuilt reports whether the host has built an image. It may also have a copy of that under another ID.
func (f *ImageFacts) hasBuilt(fingerprint images.Fingerprint) bool {
	for _, image := range f.inspected {
		if image.IsBuilt() && image.Fingerprint() == fingerprint {
			return true
		}
	}

	return false
}
