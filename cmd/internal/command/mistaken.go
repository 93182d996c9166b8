package command

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/spelling"
)

// notCommand returns the error for an unknown subcommand.
func notCommand(cmd *cobra.Command, word string) error {
	// commandHabits has advice for Docker's and podman's commands, under keys such as "network reload".
	parentPath := strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name())
	hint := commandHabits()[strings.TrimSpace(parentPath+" "+word)]
	if hint == "" {
		hint = suggestCommand(cmd, word)
	}
	return cnm.E("", cnm.Invalid, fmt.Errorf("%q is not a command of %q; %s", word, cmd.CommandPath(), hint))
}

// suggestCommand returns a hint for an unknown subcommand of cmd. It prefers commands of the same name elsewhere in the
// command tree, then similarly spelled subcommands. If there are neither, it lists all subcommands.
func suggestCommand(cmd *cobra.Command, word string) string {
	var subcommands []string
	for _, child := range cmd.Commands() {
		if child.IsAvailableCommand() {
			subcommands = append(subcommands, child.Name())
		}
	}

	sameName := commandsCalled(cmd.Root(), word)
	similar := spelling.Near(word, subcommands)
	if len(sameName) > 0 && cmd.Name() != "compose" { // dnet's other commands do not act on a project
		return spelling.Meant(sameName[:min(len(sameName), maxCommands)])
	}
	if len(similar) > 0 {
		return spelling.Meant(similar)
	}
	return "available: " + strings.Join(subcommands, ", ")
}

// maxCommands is the maximum number of suggestions when several commands have the name that the user typed.
const maxCommands = 3

// commandsCalled returns the full paths of all commands with the given name or alias. Those for containers, networks and endpoints
// come first.
func commandsCalled(cmd *cobra.Command, word string) []string {
	var out []string
	all := slices.Clone(cmd.Commands())
	slices.SortStableFunc(all, func(a, b *cobra.Command) int {
		rank := func(c *cobra.Command) int {
			return slices.Index([]string{"endpoint", "network", "container"}, c.Name())
		}
		return cmp.Compare(rank(b), rank(a))
	})
	for _, below := range all {
		if below.IsAvailableCommand() && (below.Name() == word || below.HasAlias(word) || slices.Contains(below.SuggestFor, word)) {
			out = append(out, below.CommandPath())
		}
		out = append(out, commandsCalled(below, word)...)
	}
	return out
}

// flagError explains a flag error and suggests a correction. If the subcommand is unknown too, it reports that instead.
func (a *app) flagError(cmd *cobra.Command, err error) error {
	if cmd.HasSubCommands() {
		_, rest, _ := cmd.Root().Find(a.Args)
		if i := slices.IndexFunc(rest, func(word string) bool { return !strings.HasPrefix(word, "-") }); i == 0 {
			return notCommand(cmd, rest[i])
		}
	}
	var unknown *pflag.NotExistError
	var value *pflag.InvalidValueError
	switch {
	case errors.As(err, &value):
		err = fmt.Errorf("--%s %s: %w", value.GetFlag().Name, value.GetValue(), value.Unwrap())
	case errors.As(err, &unknown):
		err = unknownFlag(cmd, unknown.GetSpecifiedName())
	}
	return cnm.E("", cnm.Invalid, err)
}

func unknownFlag(cmd *cobra.Command, name string) error {
	if why := flagHabits(cmd)[name]; why != "" {
		return fmt.Errorf("unknown flag: %s; %s", dashed(name), why)
	}
	var known []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			known = append(known, f.Name)
		}
	})
	near := spelling.Near(name, known)
	switch why := otherFlag(cmd); {
	case len(name) > 1 && len(near) > 0:
	case len(name) > 1 && slices.Contains(known, "opt"):
		return fmt.Errorf("unknown flag: %s; driver options have the form -o %s=VALUE", dashed(name), name)
	case why != "":
		return fmt.Errorf("unknown flag: %s; %s", dashed(name), why)
	default:
		return fmt.Errorf("unknown flag: %s", dashed(name))
	}
	for i := range near {
		near[i] = dashed(near[i])
	}
	return fmt.Errorf("unknown flag: %s; %s", dashed(name), spelling.Meant(near))
}

func dashed(name string) string {
	if len(name) == 1 {
		return "-" + name
	}
	return "--" + name
}
