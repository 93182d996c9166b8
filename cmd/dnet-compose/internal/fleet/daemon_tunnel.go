package fleet

import (
	"context"
	"fmt"

	"github.com/docker/libnetwork/cmd/internal/command"
	"github.com/docker/libnetwork/cmd/internal/sshlogin"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// OpenDaemonTunnel reaches a host's daemon through the agent, as a deployment does, so sshd need not allow forwarding, and a
// login may use sudo.
func OpenDaemonTunnel(ctx context.Context, login sshlogin.Target) (command.Tunnel, error) {
	remote, failure := startAgent(ctx, login, agentScript)
	if failure != nil {
		return command.Tunnel{}, cnm.E("log in to "+login.String(), cnm.Unavailable, explainMissingAgent(login, failure.exitCode, failure.cause))
	}

	return command.Tunnel{Dial: remote.DialDaemon, Close: func() { _ = remote.conn.Close() }}, nil // it cannot fail
}

// explainMissingAgent adds advice to the error of a login that has not started an agent. code is the exit code of ssh.
func explainMissingAgent(login sshlogin.Target, code int, cause error) error {
	switch {
	case code == notStarted:
		return cause
	case code == exitSSH || code < 0:
		return fmt.Errorf("%w; check that the host is up, and that this logs in: %s", cause, shellcmd.Line("ssh", login.Words()...))
	case code == exitNotFound:
		return fmt.Errorf("dnet is not installed there; to install it and create a cluster, run: %s cluster add --package PACKAGE",
			shellcmd.New("dnet").Flag("--host", login.Address()))
	case code == exitUsage:
		return newNoAgentError(login.String(), cause)
	}

	return fmt.Errorf("start dnet's agent: %w", cause)
}
