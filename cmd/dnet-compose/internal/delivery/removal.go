package delivery

import (
	"context"
	"errors"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/imageplan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/record"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/internal/cnm"
)

// RetireImages records the deployed images, and removes the superseded ones. The deployment has succeeded by now, so a
// failure is only a warning, and the next deployment tries again.
func (p *Provider) RetireImages(ctx context.Context, a plan.RetireImages) {
	errs := fleet.ForEachHost(p.fleet.ListAll(), func(_ int, h *fleet.Host) error {
		if err := p.recordDeployedImages(ctx, h, a.Services); err != nil {
			return err
		}
		if !slices.Contains(a.RemoveOn, h.Name) {
			return nil
		}

		return cnm.Wrap(h.Name, p.removeSuperseded(ctx, h))
	})

	if err := errors.Join(errs...); err != nil && ctx.Err() == nil {
		p.WarnOnce("old images remain: %v", err)
	}
}

// recordDeployedImages writes into a host's record which images the services now use. It also lists the images that the
// project needs in the records that all projects share, so that no other project removes them.
func (p *Provider) recordDeployedImages(ctx context.Context, h *fleet.Host, services []string) error {
	if len(h.Images.Record.Choices) == 0 { // the project has never had an image here
		return nil
	}

	err := record.UpdateImageRecord(ctx, p.fleet, h, p.project.Name, func(record *images.Record) {
		for _, use := range p.project.ImageUses(services) {
			if image := p.findDeployedImage(h, use); image != nil {
				record.SetDeployed(use.Use, image.Fingerprint())
			}
		}
	})
	if err != nil {
		return err
	}

	for _, name := range p.project.Images(services) {
		needed := h.Images.Record.NeededIn(images.Repository(name))
		if len(needed) == 0 {
			continue
		}
		if err := record.UpdateTags(ctx, p.fleet, h, name, func(tags *images.Tags) { tags.SetNeeds(p.project.Name, needed) }); err != nil {
			return err
		}
	}

	return nil
}

// findDeployedImage returns the image that is now deployed for one use by a service, or nil. If h does not run the
// service, for example because it only builds the image, the answer comes from a host that does.
func (p *Provider) findDeployedImage(h *fleet.Host, use project.ImageUse) *images.Image {
	// HostWithCurrentImage is a lookup: it returns h if that runs the service, or else another host that does.
	serviceHost := imageplan.HostWithCurrentImage(p.project, p.fleet.ListFacts(), &h.Facts, use.Service)
	if serviceHost == nil {
		return nil
	}

	// With --no-recreate, a container keeps an older image than the tag's.
	containers := p.fleet.FindHost(serviceHost.Name).ContainersOf(p.project, use.Service)
	isContainerImage := use.Mount == "" // as opposed to an image that is mounted as a volume
	if isContainerImage && len(containers) > 0 {
		return serviceHost.Images.OfContainer(containers[0])
	}

	return serviceHost.Images.Find(use.Name)
}

// removeSuperseded removes the old images that dnet has put on a host and that nothing needs any more, and drops them
// from the host's record.
func (p *Provider) removeSuperseded(ctx context.Context, h *fleet.Host) error {
	unneeded, err := p.findUnneeded(ctx, h)
	if err != nil {
		return err
	}

	result, removeErr := h.ImageStore().Remove(ctx, unneeded)
	for _, removed := range result.Removed {
		p.Notef("%s: remove old image %s of %s\n", h.Name, images.ShortID(removed.ID), images.Repository(removed.Name))
	}

	// Finished has the images that are gone, or now belong to the user. The others stay recorded for another attempt.
	err = record.UpdateImageRecord(ctx, p.fleet, h, p.project.Name, func(record *images.Record) {
		record.Deliveries = slices.DeleteFunc(record.Deliveries, func(d images.Delivery) bool {
			return slices.Contains(result.Finished, d.ID)
		})
	})

	return errors.Join(removeErr, err)
}

// findUnneeded returns the images that dnet has put on a host, that newer versions have superseded, and that neither a
// container nor another project needs.
func (p *Provider) findUnneeded(ctx context.Context, h *fleet.Host) ([]images.Delivery, error) {
	var unneeded []images.Delivery
	for _, delivered := range h.Images.Record.Superseded() {
		if slices.ContainsFunc(h.Containers, func(c survey.Container) bool { return c.ImageID == delivered.ID }) {
			continue
		}

		tags, err := record.ReadTags(ctx, p.fleet, h, delivered.Name)
		if err != nil {
			return nil, err
		}
		if !tags.OthersNeed(p.project.Name, delivered.Image) {
			unneeded = append(unneeded, delivered)
		}
	}

	return unneeded, nil
}
