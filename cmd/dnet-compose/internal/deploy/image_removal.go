package deploy

import (
	"context"
	"errors"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/internal/cnm"
)

// retireImages records the deployed images, and removes the superseded ones. The deployment has succeeded by now, so a
// failure is only a warning, and the next deployment tries again.
func (e *executor) retireImages(ctx context.Context, a placement.RetireImages) {
	hosts := slices.Clone(e.fleet.hosts)
	if e.fleet.unlistedLocal != nil && !e.fleet.isOutside { // a developer's own images stay
		hosts = append(hosts, e.fleet.unlistedLocal)
	}

	errs := forEachHost(hosts, func(_ int, h *host) error {
		if err := e.recordDeployedImages(ctx, h, a.Services); err != nil {
			return err
		}
		if !slices.Contains(a.RemoveOn, h.Name) {
			return nil
		}

		return cnm.Wrap(h.Name, e.removeSuperseded(ctx, h))
	})

	if err := errors.Join(errs...); err != nil && ctx.Err() == nil {
		e.warnOnce("old images remain: %v", err)
	}
}

// recordDeployedImages writes into a host's record which images the services now use. It also lists the images that the
// project needs in the records that all projects share, so that no other project removes them.
func (e *executor) recordDeployedImages(ctx context.Context, h *host, services []string) error {
	if len(h.Images.Record.Choices) == 0 { // the project has never had an image here
		return nil
	}

	err := e.updateImageRecord(ctx, h, func(record *images.Record) {
		for _, use := range e.project.placement.ImageUses(services) {
			if image := e.findDeployedImage(h, use); image != nil {
				record.SetRelease(use.Use, image.Fingerprint())
			}
		}
	})
	if err != nil {
		return err
	}

	for _, name := range e.project.placement.Images(services) {
		needed := h.Images.Record.NeededIn(images.Repository(name))
		if len(needed) == 0 {
			continue
		}
		if err := e.updateTags(ctx, h, name, func(tags *images.Tags) { tags.SetNeeds(e.project.Name, needed) }); err != nil {
			return err
		}
	}

	return nil
}

// findDeployedImage returns the image that is now deployed for one use by a service, or nil. If h does not run the
// service, for example because it only builds the image, the answer comes from a host that does.
func (e *executor) findDeployedImage(h *host, use placement.ImageUse) *images.Image {
	// HostWithCurrentImage is a lookup: it returns h if that runs the service, or else another host that does.
	serviceHost := e.project.placement.HostWithCurrentImage(e.fleet.listFacts(), &h.Facts, use.Service)
	if serviceHost == nil {
		return nil
	}

	// With --no-recreate, a container keeps an older image than the tag's.
	containers := e.project.containersOn(e.fleet.findHost(serviceHost.Name), use.Service)
	isContainerImage := use.Mount == "" // as opposed to an image that is mounted as a volume
	if isContainerImage && len(containers) > 0 {
		return serviceHost.Images.OfContainer(containers[0])
	}

	return serviceHost.Images.Find(use.Name)
}

// removeSuperseded removes the old images that dnet has put on a host and that nothing needs any more, and drops them
// from the host's record.
func (e *executor) removeSuperseded(ctx context.Context, h *host) error {
	unneeded, err := e.findUnneeded(ctx, h)
	if err != nil {
		return err
	}

	result, removeErr := h.imageStore().Remove(ctx, unneeded)
	for _, removed := range result.Removed {
		e.notef("%s: remove old image %s of %s\n", h.Name, images.ShortID(removed.ID), images.Repository(removed.Name))
	}

	// Finished has the images that are gone, or now belong to the user. The others stay recorded for another attempt.
	err = e.updateImageRecord(ctx, h, func(record *images.Record) {
		record.Deliveries = slices.DeleteFunc(record.Deliveries, func(d images.Delivery) bool {
			return slices.Contains(result.Finished, d.ID)
		})
	})

	return errors.Join(removeErr, err)
}

// findUnneeded returns the images that dnet has put on a host, that newer versions have superseded, and that neither a
// container nor another project needs.
func (e *executor) findUnneeded(ctx context.Context, h *host) ([]images.Delivery, error) {
	var unneeded []images.Delivery
	for _, delivered := range h.Images.Record.Superseded() {
		if slices.ContainsFunc(h.Containers, func(c placement.Container) bool { return c.ImageID == delivered.ID }) {
			continue
		}

		tags, err := e.fleet.readTags(ctx, h, delivered.Name)
		if err != nil {
			return nil, err
		}
		if !tags.OthersNeed(e.project.Name, delivered.Image) {
			unneeded = append(unneeded, delivered)
		}
	}

	return unneeded, nil
}
