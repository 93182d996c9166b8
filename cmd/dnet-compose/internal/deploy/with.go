package deploy

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
)

// These variables tell a dnet compose inside "with" the address of the socket of all hosts, and the user's own value
// of DOCKER_HOST.
const (
	envAllHosts  = "DNET_COMPOSE_ALL_HOSTS"
	envOwnDocker = "DNET_COMPOSE_OWN_DOCKER"
)

// with implements the verb with. It runs the user's program with DOCKER_HOST set to a socket that shows all hosts as
// one Docker.
func (j *job) with(ctx context.Context) error {
	if j.options.dryRun {
		return invalidf("with has no dry run, because it cannot tell what the command would do")
	}

	return j.runWithMergedHost(ctx, scope{}, showAllContainers, func(merged *host) error {
		socket, err := system{scratch: j.compose.scratch}.serve(merged)
		if err != nil {
			return err
		}

		cmd := exec.CommandContext(ctx, j.options.args[0], j.options.args[1:]...)
		cmd.Env = buildEnvironment("unix://" + socket)
		cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
		cmd.Stdin = j.stdin
		cmd.Stdout = j.stdout
		cmd.Stderr = j.stderr

		return asExitStatus(cmd.Run())
	})
}

// buildEnvironment returns this process's environment with DOCKER_HOST set to address, and without the variables that
// would override it or turn on TLS. It saves the former value for restoreDockerHost.
func buildEnvironment(address string) []string {
	variables := slices.DeleteFunc(os.Environ(), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return slices.Contains([]string{"DOCKER_CONTEXT", "DOCKER_TLS", "DOCKER_TLS_VERIFY", "DOCKER_CERT_PATH"}, name)
	})

	return append(variables, "DOCKER_HOST="+address, envAllHosts+"="+address, envOwnDocker+"="+os.Getenv("DOCKER_HOST"))
}

// restoreDockerHost gives DOCKER_HOST its original value back if this process runs inside "dnet compose with".
// Otherwise the socket that merges all hosts would be mistaken for the local Docker.
func restoreDockerHost() error {
	address := os.Getenv(envAllHosts)
	if address == "" || address != os.Getenv("DOCKER_HOST") { // not inside "with", or the user has set it since
		return nil
	}

	if original := os.Getenv(envOwnDocker); original != "" {
		return os.Setenv("DOCKER_HOST", original)
	}

	return os.Unsetenv("DOCKER_HOST")
}
