package delivery

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/internal/cnm"
)

// runBuild runs "docker compose build" on a host. An unchanged image that a container uses there keeps its ID.
func (p *Provider) runBuild(ctx context.Context, h *fleet.Host, flags, services []string) (err error) {
	store := h.ImageStore()
	for _, rebuild := range p.listRebuilds(h, services) {
		if err := store.BeginRebuild(ctx, rebuild); err != nil {
			return cnm.Wrap(h.Name, err)
		}
		defer func() {
			// After an interruption, the holding tag stays until dnet next removes the tags that no rollback needs.
			if ctx.Err() == nil {
				err = errors.Join(err, cnm.Wrap(h.Name, store.EndRebuild(ctx, rebuild)))
			}
		}()
	}

	if p.options.Verb == "build" {
		return p.compose.Run(ctx, h, "build", flags, services)
	}

	return p.compose.ForOwnPlatform().Run(ctx, h, "build", flags, services)
}

// listRebuilds returns the services' images that are in containerd's store, and that a container on the host uses.
func (p *Provider) listRebuilds(h *fleet.Host, services []string) (rebuilds []images.Rebuild) {
	for _, service := range services {
		name, image := p.project.ImageOf(service), p.FindServiceImage(h, service)
		if image == nil || image.Descriptor == nil || p.wantsNewAttestations(service) {
			continue
		}

		isUsed := slices.ContainsFunc(h.Containers, func(c survey.Container) bool { return c.ImageID == image.ID })
		isListed := slices.ContainsFunc(rebuilds, func(r images.Rebuild) bool { return r.Name == name })
		if isUsed && !isListed {
			holdingTag := fmt.Sprintf("%s:build-%d", versions.KeptRepository(p.project.Name), len(rebuilds))
			rebuilds = append(rebuilds, images.Rebuild{Name: name, Earlier: image, HoldingTag: holdingTag})
		}
	}

	return rebuilds
}

// wantsNewAttestations reports whether the command "build" is to push a service's image, or to attest it in a way that
// the user has chosen. The tag must then name the result of this very build.
func (p *Provider) wantsNewAttestations(service string) bool {
	if p.options.Verb != "build" {
		return false
	}

	hasFlag := slices.ContainsFunc([]string{"push", "provenance", "sbom"}, func(name string) bool {
		return len(p.options.ComposeFlags[name]) > 0
	})
	build := p.project.Services[service].Build

	return hasFlag || (build != nil && (build.Provenance != "" || build.SBOM != ""))
}
