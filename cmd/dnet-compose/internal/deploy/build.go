package deploy

import (
	"context"
	"errors"
	"fmt"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
)

// pullAdvice returns what to do after a failed pull.
func (f *fleet) pullAdvice() string {
	const advice = "no container was changed; if no registry has the image, build or load it on this "
	if f.isOutside {
		return advice + "machine, and add --local-images"
	}

	return advice + "host"
}

// surveyImages selects the services of pull or build, locks the project, and reads their images.
func (j *job) surveyImages(ctx context.Context) ([]string, placement.Survey, error) {
	services, err := j.project.placement.Select(j.options.args, j.options.withDeps)
	if err != nil {
		return nil, placement.Survey{}, err
	}

	found, err := j.survey(ctx, scope{lock: true, images: services})

	return services, found, err
}

// pull implements the verb pull: each host pulls the images of its own services. A failure on one host does not stop
// the others.
func (j *job) pull(ctx context.Context) error {
	services, found, err := j.surveyImages(ctx)
	if err != nil {
		return err
	}

	e := j.newExecutor()
	for _, h := range j.fleet.hosts {
		if hostServices := j.project.placement.ServicesOn(h.Name, services); len(hostServices) > 0 {
			err = errors.Join(err, e.pullAndRecord(ctx, found, h, hostServices))
		}
	}

	return errors.Join(err, j.fleet.unreachableError())
}

// pullAndRecord runs "docker compose pull" on a host, and records the pulled images as the ones that the next "up"
// deploys.
func (e *executor) pullAndRecord(ctx context.Context, found placement.Survey, h *host, services []string) error {
	flags := e.options.forwardFlags("include-deps") // surveyImages has already selected the dependencies

	if e.options.dryRun { // Compose gets --dry-run, so there is nothing to record
		return e.compose.run(ctx, h, "pull", flags, services)
	}

	changed, err := e.runPullOrBuild(ctx, h, "pull", flags, services)
	if err != nil {
		return err
	}

	// A pull counts even if another project has moved the tag to the same image before.
	var pulled []string
	for _, service := range services {
		isSurelyPulled := !e.options.maySkipPulls && e.project.placement.AlwaysPulls(service)
		if changed[service] || isSurelyPulled {
			pulled = append(pulled, service)
		}
	}

	return e.execute(ctx, e.project.placement.AfterPull(found, &h.Facts, pulled))
}

// build implements the verb build.
func (j *job) build(ctx context.Context) error {
	services, found, err := j.surveyImages(ctx)
	if err != nil {
		return err
	}

	plan := j.project.placement.Build(found, j.options.requestFor(services))
	if err := j.approve(ctx, plan); err != nil {
		return err
	}

	err = j.newExecutor().execute(ctx, plan.Actions)
	if err != nil && ctx.Err() != nil { // as in Compose
		return statusInterrupted
	}

	return errors.Join(err, j.fleet.unreachableError())
}

// runPullOrBuild runs "docker compose pull" or "build" on a host, and updates h.Images. It reports for each service
// whether its tag now points at another image. That result is valid even with an error.
func (e *executor) runPullOrBuild(
	ctx context.Context, h *host, verb string, flags, services []string,
) (map[string]bool, error) {
	before := map[string]*images.Image{}
	for _, service := range services {
		before[service] = e.findServiceImage(h, service)
	}

	err := e.moveTags(ctx, h, e.project.placement.Images(services), byPullOrBuild, func() error {
		return e.compose.run(ctx, h, verb, flags, services)
	})

	changed := map[string]bool{}
	for _, service := range services {
		after := e.findServiceImage(h, service)
		changed[service] = after != nil && !before[service].HasID(after.ID)
	}

	return changed, err
}

// findServiceImage returns the image that a host has under a service's tag, or nil.
func (e *executor) findServiceImage(h *host, service string) *images.Image {
	return h.Images.Find(e.project.placement.ImageOf(service))
}

// pullImages pulls the images of some services on a host. An optional pull may fail, because a build follows.
func (e *executor) pullImages(ctx context.Context, h *host, a placement.Pull) error {
	flags := []string{"--policy=always"}
	if a.Optional {
		flags = append(flags, "--ignore-pull-failures")
	}
	if e.options.quietPull {
		flags = append(flags, "--quiet")
	}

	if _, err := e.runPullOrBuild(ctx, h, "pull", flags, a.Services); err != nil && !a.Optional {
		return fmt.Errorf("%w\n%s", err, e.fleet.pullAdvice())
	}

	return nil
}

// pullMounted pulls an image that a service mounts as a volume. "docker compose pull" would leave it out.
func (e *executor) pullMounted(ctx context.Context, h *host, a placement.PullMounted) error {
	err := e.moveTags(ctx, h, []string{a.Image}, byPullOrBuild, func() error {
		return e.runDockerPull(ctx, h, a.Image, a.Architecture, e.showsProgress())
	})
	if err != nil {
		return fmt.Errorf("%s: pull %s: %w\n%s", h.Name, a.Image, err, e.fleet.pullAdvice())
	}

	return nil
}

// runDockerPull pulls through Docker's client, which has the user's credentials.
func (e *executor) runDockerPull(ctx context.Context, h *host, name, architecture string, showsProgress bool) error {
	e.notef("%s: pull %s\n", h.Name, name)

	call := dockerCall{args: []string{"pull", "--platform=linux/" + architecture, "--", name}}
	if showsProgress {
		call.stdout = e.stderr
		return e.compose.programs.docker(ctx, h, call)
	}

	_, err := e.compose.readOutput(ctx, h, call) // the output is captured only for an error message

	return err
}

// buildImages builds the images of some services on a host. Even if a build fails, it records each new image as created
// by dnet, which allows a later deployment to remove it.
func (e *executor) buildImages(ctx context.Context, h *host, a placement.Build) error {
	// With IfMissing, the build is the fallback for an optional pull, and skips the images that the pull has brought.
	var services []string
	for _, service := range a.Services {
		if !a.IfMissing || e.findServiceImage(h, service) == nil {
			services = append(services, service)
		}
	}
	if len(services) == 0 {
		return nil
	}

	var flags []string
	if e.options.verb == "build" {
		flags = e.options.forwardFlags("with-dependencies") // surveyImages has already selected them
	} else if e.options.quietBuild {
		flags = []string{"--quiet"}
	}

	changed, buildErr := e.runPullOrBuild(ctx, h, "build", flags, services)
	err := e.updateImageRecord(ctx, h, func(record *images.Record) {
		for _, service := range services {
			if changed[service] {
				image := e.findServiceImage(h, service)
				name := images.Normalize(e.project.placement.ImageOf(service))
				record.AddDelivery(images.Delivery{ID: image.ID, Name: name, Image: image.Fingerprint(), OwnsImage: true})
			}
		}
	})

	return errors.Join(buildErr, err)
}
