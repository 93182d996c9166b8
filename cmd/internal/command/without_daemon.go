package command

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/internal/settings"
	"github.com/docker/libnetwork/cmd/internal/sshlogin"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// LoginsFlag is the first argument that makes dnet-compose print a LoginsAnswer: that of Projects.ReadLogins if a path
// follows, and otherwise that of Projects.ListDeployedLogins.
const LoginsFlag = "--logins"

// Projects tells on which hosts Compose projects run. Its methods leave out this machine.
type Projects interface {
	// ReadLogins returns the SSH logins of the hosts in a file such as compose.hosts, in its order.
	ReadLogins(ctx context.Context, path string) ([]sshlogin.Target, error)
	// ListDeployedLogins returns those of the projects that this user's state directory has a record of.
	ListDeployedLogins(ctx context.Context) ([]sshlogin.Target, error)
}

// LoginsAnswer is the JSON form of a result of Projects.
type LoginsAnswer struct {
	Logins []sshlogin.Target `json:"logins"`
	Error  *httpapi.Error    `json:"error,omitempty"`
}

// listDaemonTraces returns the daemon's socket and its data directory.
func listDaemonTraces() []string {
	return []string{strings.TrimPrefix(client.DefaultAddress, "unix://"), settings.DefaultDataDir}
}

// lacksDaemon reports whether no address is given, and no daemon has ever run on this machine. A server whose daemon is
// merely stopped must not answer with another host's state.
func (a *app) lacksDaemon() bool {
	return a.daemonAddress() == "" && !slices.ContainsFunc(a.daemonTraces, func(path string) bool {
		_, err := os.Stat(path)
		return !errors.Is(err, fs.ErrNotExist)
	})
}

// commandWords returns a command's name with those of its parents, such as "cluster ls".
func commandWords(cmd *cobra.Command) string {
	_, words, _ := strings.Cut(cmd.CommandPath(), " ")
	return words
}

// onlyReads reports whether a command changes nothing on the daemon's host.
func onlyReads(cmd *cobra.Command) bool {
	words := commandWords(cmd)
	if words == "doctor" {
		return !cmd.Flags().Changed("fix")
	}
	if strings.HasPrefix(words, "compose ") { // it has its own way to the hosts
		return false
	}

	return slices.Contains([]string{"ls", "inspect", "info", "top"}, cmd.Name()) || slices.Contains([]string{
		"why", "ps", "port", "web", "events", "flows", "dns", "get", "diff", "dump", "version",
		"cluster wait", "cluster backup", "policy suggest",
	}, words)
}

// worksOverSSH reports whether a command accepts an ssh:// address, and repeating its arguments gives no secret away.
func worksOverSSH(cmd *cobra.Command) bool {
	words := commandWords(cmd)
	first, _, _ := strings.Cut(words, " ")

	return words != "cluster join" && !slices.Contains([]string{"compose", "setup", "run", "exec", "stop", "kill"}, first)
}

// findHostsFile returns the path of compose.hosts in the current directory or the nearest one above it, or "". With
// $DNET_TARGET it returns that target's file, and never another, which could be production's.
func (a *app) findHostsFile() (string, error) {
	name := "compose.hosts"
	target := a.Getenv("DNET_TARGET")
	if target != "" {
		name = "compose." + target + ".hosts"
	}
	if filepath.Base(name) != name {
		return "", invalid("$DNET_TARGET", target, "want a name such as staging")
	}

	directory, _ := os.Getwd() // without one, there is no project either
	for previous := ""; directory != previous; previous, directory = directory, filepath.Dir(directory) {
		entries, _ := os.ReadDir(directory)
		var others []string
		for _, entry := range entries {
			if entry.Name() == name {
				return filepath.Join(directory, name), nil
			}
			if strings.HasPrefix(entry.Name(), "compose.") && strings.HasSuffix(entry.Name(), ".hosts") {
				others = append(others, entry.Name())
			}
		}

		if len(others) > 0 {
			missing := fmt.Errorf("this machine has no daemon, and %s has no %s, only %s", directory, name, strings.Join(others, ", "))
			return "", advise(cnm.E("", cnm.Unavailable, missing), "choose compose.TARGET.hosts with $DNET_TARGET, or name a host with --host ssh://HOST")
		}
	}
	return "", nil
}

// findProjectLogins returns the logins of the project in the current directory, and the name of the file that has them.
// There are none outside a project.
func (a *app) findProjectLogins(ctx context.Context) (logins []sshlogin.Target, fileName string, _ error) {
	if a.Projects == nil {
		return nil, "", nil
	}
	path, err := a.findHostsFile()
	if path == "" {
		return nil, "", err
	}

	logins, err = a.Projects.ReadLogins(ctx, path)
	return logins, filepath.Base(path), err
}

// clientFor is like client. But on a machine without a daemon, a command that only reads gets the first host of the
// current project that accepts a login.
func (a *app) clientFor(cmd *cobra.Command) (*client.Client, error) {
	ctx := cmd.Context()
	if !onlyReads(cmd) || !a.lacksDaemon() {
		return a.client(ctx)
	}

	logins, fileName, err := a.findProjectLogins(ctx)
	if err != nil {
		return nil, err
	}
	if len(logins) == 0 {
		return a.client(ctx)
	}

	var failures []error
	for _, login := range logins {
		a.host = login.Address()
		c, err := a.client(ctx)
		if err != nil {
			failures = append(failures, err)
			continue
		}

		for _, failure := range failures {
			a.notef("warning: %v\n", failure)
		}
		a.notef("note: asking %s of %s; for other commands there, add --host %s\n", login, fileName, shellcmd.Word(a.host))
		return c, nil
	}
	return nil, errors.Join(failures...)
}

// adviseHost replaces the advice to start the daemon, on a machine that has never had one, by advice to name a host. It
// returns other errors unchanged.
func (a *app) adviseHost(ctx context.Context, cmd *cobra.Command, err error) error {
	var report *httpapi.Error
	lacksSocket := errors.As(err, &report) && errors.Is(err, fs.ErrNotExist) && strings.Contains(report.Message, client.DefaultAddress)
	if !lacksSocket || cmd == nil || !a.lacksDaemon() || !worksOverSSH(cmd) {
		return err
	}

	logins, fileName, _ := a.findProjectLogins(ctx) // without them, the advice has a placeholder
	if len(logins) == 0 {
		return advise(err, "for a server's daemon, add --host ssh://HOST; for this machine's: "+report.Detail)
	}

	line := shellcmd.New("dnet").Flag("--host", logins[0].Address()).String()
	for _, argument := range a.Args {
		line += " " + shellcmd.Word(argument)
	}
	return advise(err, fmt.Sprintf("this machine has no daemon; for %s of %s, run: %s", logins[0], fileName, line))
}
