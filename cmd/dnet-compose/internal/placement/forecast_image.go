package placement

import (
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
)

// forecastImage compares a container's images with those that its host has after the planned actions.
func (p *imagePlanner) forecastImage(h *Facts, service string, container Container) verdict {
	result := unchanged
	for _, use := range p.ImageUses([]string{service}) {
		if use.IsHook() { // Compose recreates no container for it
			continue
		}

		provide, isProvided := p.findProvideAction(h, use.Name)
		awaitsPullOrBuild := provide.IsUndecided() || provide.From == "" // without From, only a registry may have it
		if isProvided && awaitsPullOrBuild {
			result = undecided
			continue
		}

		// An image that is named by its digest has no ProvideImage. If the host lacks it, the name in the Compose file
		// has changed, which forecastSettings reports.
		image := h.Images.Find(use.Name)
		if image == nil && !isProvided {
			continue
		}

		// The host's tag is going to move. If the host lacks the new image so far, nil matches no container.
		if slices.Contains(provide.Changed, h.Name) {
			image = h.Images.FindVersion(provide.Version.Image)
		}

		isMounted := use.Mount != ""
		if !isMounted && !container.HasImage(image) {
			return differs
		}
		// Whether Compose recreates a container for a mounted image depends on its release.
		if isMounted && !isDeployed(h, use.Use, image) {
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
