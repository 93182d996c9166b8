package plan

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
)

// This file builds the commands that messages print.

// Command returns a command line of dnet compose for the same project.
func (r Request) Command(arguments ...string) string {
	program := []string{"dnet", "compose"}
	if r.Via != "" && !NeedsFiles(arguments[0]) {
		program = []string{"dnet", "--host", "ssh://" + r.Via, "compose"}
	}

	return lists.CommandLine(slices.Concat(program, r.Selectors, arguments)...)
}

// RepeatFlag returns a flag once for each value.
func RepeatFlag(flag string, values []string) []string {
	return lists.FlatMap(values, func(value string) []string { return []string{flag, value} })
}

// UpCommand returns an "up" command to suggest in a refusal, with "FLAG VALUE" added for each value. It repeats the
// user's services, --without, --leave-data and --move-data, so that it deploys no more than was asked for, and is not
// refused for an earlier reason again.
func (r Request) UpCommand(flag string, values ...string) string {
	return r.Command(r.listUpArguments(flag, values...)...)
}

func (r Request) listUpArguments(flag string, values ...string) []string {
	added := values
	if flag == "--move-data" {
		added = r.withSources(values)
	}

	arguments := slices.Concat(
		[]string{"up"},
		RepeatFlag("--without", r.Without),
		RepeatFlag("--leave-data", r.LeaveData),
		RepeatFlag("--move-data", r.withSources(r.MoveData)),
		RepeatFlag(flag, added),
	)
	if r.TakeOver != "" && flag != "--take-over" {
		arguments = append(arguments, "--take-over", r.TakeOver)
	}
	if r.ClosePorts {
		arguments = append(arguments, "--close-ports")
	}
	if r.IsOneOff { // the services and image flags were meant for run
		return arguments
	}

	arguments = slices.Concat(arguments, r.imageFlags(), r.Named)
	if flag == "--move-data" { // that flag is refused unless the command starts its services
		arguments = append(arguments, lists.Filter(values, r.IsOnlyDependency)...)
	}

	return arguments
}

// UpCommandWith is UpCommand for a flag without a value.
func (r Request) UpCommandWith(flag string) string {
	arguments := r.listUpArguments("")

	return r.Command(slices.Insert(arguments, 1, flag)...)
}

// ListRestoreSteps returns the steps that start some services without their lost data, restore it, and deploy the rest. The
// other services start last, so that no migration runs before the restore. So do those in late, which have lost data too.
func (r Request) ListRestoreSteps(withoutData, late []string) []string {
	early := lists.Filter(withoutData, func(name string) bool { return !slices.Contains(late, name) })

	alone := r
	alone.IsOneOff = false
	alone.Named = early
	alone.MoveData = lists.Intersect(r.MoveData, early)

	isAll := len(lists.Intersect(r.Services, early)) == len(r.Services)
	if isAll {
		alone.Named = r.Named
	}

	restore := "restore your backup with the service's own tool, as in: " + r.Command("exec", "-T", early[0]) + " TOOL <BACKUP"
	steps := []string{alone.UpCommand("--leave-data", early...), restore}
	if !isAll {
		steps = append(steps, r.UpCommand("--leave-data", late...))
	}
	if len(late) > 0 {
		steps = append(steps, "if your backup includes files of "+lists.Join(late)+", restore them too")
	}

	return steps
}

// withSources returns the values of --move-data for some services.
func (r Request) withSources(services []string) []string {
	return lists.Map(services, func(service string) string { return strings.TrimSuffix(service+"="+r.MoveFrom[service], "=") })
}

// CommandToKeep returns the "up" that starts some services on the copy of their data that is on a host now. An empty host stands for
// the services' new host.
func (r Request) CommandToKeep(host string, services ...string) string {
	r.MoveData = lists.Filter(r.MoveData, func(name string) bool { return !slices.Contains(services, name) })
	if host == "" {
		return r.UpCommand("--leave-data", services...)
	}

	sources := map[string]string{}
	maps.Copy(sources, r.MoveFrom)
	for _, service := range services {
		sources[service] = host
	}
	r.MoveFrom = sources

	return r.UpCommand("--move-data", services...)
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

// RollbackCommand returns a "rollback" that leaves out the same hosts.
func (r Request) RollbackCommand(arguments ...string) string {
	return r.Command(slices.Concat([]string{"rollback"}, RepeatFlag("--without", r.Without), arguments)...)
}

// Numbered returns commands as a list, one on each line.
func Numbered(commands []string) string {
	lines := make([]string, len(commands))
	for i, command := range commands {
		lines[i] = fmt.Sprintf("%d. %s", i+1, command)
	}
	return strings.Join(lines, "\n")
}

// AsProject returns the request with the name of another project.
func (r Request) AsProject(name string) Request {
	r.Selectors = lists.Filter(r.Selectors, func(flag string) bool { return !strings.HasPrefix(flag, "--project-name=") })
	r.Selectors = append(r.Selectors, "--project-name="+name)

	return r
}
