package deploy

import (
	"context"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/internal/cnm"
)

// upAndFollow implements the verb up. With --follow, it then releases the project's lock and shows the containers'
// logs.
func (j *job) upAndFollow(ctx context.Context) error {
	if j.options.follow && j.options.NoStart {
		return invalidf("the flags follow and no-start exclude each other")
	}

	delete(j.options.composeFlags, "follow") // it is Compose's flag only for logs

	if err := j.up(ctx); err != nil {
		return err
	}
	if !j.options.follow || j.options.dryRun {
		return nil
	}

	if err := j.fleet.unlockProject(ctx); err != nil {
		return err
	}

	return j.followServices(ctx, j.began)
}

// followServices shows what the command's services have logged since a time, until their containers have ended.
func (j *job) followServices(ctx context.Context, began time.Time) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	view, err := j.newLogView(cancel)
	if err != nil {
		return err
	}

	for name, s := range j.project.Services {
		if s.Attach != nil && !*s.Attach {
			view.muted = append(view.muted, name)
		}
	}

	for _, h := range j.fleet.hosts {
		containers, now, err := getWithHostTime[[]placement.Container](ctx, h, "/containers/json?all=1")
		if err != nil {
			return cnm.Wrap(h.Name, err)
		}
		view.addHost(h, containers, now.Add(-time.Since(began))) // the host's clock may differ
	}

	const follow = true
	err = view.show(ctx, follow)
	if ctx.Err() != nil { // the user has interrupted the command, or closed its output
		return statusInterrupted
	}

	return err
}
