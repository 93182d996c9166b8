package handover

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"os/exec"

	"github.com/docker/libnetwork/cmd/internal/command"
	"github.com/docker/libnetwork/cmd/internal/declaration"
	"github.com/docker/libnetwork/cmd/internal/sshlogin"
	"github.com/docker/libnetwork/internal/cnm"
)

// Deploy execs dnet-compose. It ignores its parameters, because that program parses the flags again from d.Args.
func (d Daemon) Deploy(context.Context, command.ComposeCall) (int, error) {
	return 0, become("run Compose", Compose, append([]string{command.DeployFlag}, d.Args...))
}

// LogIn execs dnet-compose, which has the client of the hosts' agent, and runs the whole command again from d.Args.
func (d Daemon) LogIn(context.Context, sshlogin.Target) (command.Tunnel, error) {
	return command.Tunnel{}, become("connect over SSH", Compose, append([]string{command.DeployFlag}, d.Args...))
}

// ReadLogins runs dnet-compose to read a file such as compose.hosts.
func (Daemon) ReadLogins(ctx context.Context, path string) ([]sshlogin.Target, error) {
	return askForLogins(ctx, command.LoginsFlag, path)
}

// ListDeployedLogins runs dnet-compose to read this host's records of projects.
func (Daemon) ListDeployedLogins(ctx context.Context) ([]sshlogin.Target, error) {
	return askForLogins(ctx, command.LoginsFlag)
}

func askForLogins(ctx context.Context, args ...string) ([]sshlogin.Target, error) {
	self, _ := os.Executable() // without it, find skips that directory
	path, err := find(Compose, self, Folder)
	if err != nil {
		return nil, cnm.E("read the project's hosts", cnm.Unavailable, err)
	}

	text, err := exec.CommandContext(ctx, path, args...).Output()
	if err != nil {
		return nil, cnm.E("read the project's hosts", cnm.Internal, err)
	}

	var answer command.LoginsAnswer
	if err := json.Unmarshal(text, &answer); err != nil {
		return nil, cnm.E("read the project's hosts", cnm.Internal, err)
	}
	if answer.Error != nil {
		return nil, answer.Error
	}
	return answer.Logins, nil
}

// ReadCompose runs dnet-compose to read a Compose project.
func (Daemon) ReadCompose(ctx context.Context, request declaration.ComposeRequest) (declaration.ComposeProject, error) {
	const operation = "read compose files"
	var answer declaration.ComposeAnswer
	self, _ := os.Executable()
	path, err := find(Compose, self, Folder)
	if err != nil {
		return answer.ComposeProject, cnm.E(operation, cnm.Unavailable, err)
	}
	body, err := json.Marshal(request)
	if err != nil {
		return answer.ComposeProject, cnm.E(operation, cnm.Internal, err)
	}
	cmd := exec.CommandContext(ctx, path, "--request")
	cmd.Stdin, cmd.Stderr = bytes.NewReader(body), os.Stderr
	text, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(text, &answer)
	}
	switch {
	case err != nil:
		return answer.ComposeProject, cnm.E(operation, cnm.Internal, err)
	case answer.Error != nil:
		return answer.ComposeProject, answer.Error
	}
	return answer.ComposeProject, nil
}
