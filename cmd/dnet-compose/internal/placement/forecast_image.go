package placement

import (
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
)

// forecastImage compares a container's images with those that its host has after the planned actions.
func (p *planner) forecastImage(h *Facts, service string, container Container) verdict {
	result := unchanged
	for _, use := range p.ImageUses([]string{service}) {
		provide, isProvided := p.findProvideAction(h, use.Name)
		if isProvided && (provide.IsUndecided() || provide.From == "") {
			result = undecided
			continue
		}

		// A name that leaves no choice is missing only if the file has changed, and the settings show that.
		image := h.Images.Find(use.Name)
		if image == nil && !isProvided {
			continue
		}
		if slices.Contains(provide.Changed, h.Name) {
			image = h.Images.FindVersion(provide.Version.Image)
		}

		if use.Mount == "" && !container.HasImage(image) {
			return differs
		}
		// Whether Compose recreates a container for a mounted image depends on its release.
		if use.Mount != "" && !isDeployed(h, use.Use, image) {
			result = undecided
		}
	}

	return result
}

// isDeployed reports whether the last successful deployment on a host had an image.
func isDeployed(h *Facts, use images.Use, image *images.Image) bool {
	return slices.ContainsFunc(h.Images.Record.Releases, func(release images.Release) bool {
		return release.Use == use && release.Current == image.Fingerprint()
	})
}
