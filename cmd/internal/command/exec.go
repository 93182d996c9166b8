package command

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/enter"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// Exit codes of shells for a program that cannot be started.
const (
	cannotStart = 126
	notThere    = 127
)

func (a *app) execCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "exec CONTAINER -- PROGRAM [ARGUMENT...]", Short: "Run a command in a container's network namespace",
		Long: `Run a host command in a container's network namespace, with the container's resolv.conf and hosts
files. All other files and processes are the host's. The exit code is the command's. Requires root
on the daemon's host.`,
		Example: "  dnet exec c1 -- ip address\n  dnet exec c1 -- curl http://www/",
		Args:    cobra.ArbitraryArgs, ValidArgsFunction: inOrder(a.names(containerNames)),
		Annotations: map[string]string{program: "yes"},
	}
	cmd.Flags().SetInterspersed(false)
	acceptHabits(cmd.Flags())
	var p processFlags
	p.bind(cmd.Flags())
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, args []string) error {
		args, err := programOf(args, "CONTAINER")
		if err != nil {
			return err
		}
		if err := checkName("container", args[0]); err != nil {
			return err
		}
		if err := mustBeLocal(c); err != nil {
			return err
		}
		process, err := p.process(args[1])
		if err != nil {
			return a.notStarted(err, nil)
		}
		sandbox, err := c.Sandbox(ctx, args[0])
		if err != nil {
			return err
		}
		signals, stop := a.catchSignals()
		defer stop()
		return a.inside(sandbox, process, args[1:], signals)
	})
	return cmd
}

// programOf removes an optional "--" between the leading arguments and the command, and checks that all are present. The command's own
// arguments may be empty.
func programOf(args []string, before ...string) ([]string, error) {
	words := len(before)
	if len(args) > words && args[words] == "--" {
		args = slices.Concat(args[:words], args[words+1:])
	}
	return args, count(args[:min(len(args), words+1)], words+1, append(before, "PROGRAM"))
}

// mustBeLocal returns an error for a remote daemon, whose namespaces this process cannot enter.
func mustBeLocal(c *client.Client) error {
	if c.Local() {
		return nil
	}
	err := fmt.Errorf("the daemon at %s is on another machine, and so are its containers", c.Address())
	return advise(cnm.E("run a command in a container's network", cnm.Unsupported, err), "run this on the daemon's machine")
}

// findProgram finds a program as a shell does.
func findProgram(name string) (string, error) {
	path, err := exec.LookPath(name)
	if err != nil {
		kind := cnm.NotFound
		if errors.Is(err, fs.ErrPermission) {
			kind = cnm.Forbidden
		}
		var lookup *exec.Error
		if errors.As(err, &lookup) {
			err = lookup.Err
		}
		if kind == cnm.NotFound {
			err = fmt.Errorf("%w; dnet runs host commands, not images", err)
		}
		return "", cnm.E(fmt.Sprintf("program %q", name), kind, err)
	}
	return path, nil
}

// notStarted reports a command that cannot be started, and returns the exit code that a shell would use. If the next argument is a
// command, it suggests omitting the image name.
func (a *app) notStarted(err error, follows []string) error {
	if errors.Is(err, cnm.Invalid) {
		return err // a mistake in dnet's own flags
	}
	a.notef("dnet: %s\n", err)
	if errors.Is(err, cnm.NotFound) && len(follows) > 0 {
		if _, err := exec.LookPath(follows[0]); err == nil {
			a.notef("  omit the image, and start with the command: %s\n", strings.Join(follows, " "))
		}
	}
	if errors.Is(err, cnm.NotFound) {
		return exitCode(notThere)
	}
	return exitCode(cannotStart)
}

// catchSignals keeps signals from killing dnet, and returns those to forward to the child. Terminal signals are not forwarded, because
// the child receives them too.
func (a *app) catchSignals() (passed <-chan os.Signal, stop func()) {
	atTerminal := a.Stdin != nil && term.IsTerminal(int(a.Stdin.Fd()))
	passOn, here := programSignals(atTerminal)
	signals, kept := make(chan os.Signal, 16), make(chan os.Signal, 1)
	signal.Notify(signals, passOn...)
	if len(here) > 0 {
		signal.Notify(kept, here...)
	}
	return signals, func() { signal.Stop(signals); signal.Stop(kept) }
}

// inside runs a program in a sandbox and returns its exit code as an error, if it is not 0.
func (a *app) inside(sandbox httpapi.Sandbox, p process, args []string, signals <-chan os.Signal) error {
	if !sandbox.Ready {
		err := fmt.Errorf("sandbox of container %q: has no network namespace yet", sandbox.ContainerID)
		return advise(cnm.E("", cnm.Forbidden, err), "set one with: "+shellcmd.Line("dnet sandbox key", sandbox.ContainerID, "/proc/PID/ns/net"))
	}
	command := enter.Command{
		Place: enter.Place{Namespace: sandbox.Key, Hostname: sandbox.Hostname, Files: map[string]string{}},
		Path:  p.path, Args: args, Env: p.env, Dir: p.dir, Stdin: a.Stdin, Stdout: a.Stdout, Stderr: a.Stderr, Signals: signals,
	}
	if sandbox.Host {
		// This process is already in the daemon's namespace.
		command.Namespace = ""
	}
	for target, source := range map[string]string{"/etc/resolv.conf": sandbox.ResolvConfPath, "/etc/hosts": sandbox.HostsPath} {
		if source != "" {
			command.Files[target] = source
		}
	}
	if p.background != nil {
		command.Stdin, command.Stdout, command.Stderr = nil, nil, nil
		command.Started = func() { a.released(p.background, sandbox.ContainerID) }
	}
	code, err := enter.Run(command)
	if err != nil {
		if _, there := os.Stat(sandbox.Key); errors.Is(there, fs.ErrNotExist) && command.Namespace != "" {
			return advise(err, "run this on the daemon's host, not in another container: the namespace is at "+sandbox.Key+" there")
		}
		return err
	}
	if code != 0 {
		return exitCode(code)
	}
	return nil
}
