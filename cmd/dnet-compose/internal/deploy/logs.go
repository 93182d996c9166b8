package deploy

import (
	"context"
	"errors"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/console"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/logs"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveyor"
)

// upAndFollow implements the verb up. With --follow, it then releases the project's lock and shows the containers'
// logs.
func (j *job) upAndFollow(ctx context.Context) error {
	if j.options.Follow && j.options.NoStart {
		return project.Invalidf("the flags follow and no-start exclude each other")
	}

	delete(j.options.ComposeFlags, "follow") // it is Compose's flag only for logs

	if err := j.up(ctx); err != nil {
		return err
	}
	if !j.options.Follow || j.options.DryRun {
		return nil
	}

	if err := j.fleet.UnlockProject(ctx); err != nil {
		return err
	}

	return j.followServices(ctx, j.began)
}

// followServices shows what the command's services have logged since a time, until their containers have ended.
func (j *job) followServices(ctx context.Context, began time.Time) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	view, err := logs.NewView(j.Console, j.project, j.options, j.source.readCurrentPlacement, cancel)
	if err != nil {
		return err
	}

	if err := view.Attach(ctx, j.fleet.Hosts, began); err != nil {
		return err
	}

	const follow = true
	err = view.Show(ctx, follow)
	if ctx.Err() != nil { // the user has interrupted the command, or closed its output
		return console.StatusInterrupted
	}

	return err
}

// logs implements the verb logs.
func (j *job) logs(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	view, err := logs.NewView(j.Console, j.project, j.options, j.source.readCurrentPlacement, cancel)
	if err != nil {
		return err
	}
	if _, err := j.survey(ctx, surveyor.Scope{}); err != nil {
		return err
	}

	unreachable := j.fleet.UnreachableError()
	if unreachable != nil && j.options.Follow { // such a command may never reach the final error
		j.Notef("warning: %v\n", unreachable)
	}

	for _, h := range j.fleet.Hosts {
		view.AddSurveyedHost(h)
	}
	err = view.Show(ctx, j.options.Follow)
	if ctx.Err() != nil { // the user has seen enough
		return console.StatusInterrupted
	}

	return errors.Join(err, unreachable)
}
