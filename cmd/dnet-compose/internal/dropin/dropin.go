// Package dropin stands in for Docker Compose, so that a project's own scripts can say "docker compose". It passes the
// commands for the projects that dnet deploys to dnet compose, and all others to Docker's Compose unchanged.
//
// The scripts of "dnet setup compose" start it, and so does a link that "dnet compose with" provides for its command.
package dropin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/docker/libnetwork/cmd/internal/setup"
)

// Docker's client sets these variables for a plugin.
const (
	// envClient has the name under which the client was started.
	envClient = "DOCKER_CLI_PLUGIN_ORIGINAL_CLI_COMMAND"
	// envSocket has the address of a socket that the client closes when it gets a signal.
	envSocket = "DOCKER_CLI_PLUGIN_SOCKET"
)

// Deploy runs a command line of dnet, and returns its exit code. interrupted is closed when Docker's client has got a
// signal.
type Deploy func(args []string, interrupted <-chan struct{}) int

// IsCalled reports whether a process with these arguments, including its name, is to stand in for Docker Compose.
func IsCalled(args []string) bool {
	return isCalledByScript(args) || filepath.Base(args[0]) == setup.ComposeName
}

func isCalledByScript(args []string) bool { return len(args) > 2 && args[1] == setup.ComposeFlag }

// IsActive reports whether "docker compose" comes to this package in the present environment.
func IsActive() bool {
	return readSession().Project != "" || setup.IsComposeScript(setup.FindComposePlugin(setup.DockerConfig(os.Getenv)))
}

// Run stands in for Docker Compose, and returns the exit code. args must satisfy IsCalled. If the command is left to
// Docker's Compose, that replaces this process.
func Run(ctx context.Context, args []string, deploy Deploy) int {
	session := readSession()
	isPlugin := os.Getenv(envClient) != "" || (len(args) > 1 && args[1] == "docker-cli-plugin-metadata")

	compose := session.findCompose(isPlugin)
	words := args[1:]
	if isCalledByScript(args) { // with the bypass, the script goes on to Docker's Compose
		compose = args[2]
		words = args[3:]
	}

	line := parseCommandLine(words, isPlugin)
	verdict := verdict{keepsSession: true}
	if os.Getenv(setup.ComposeBypass) == "" && line.concernsProject() && line.isForLocalDocker(ctx, session) {
		verdict = decide(line.verb, gatherFacts(ctx, line, session, localSources()))
	}

	var err error
	switch {
	case verdict.refusal != "":
		err = errors.New(verdict.refusal)
	case verdict.toDnet:
		interrupted := watchClient()
		if err = prepareEnvironment(line); err == nil {
			return deploy(line.dnetArguments(), interrupted)
		}
	default:
		err = passToDocker(compose, words, verdict, session)
	}

	fmt.Fprintln(os.Stderr, "dnet:", err)

	return 1
}

// passToDocker replaces this process with Docker's Compose. It returns only after a failure.
func passToDocker(compose string, words []string, v verdict, s session) error {
	if compose == "" {
		return errors.New("cannot find Docker Compose; install its plugin")
	}
	if v.warning != "" {
		fmt.Fprintln(os.Stderr, "warning:", v.warning)
	}

	if !v.keepsSession {
		if err := s.restoreDocker(); err != nil {
			return err
		}
	}
	if err := os.Setenv(setup.ComposeBypass, "1"); err != nil {
		return err
	}

	err := syscall.Exec(compose, append([]string{compose}, words...), os.Environ())

	return fmt.Errorf("run %s: %w", compose, err)
}

// prepareEnvironment lets dnet compose run the same Docker client, with the same configuration, as has run this plugin.
func prepareEnvironment(line commandLine) error {
	var err error
	if line.config != "" {
		err = os.Setenv("DOCKER_CONFIG", line.config)
	}

	// A script finds docker even without a PATH, by its shell's default. It may also name a path that its PATH lacks.
	if os.Getenv("PATH") == "" {
		err = errors.Join(err, os.Setenv("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"))
	}
	client := os.Getenv(envClient)
	if _, lookErr := exec.LookPath("docker"); lookErr != nil && filepath.IsAbs(client) {
		err = errors.Join(err, os.Setenv("PATH", os.Getenv("PATH")+":"+filepath.Dir(client)))
	}

	return errors.Join(err, os.Unsetenv(envClient), os.Unsetenv(envSocket))
}

// watchClient returns a channel that is closed when Docker's client has got a signal. The client does not pass signals
// on, but closes a socket. The connection lasts as long as this process.
func watchClient() <-chan struct{} {
	conn, err := net.Dial("unix", os.Getenv(envSocket))
	if err != nil { // this process is no plugin, or the client has no such socket
		return nil
	}

	closed := make(chan struct{})
	go func() {
		defer close(closed)
		_, _ = io.Copy(io.Discard, conn) // it returns when the client closes the socket
	}()

	return closed
}
