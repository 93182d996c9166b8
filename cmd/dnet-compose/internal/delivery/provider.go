// Package delivery carries out the actions on images: it pulls and builds them, copies them between hosts, and removes old ones.
package delivery

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/cmdline"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/compose"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/console"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/imageplan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/record"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/internal/cnm"
)

// Provider pulls, builds, sends and removes the images of a project.
type Provider struct {
	*console.Console
	compose *compose.Runner
	project *project.Project
	fleet   *fleet.Fleet
	options cmdline.Options
}

// NewProvider returns a provider for a command. The runner must have the hosts' overrides.
func NewProvider(runner *compose.Runner, p *project.Project, f *fleet.Fleet, o cmdline.Options) *Provider {
	return &Provider{Console: f.Console, compose: runner, project: p, fleet: f, options: o}
}

// ProvideImage makes an image name stand for the same image on all hosts that need it. It records that choice before
// the delivery, and again afterwards, when the hosts' tags and image IDs have changed.
func (p *Provider) ProvideImage(ctx context.Context, a plan.ProvideImage) error {
	d := &transfer{Provider: p, action: a}
	if err := d.resolveSource(ctx); err != nil {
		return fmt.Errorf("image %s: %w", a.Name, err)
	}

	// With the choice recorded first, the next command finishes an interrupted delivery.
	if err := p.recordChoice(ctx, d.action); err != nil {
		return err
	}
	if err := d.deliverToAll(ctx); err != nil {
		return err
	}

	return p.recordChoice(ctx, d.action)
}

// recordChoice writes into each host's records which image the plan has chosen for a name. It also marks the image as
// needed, so that other projects do not remove it.
func (p *Provider) recordChoice(ctx context.Context, a plan.ProvideImage) error {
	name := images.Normalize(a.Name)
	hosts := p.fleet.FindHosts(lists.SortedKeys(a.UsesToRecord))

	errs := fleet.ForEachHost(hosts, func(_ int, h *fleet.Host) error {
		err := record.UpdateImageRecord(ctx, p.fleet, h, p.project.Name, func(record *images.Record) {
			for _, use := range a.UsesToRecord[h.Name] {
				record.SetChoice(p.buildChoice(h, a, use))
			}

			// A tagged image is safe from removal until its first deployment, and build and pull deploy nothing.
			if p.options.Kind != plan.Operate {
				record.MarkDeployed(name, a.Version.Image)
			}
		})
		if err != nil {
			return err
		}

		return record.UpdateTags(ctx, p.fleet, h, name, func(tags *images.Tags) {
			tags.SettleMove(name, h.Images.Find(name)) // a killed command may have left a pending entry
			tags.SetNeeds(p.project.Name, h.Images.Record.NeededIn(images.Repository(name)))
		})
	})

	return errors.Join(errs...)
}

// buildChoice returns the entry for a host's record that says which image a service is to use. The entry also has the
// host's present state: which image has the tag, the chosen image's ID there, and which containers still run another
// image.
func (p *Provider) buildChoice(h *fleet.Host, a plan.ProvideImage, use images.Use) images.Choice {
	tagged := h.Images.Find(a.Name)
	choice := images.Choice{
		Use:          use,
		Version:      a.Version,
		Name:         images.Normalize(a.Name),
		Architecture: a.Architecture,
		Time:         a.Time.UTC(),
		Placed:       p.project.IsPlacedOn(h.ListedName(), use.Service),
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

// CheckTags fails if the tag of a service's image has moved since it was provided. A rollout can take minutes, and
// neither the user nor other projects wait for this project's lock.
func (p *Provider) CheckTags(ctx context.Context, h *fleet.Host, services []string) error {
	names := p.project.Images(services)
	found, err := h.ImageStore().InspectAll(ctx, names)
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

// VerifyImages fails if the replicas of a service run different images.
func (p *Provider) VerifyImages(ctx context.Context, services []string) error {
	if p.options.NoRecreate { // the user wants the containers as they are
		return nil
	}

	errs := fleet.ForEachHost(p.fleet.Hosts, func(_ int, h *fleet.Host) error {
		ids := lists.Map(h.ContainersOf(p.project, services...), func(c survey.Container) string { return c.ImageID })

		return cnm.Wrap(h.Name, h.ReadUnknownImages(ctx, ids))
	})

	for _, service := range services {
		if err := imageplan.CompareReplicas(p.project, p.fleet.ListFacts(), service); err != nil {
			errs = append(errs, cnm.E("", cnm.Conflict, err))
		}
	}

	return errors.Join(errs...)
}
