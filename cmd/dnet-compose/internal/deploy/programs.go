package deploy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/cmd/internal/inputfile"
	"github.com/docker/libnetwork/cmd/internal/setup"
)

// programs abstracts the operations that run ssh or docker, so that tests can substitute simulated hosts.
type programs interface {
	// connect connects to the host that a line of compose.hosts describes, and fills in h.link.
	connect(ctx context.Context, h *host, line placement.Host) error
	// docker runs Docker's client for a host, or for none if h is nil.
	docker(ctx context.Context, h *host, call dockerCall) error
}

// dockerCall is a command line of Docker's client, with its standard streams.
type dockerCall struct {
	args           []string
	stdin          io.Reader
	stdout, stderr io.Writer
	// builds is true for a build. A local build bypasses the gate's socket, because Docker looks up the user's selected
	// builder by the daemon's address.
	builds bool
	// shielded keeps the terminal's signals from the program, so that only its context ends it.
	shielded bool
}

// system implements programs with ssh and docker.
type system struct {
	// scratch is a private directory for the sockets.
	scratch string
}

// docker runs Docker's client against a host, or against the user's own Docker if h is nil.
func (s system) docker(ctx context.Context, h *host, call dockerCall) error {
	args := call.args
	env := append(os.Environ(), setup.ComposeBypass+"=1") // so that "docker compose" does not come back here
	if h != nil {
		socket, err := s.chooseSocket(h, call)
		if err != nil {
			return err
		}
		args = append([]string{"--host=unix://" + socket}, args...)

		// A host is reached through a plain local socket.
		env = slices.DeleteFunc(env, func(variable string) bool { return strings.HasPrefix(variable, "DOCKER_TLS") })
	}

	cmd := exec.CommandContext(ctx, "docker", args...)
	cmd.Env = env
	cmd.Stdin = call.stdin
	cmd.Stdout = call.stdout
	cmd.Stderr = call.stderr

	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	if call.shielded {
		startInOwnSession(cmd)
	}

	return cmd.Run()
}

// chooseSocket returns the socket through which Docker's client reaches a host: that of the host's gate or, for a local
// build, Docker's own (see dockerCall.builds).
func (s system) chooseSocket(h *host, call dockerCall) (string, error) {
	if call.builds && h.socket != "" {
		return h.socket, nil
	}

	return s.serve(h)
}

// preferPrintedError replaces an error by what the failed program has printed, if anything.
func preferPrintedError(err error, printed string) error {
	if words := strings.Fields(printed); err != nil && len(words) > 0 {
		return errors.New(inputfile.Shorten(strings.Join(words, " ")))
	}
	return err
}

// runForOutput runs a program, and returns what it prints.
func runForOutput(cmd *exec.Cmd) (string, error) {
	var stderr strings.Builder
	cmd.Stderr = &stderr
	cmd.WaitDelay = time.Second

	// ErrWaitDelay means that the program has succeeded, but a child still holds its output open, as the master of a
	// shared SSH connection does.
	out, err := cmd.Output()
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return "", preferPrintedError(fmt.Errorf("%s: %w", cmd.Args[0], err), stderr.String())
	}
	return strings.TrimSpace(string(out)), nil
}
