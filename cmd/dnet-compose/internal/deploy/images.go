package deploy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/internal/cnm"
)

// provideImage makes an image name stand for the same image on all hosts that need it. It records that choice before
// the delivery, and again afterwards, when the hosts' tags and image IDs have changed.
func (e *executor) provideImage(ctx context.Context, a placement.ProvideImage) error {
	d := &delivery{executor: e, action: a}
	if err := d.resolveSource(ctx); err != nil {
		return fmt.Errorf("image %s: %w", a.Name, err)
	}

	// With the choice recorded first, the next command finishes an interrupted delivery.
	if err := e.recordChoice(ctx, d.action); err != nil {
		return err
	}
	if err := d.deliverToAll(ctx); err != nil {
		return err
	}

	return e.recordChoice(ctx, d.action)
}

// recordChoice writes into each host's records which image the plan has chosen for a name. It also marks the image as
// needed, so that other projects do not remove it.
func (e *executor) recordChoice(ctx context.Context, a placement.ProvideImage) error {
	name := images.Normalize(a.Name)
	hosts := e.fleet.findHosts(slices.Sorted(maps.Keys(a.UsesToRecord)))

	errs := forEachHost(hosts, func(_ int, h *host) error {
		err := e.updateImageRecord(ctx, h, func(record *images.Record) {
			for _, use := range a.UsesToRecord[h.Name] {
				record.SetChoice(e.buildChoice(h, a, use))
			}

			// A tagged image is safe from removal until its first deployment, and build and pull deploy nothing.
			if e.options.verb != "build" && e.options.verb != "pull" {
				record.MarkDeployed(name, a.Version.Image)
			}
		})
		if err != nil {
			return err
		}

		return e.updateTags(ctx, h, name, func(tags *images.Tags) {
			tags.SettleMove(name, h.Images.Find(name)) // a killed command may have left a pending entry
			tags.SetNeeds(e.project.Name, h.Images.Record.NeededIn(images.Repository(name)))
		})
	})

	return errors.Join(errs...)
}

// buildChoice returns the entry for a host's record that says which image a service is to use. The entry also has the
// host's present state: which image has the tag, the chosen image's ID there, and which containers still run another
// image.
func (e *executor) buildChoice(h *host, a placement.ProvideImage, use images.Use) images.Choice {
	tagged := h.Images.Find(a.Name)
	choice := images.Choice{
		Use:          use,
		Version:      a.Version,
		Name:         images.Normalize(a.Name),
		Architecture: a.Architecture,
		Time:         a.Time.UTC(),
		Placed:       e.project.placement.IsPlacedOn(h.listedName(), use.Service),
		Tagged:       tagged.Fingerprint(),
	}

	// choice.Image is the fingerprint from a.Version. The ID stays empty if the host does not have that image yet.
	if choice.Tagged == choice.Image {
		choice.ID = tagged.ID
	} else if image := h.Images.FindVersion(choice.Image); image != nil {
		choice.ID = image.ID
	}

	for _, c := range h.Containers {
		if h.Images.CreatedFrom[c.ID] == choice.Name && h.Images.OfContainer(c).Fingerprint() != choice.Image {
			choice.Outdated = append(choice.Outdated, c.ID)
		}
	}
	slices.Sort(choice.Outdated)

	return choice
}

// findHosts returns the hosts with the given names. All of them must have answered.
func (f *fleet) findHosts(names []string) []*host {
	hosts := make([]*host, len(names))
	for i, name := range names {
		hosts[i] = f.findHost(name)
	}

	return hosts
}

// listFacts returns the facts of the listed hosts that have answered.
func (f *fleet) listFacts() []*placement.Facts {
	facts := make([]*placement.Facts, len(f.hosts))
	for i, h := range f.hosts {
		facts[i] = &h.Facts
	}

	return facts
}

// checkTags fails if the tag of a service's image has moved since it was provided. A rollout can take minutes, and
// neither the user nor other projects wait for this project's lock.
func (e *executor) checkTags(ctx context.Context, h *host, step placement.Start) error {
	if step.Verb != "up" { // start and restart create no container, so the tags do not matter
		return nil
	}

	names := e.project.placement.Images(step.Services)
	found, err := h.imageStore().InspectAll(ctx, names)
	if err != nil {
		return cnm.Wrap(h.Name, err)
	}

	for i, name := range names {
		if planned := h.Images.Find(name); planned != nil && !planned.Same(found[i]) {
			return cnm.E("", cnm.Conflict, fmt.Errorf("%s: image %s has changed during the command; run it again", h.Name, name))
		}
	}

	return nil
}

// verifyImages fails if the replicas of a service run different images.
func (e *executor) verifyImages(ctx context.Context, services []string) error {
	if e.options.NoRecreate { // the user wants the containers as they are
		return nil
	}

	errs := forEachHost(e.fleet.hosts, func(_ int, h *host) error {
		var ids []string
		for _, c := range e.project.containersOn(h, services...) {
			ids = append(ids, c.ImageID)
		}

		return cnm.Wrap(h.Name, h.readUnknownImages(ctx, ids))
	})

	for _, service := range services {
		if err := e.project.placement.CompareReplicas(e.fleet.listFacts(), service); err != nil {
			errs = append(errs, cnm.E("", cnm.Conflict, err))
		}
	}

	return errors.Join(errs...)
}
