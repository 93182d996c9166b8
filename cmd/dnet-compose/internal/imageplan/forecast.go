package imageplan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// ForecastImage compares a container's images with those that its host has after the planned actions.
func (p *Planner) ForecastImage(h *survey.Facts, service string, container survey.Container) survey.Verdict {
	result := survey.Unchanged
	for _, use := range p.project.ImageUses([]string{service}) {
		if use.IsHook() { // Compose recreates no container for it
			continue
		}

		provide, isProvided := p.findProvideAction(h, use.Name)
		awaitsPullOrBuild := provide.IsUndecided() || provide.From == "" // without From, only a registry may have it
		if isProvided && awaitsPullOrBuild {
			result = survey.Undecided
			continue
		}

		// An image that is named by its digest has no ProvideImage. If the host lacks it, the name in the Compose file
		// has changed, which CompareSettings reports.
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
			return survey.Differs
		}
		// Whether Compose recreates a container for a mounted image depends on its release.
		if isMounted && !IsDeployed(h, use.Use, image) {
			result = survey.Undecided
		}
	}

	return result
}

// IsDeployed reports whether the last successful deployment on a host had an image.
func IsDeployed(h *survey.Facts, use images.Use, image *images.Image) bool {
	return slices.ContainsFunc(h.Images.Record.Deployed, func(deployed images.DeployedImages) bool {
		return deployed.Use == use && deployed.Current == image.Fingerprint()
	})
}

// CompareReplicas returns an error if the running containers of a service have different images of one architecture.
func CompareReplicas(p *project.Project, hosts []*survey.Facts, service string) error {
	type version struct {
		image *images.Image
		hosts []string
	}

	byArchitecture := map[string][]*version{}
	for _, h := range hosts {
		for _, container := range h.ContainersOf(p, service) {
			image := h.Images.OfContainer(container)
			if image == nil || !container.Running() || !p.IsPlacedOn(h.Name, service) {
				continue
			}

			versions := byArchitecture[image.Architecture]
			i := slices.IndexFunc(versions, func(v *version) bool { return v.image.Same(image) })
			if i < 0 {
				i = len(versions)
				versions = append(versions, &version{image: image})
			}
			lists.AddOnce(&versions[i].hosts, h.Name)
			byArchitecture[image.Architecture] = versions
		}
	}

	for _, architecture := range lists.SortedKeys(byArchitecture) {
		parts := lists.Map(byArchitecture[architecture], func(v *version) string {
			return images.ShortID(v.image.ID) + " on " + lists.Join(v.hosts)
		})
		if len(parts) > 1 {
			return fmt.Errorf("the replicas of service %q run different images: %s", service, strings.Join(parts, "; "))
		}
	}

	return nil
}
