package deploy

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"syscall"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/dropin"
	"github.com/docker/libnetwork/cmd/internal/setup"
	"github.com/docker/libnetwork/internal/cnm"
)

// with implements the verb with. It runs the user's program with DOCKER_HOST set to a socket that shows all hosts as
// one Docker, and with "docker compose" going to dnet compose.
func (j *job) with(ctx context.Context) error {
	if j.options.dryRun {
		return invalidf("with has no dry run, because it cannot tell what the command would do")
	}

	return j.runWithMergedHost(ctx, scope{}, forDockerClient, func(merged *host) error {
		socket, err := system{scratch: j.compose.scratch}.serve(merged)
		if err != nil {
			return err
		}
		env, err := dropin.NewEnvironment(j.compose.scratch, j.project.Name, "unix://"+socket)
		if err != nil {
			return err
		}

		cmd := exec.CommandContext(ctx, env.LookPath(j.options.args[0]), j.options.args[1:]...)
		cmd.Env = env.Variables
		cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
		cmd.Stdin = j.stdin
		cmd.Stdout = j.stdout
		cmd.Stderr = j.stderr
		status := asExitStatus(cmd.Run())

		if err := env.SaveSettings(); err != nil {
			j.notef("warning: the command's changes to Docker's config.json are lost: %v\n", err)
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

// stopAt makes the command stop, as after a signal, when a channel is closed.
func (i *interruption) stopAt(interrupted <-chan struct{}) {
	select {
	case <-interrupted:
		i.requestStop(errors.New("interrupted by a signal"))
	case <-i.stop.Done():
	}
}
