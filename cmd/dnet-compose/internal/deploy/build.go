package deploy

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/console"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/imageplan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/planner"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveyor"
)

// surveyImages selects the services of pull or build, locks the project, and reads their images.
func (j *job) surveyImages(ctx context.Context) ([]string, survey.Survey, error) {
	services, err := j.project.Select(j.options.Args, j.options.WithDeps)
	if err != nil {
		return nil, survey.Survey{}, err
	}

	found, err := j.survey(ctx, surveyor.Scope{Lock: true, Images: services, Record: j.unnamedOverride != ""})
	if err == nil {
		err = j.checkOverride(found.Record, new(plan.Plan))
	}

	return services, found, err
}

// pull implements the verb pull: each host pulls the images of its own services. A failure on one host does not stop
// the others.
func (j *job) pull(ctx context.Context) error {
	services, found, err := j.surveyImages(ctx)
	if err != nil {
		return err
	}

	e := j.newExecutor(&plan.Plan{Overrides: j.chooseOverrides(found, nil)}, nil)
	for _, h := range j.fleet.Hosts {
		hostServices := j.project.ServicesOn(h.Name, services)
		if len(hostServices) == 0 {
			continue
		}

		pulled, pullErr := e.Images.PullServices(ctx, h, hostServices)
		if len(pulled) > 0 { // the record makes the next "up" deploy these images
			now := j.fleet.Observe(found)
			pullErr = e.Execute(ctx, imageplan.AfterPull(j.project, now, now.FindHost(h.Name), pulled))
		}
		err = errors.Join(err, pullErr)
	}

	return errors.Join(err, j.fleet.UnreachableError())
}

// build implements the verb build.
func (j *job) build(ctx context.Context) error {
	services, found, err := j.surveyImages(ctx)
	if err != nil {
		return err
	}

	planned := planner.Build(j.project, found, j.options.RequestFor(services))
	if err := j.approve(ctx, planned); err != nil {
		return err
	}

	err = j.newExecutor(planned, nil).Execute(ctx, planned.Actions)
	if err != nil && ctx.Err() != nil { // as in Compose
		return console.StatusInterrupted
	}

	return errors.Join(err, j.fleet.UnreachableError())
}

// push implements the verb push for a project whose compose.hosts has a "project: directory" line. Each image is
// pushed from the host that builds it.
func (j *job) push(ctx context.Context) error {
	isFlag := func(word string) bool { return strings.HasPrefix(word, "-") }
	flags := lists.Filter(j.options.Args, func(word string) bool { return isFlag(word) && word != "--" && word != "--include-deps" })
	j.options.WithDeps = slices.Contains(j.options.Args, "--include-deps")
	j.options.Args = slices.DeleteFunc(slices.Clone(j.options.Args), isFlag)

	services, found, err := j.surveyImages(ctx)
	if err != nil {
		return err
	}
	if err := j.fleet.UnreachableError(); err != nil { // the builder may be down, and another host would push an older image
		return err
	}

	planned := planner.Build(j.project, found, j.options.RequestFor(services))
	if err := j.approve(ctx, planned); err != nil {
		return err
	}

	// With hosts of several architectures, the first builder pushes. The others would replace its image.
	var pushed []string
	for _, action := range planned.Actions {
		build, _ := action.(plan.Build) // other actions build nothing

		next := lists.Filter(build.Services, func(name string) bool { return !slices.Contains(pushed, name) })
		if len(next) == 0 {
			continue
		}
		if err := j.compose.WithOverrides(planned.Overrides).Run(ctx, j.fleet.FindHost(build.Host), "push", flags, next); err != nil {
			return err
		}
		pushed = append(pushed, next...)
	}

	return nil
}
