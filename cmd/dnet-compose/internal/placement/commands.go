package placement

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// This file builds the commands that messages print.

// commandLine returns a command line. It quotes each word.
func commandLine(all ...string) string {
	quoted := make([]string, len(all))
	for i, word := range all {
		quoted[i] = shellcmd.Word(word)
	}
	return strings.Join(quoted, " ")
}

// Command returns a command line of dnet compose for the same project.
func (r Request) Command(arguments ...string) string {
	program := []string{"dnet", "compose"}
	if r.Via != "" && !NeedsFiles(arguments[0]) {
		program = []string{"dnet", "--host", "ssh://" + r.Via, "compose"}
	}

	return commandLine(slices.Concat(program, r.Selectors, arguments)...)
}

// repeatFlag returns a flag once for each value.
func repeatFlag(flag string, values []string) []string {
	var arguments []string
	for _, value := range values {
		arguments = append(arguments, flag, value)
	}

	return arguments
}

// upCommand returns an "up" command to suggest in a refusal, with "FLAG VALUE" added for each value. It repeats the
// user's services, --without, --leave-data and --move-data, so that it deploys no more than was asked for, and is not
// refused for an earlier reason again.
func (r Request) upCommand(flag string, values ...string) string {
	added := values
	if flag == "--move-data" {
		added = r.withSources(values)
	}

	arguments := slices.Concat(
		[]string{"up"},
		repeatFlag("--without", r.Without),
		repeatFlag("--leave-data", r.LeaveData),
		repeatFlag("--move-data", r.withSources(r.MoveData)),
		repeatFlag(flag, added),
	)
	if r.isOneOff { // the services and image flags were meant for run
		return r.Command(arguments...)
	}

	arguments = slices.Concat(arguments, r.imageFlags(), r.Named)
	if flag == "--move-data" { // that flag is refused unless the command starts its services
		arguments = append(arguments, filter(values, r.IsOnlyDependency)...)
	}

	return r.Command(arguments...)
}

// withSources returns the values of --move-data for some services.
func (r Request) withSources(services []string) []string {
	var values []string
	for _, service := range services {
		values = append(values, strings.TrimSuffix(service+"="+r.MoveFrom[service], "="))
	}

	return values
}

// commandToKeep returns the "up" that starts some services on the copy of their data that a host has now. An empty
// host stands for the services' new host.
func (r Request) commandToKeep(host string, services ...string) string {
	r.MoveData = filter(r.MoveData, func(name string) bool { return !slices.Contains(services, name) })
	if host == "" {
		return r.upCommand("--leave-data", services...)
	}

	sources := map[string]string{}
	maps.Copy(sources, r.MoveFrom)
	for _, service := range services {
		sources[service] = host
	}
	r.MoveFrom = sources

	return r.upCommand("--move-data", services...)
}

// imageFlags returns the flags without which a repeated command would succeed with the old images.
func (r Request) imageFlags() []string {
	var flags []string
	if r.Build {
		flags = append(flags, "--build")
	}
	if r.Pull != "" {
		flags = append(flags, "--pull", r.Pull)
	}
	if r.LocalImages {
		flags = append(flags, "--local-images")
	}

	return flags
}

// commandWithout returns the refused deployment or rollback, with one more host left out.
func (p *planner) commandWithout(host string) string {
	if p.Rollback == nil {
		return p.upCommand("--without", host)
	}

	return p.RollbackCommand(append([]string{"--without", host}, p.Rollback.Services...)...)
}

// RollbackCommand returns a "rollback" that leaves out the same hosts.
func (r Request) RollbackCommand(arguments ...string) string {
	return r.Command(slices.Concat([]string{"rollback"}, repeatFlag("--without", r.Without), arguments)...)
}

// Numbered returns commands as a list, one on each line.
func Numbered(commands []string) string {
	lines := make([]string, len(commands))
	for i, command := range commands {
		lines[i] = fmt.Sprintf("%d. %s", i+1, command)
	}
	return strings.Join(lines, "\n")
}

// sshCommand returns the ssh command, to which the caller appends what to run on the host. It returns nil for the local
// host, for which h may be nil.
func (h *Facts) sshCommand() []string {
	if h == nil || h.IsLocal {
		return nil
	}

	// The user's ssh_config may start tmux at each login. ssh would then refuse the command, or mangle an archive.
	command := []string{"ssh", "-T", "-o", "RemoteCommand=none"}
	if h.SSH == nil { // only its Docker is reached, so its name is a guess at the SSH destination
		return append(command, h.Name)
	}

	return append(command, h.SSH...)
}

// SSHPrefix returns the start of a command line that runs a program on the host, or "" for the local host.
func (h *Facts) SSHPrefix() string { return commandLine(h.sshCommand()...) }

// commandOn returns a command line that runs a script on a host.
func commandOn(h *Facts, script string) string {
	if h.sshCommand() == nil {
		return script
	}
	return commandLine(append(h.sshCommand(), script)...)
}
