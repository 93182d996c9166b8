package delivery

import (
	"context"
	"errors"
	"fmt"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/record"
)

// pullAdvice says what to do after a failed pull.
const pullAdvice = "no container was changed; if no registry has the image, build or load it on this machine, and add --local-images"

// PullServices runs "docker compose pull" on a host with the user's flags, and returns the services whose images it has pulled.
func (p *Provider) PullServices(ctx context.Context, h *fleet.Host, services []string) (pulled []string, _ error) {
	flags := p.options.ForwardFlags("include-deps") // the caller has already selected the dependencies
	if p.options.DryRun {                           // Compose gets --dry-run, so it pulls nothing
		return nil, p.compose.Run(ctx, h, "pull", flags, services)
	}

	changed, err := p.runPullOrBuild(ctx, h, "pull", flags, services)
	if err != nil {
		return nil, err
	}

	// A pull counts even if another project has moved the tag to the same image before.
	for _, service := range services {
		isSurelyPulled := !p.options.MaySkipPulls && p.project.AlwaysPulls(service)
		if changed[service] || isSurelyPulled {
			pulled = append(pulled, service)
		}
	}

	return pulled, nil
}

// runPullOrBuild runs "docker compose pull" or "build" on a host, and updates h.Images. It reports for each service
// whether its tag now points at another image. That result is valid even with an error.
func (p *Provider) runPullOrBuild(
	ctx context.Context, h *fleet.Host, verb string, flags, services []string,
) (map[string]bool, error) {
	before := map[string]*images.Image{}
	for _, service := range services {
		before[service] = p.FindServiceImage(h, service)
	}

	err := p.moveTags(ctx, h, p.project.Images(services), byPullOrBuild, func() error {
		if verb == "build" {
			return p.runBuild(ctx, h, flags, services)
		}
		return p.compose.Run(ctx, h, verb, flags, services)
	})

	changed := map[string]bool{}
	for _, service := range services {
		after := p.FindServiceImage(h, service)
		changed[service] = after != nil && !before[service].HasID(after.ID)
	}

	return changed, err
}

// FindServiceImage returns the image that a host has under a service's tag, or nil.
func (p *Provider) FindServiceImage(h *fleet.Host, service string) *images.Image {
	return h.Images.Find(p.project.ImageOf(service))
}

// PullImages pulls the images of some services on a host. An optional pull may fail, because a build follows.
func (p *Provider) PullImages(ctx context.Context, h *fleet.Host, a plan.Pull) error {
	flags := []string{"--policy=always"}
	if a.Optional {
		flags = append(flags, "--ignore-pull-failures")
	}
	if p.options.QuietPull {
		flags = append(flags, "--quiet")
	}

	if _, err := p.runPullOrBuild(ctx, h, "pull", flags, a.Services); err != nil && !a.Optional {
		return fmt.Errorf("%w\n%s", err, pullAdvice)
	}

	return nil
}

// PullMounted pulls an image that a service mounts as a volume. "docker compose pull" would leave it out.
func (p *Provider) PullMounted(ctx context.Context, h *fleet.Host, a plan.PullMounted) error {
	err := p.moveTags(ctx, h, []string{a.Image}, byPullOrBuild, func() error {
		return p.runDockerPull(ctx, h, a.Image, a.Architecture, p.ShowsProgress())
	})
	if err != nil {
		return fmt.Errorf("%s: pull %s: %w\n%s", h.Name, a.Image, err, pullAdvice)
	}

	return nil
}

// runDockerPull pulls through Docker's client, which has the user's credentials.
func (p *Provider) runDockerPull(ctx context.Context, h *fleet.Host, name, architecture string, showsProgress bool) error {
	p.Notef("%s: pull %s\n", h.Name, name)

	call := fleet.DockerCall{Args: []string{"pull", "--platform=linux/" + architecture, "--", name}}
	if showsProgress {
		call.Stdout = p.Stderr
		return p.fleet.Programs.Docker(ctx, h, call)
	}

	_, err := p.compose.ReadOutput(ctx, h, call) // the output is captured only for an error message

	return err
}

// BuildImages builds the images of some services on a host. Even if a build fails, it records each new image as created
// by dnet, which allows a later deployment to remove it.
func (p *Provider) BuildImages(ctx context.Context, h *fleet.Host, a plan.Build) error {
	// With IfMissing, the build is the fallback for an optional pull, and skips the images that the pull has brought.
	services := lists.Filter(a.Services, func(service string) bool {
		return !a.IfMissing || p.FindServiceImage(h, service) == nil || h.Images.HasOthersBuild(p.project, p.project.ImageOf(service))
	})
	if len(services) == 0 {
		return nil
	}

	var flags []string
	if p.options.Verb == "build" {
		flags = p.options.ForwardFlags("with-dependencies") // the caller has already selected them
	} else if p.options.QuietBuild {
		flags = []string{"--quiet"}
	}

	changed, buildErr := p.runPullOrBuild(ctx, h, "build", flags, services)
	err := record.UpdateImageRecord(ctx, p.fleet, h, p.project.Name, func(record *images.Record) {
		for _, service := range services {
			if changed[service] {
				image := p.FindServiceImage(h, service)
				name := images.Normalize(p.project.ImageOf(service))
				record.AddDelivery(images.Delivery{ID: image.ID, Name: name, Image: image.Fingerprint(), OwnsImage: true})
			}
		}
	})

	return errors.Join(buildErr, err)
}
