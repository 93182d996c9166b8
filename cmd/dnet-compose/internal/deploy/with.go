package deploy

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"syscall"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/console"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/dropin"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveyor"
	"github.com/docker/libnetwork/cmd/internal/setup"
	"github.com/docker/libnetwork/internal/cnm"
)

// with implements the verb with. It runs the user's program with DOCKER_HOST set to a socket that shows all hosts as
// one Docker, and with "docker compose" going to dnet compose.
func (j *job) with(ctx context.Context) error {
	if j.options.DryRun {
		return project.Invalidf("dnet compose with does not support --dry-run, because it cannot tell what your command would do")
	}

	return j.runWithMergedHost(ctx, surveyor.Scope{}, fleet.ForDockerClient, func(merged *fleet.Host) error {
		socket, err := fleet.System{Scratch: j.scratch}.Serve(merged)
		if err != nil {
			return err
		}
		env, err := dropin.NewEnvironment(j.scratch, j.project.Name, "unix://"+socket)
		if err != nil {
			return err
		}

		cmd := exec.CommandContext(ctx, env.LookPath(j.options.Args[0]), j.options.Args[1:]...)
		cmd.Env = j.source.selection.PassOn(env.Variables, j.project.Name)
		cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
		cmd.Stdin = j.Stdin
		cmd.Stdout = j.Stdout
		cmd.Stderr = j.Stderr
		status := console.AsExitStatus(cmd.Run())

		if err := env.SaveSettings(); err != nil {
			j.Notef("warning: the command's changes to Docker's config.json are lost: %v\n", err)
		}

		return status
	})
}

// checkCaller prepares a command that runs under "dnet compose with", and refuses one that dnet compose itself has
// started. A wrapper that turns "docker compose" into "dnet compose" would otherwise make it call itself without end.
func checkCaller() error {
	if os.Getenv(setup.ComposeBypass) != "" {
		return cnm.E("", cnm.Conflict, errors.New(setup.ComposeBypass+" is set, so a wrapper of docker has probably passed "+
			"dnet's own call of Docker Compose back to it; remove the wrapper, and run: dnet setup compose"))
	}

	return dropin.RestoreDocker()
}
