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
