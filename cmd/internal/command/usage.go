package command

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// lineWidth is the maximum width, in characters, of a line in flag lists and compact tables.
const lineWidth = 120

// writeUsage replaces cobra's usage text, which omits aliases from command lists and appends
// "[=true|false]" to every switch.
func writeUsage(cmd *cobra.Command) error {
	var b strings.Builder
	section := func(title, body string) {
		if body != "" {
			fmt.Fprintf(&b, "\n%s\n%s\n", title, strings.TrimRight(body, "\n"))
		}
	}
	line := cmd.UseLine()
	if cmd.HasAvailableSubCommands() {
		line = cmd.CommandPath() + " COMMAND [flags]"
	}
	fmt.Fprintf(&b, "Usage:\n  %s\n", line)
	if len(cmd.Aliases) > 0 {
		section("Aliases:", "  "+cmd.NameAndAliases())
	}
	section("Examples:", cmd.Example)
	ungrouped := "Available Commands:"
	for _, g := range cmd.Groups() {
		section(g.Title, commandList(cmd, g.ID))
		ungrouped = "Additional Commands:"
	}
	section(ungrouped, commandList(cmd, ""))
	section("Flags:", flagList(cmd.LocalFlags()))
	section("Global Flags:", flagList(cmd.InheritedFlags()))
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(&b, "\nRun \"%s COMMAND --help\" for more about a command.\n", cmd.CommandPath())
	}
	_, err := io.WriteString(cmd.OutOrStderr(), b.String())
	return err
}

// summary returns the short description of a command, with its aliases.
func summary(cmd *cobra.Command) string {
	if len(cmd.Aliases) == 0 {
		return cmd.Short
	}
	return cmd.Short + " (also: " + strings.Join(cmd.Aliases, ", ") + ")"
}

func commandList(parent *cobra.Command, groupID string) string {
	var b strings.Builder
	for _, cmd := range parent.Commands() {
		if cmd.GroupID == groupID && !cmd.Hidden {
			fmt.Fprintf(&b, "  %-*s %s\n", cmd.NamePadding(), cmd.Name(), summary(cmd))
		}
	}
	return b.String()
}

// flagList describes the visible flags and their defaults, wrapped at lineWidth.
func flagList(flags *pflag.FlagSet) string {
	var names, usages []string
	indent := 0
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		name := "      --" + f.Name
		if f.Shorthand != "" {
			name = "  -" + f.Shorthand + ", --" + f.Name
		}
		value, usage := pflag.UnquoteUsage(f)
		if f.Value.Type() != "bool" {
			name += " " + value
		}
		if !slices.Contains([]string{"", "false", "0", "0s", "[]"}, f.DefValue) {
			usage += " (default " + f.DefValue + ")"
		}
		names, usages, indent = append(names, name), append(usages, usage), max(indent, len(name)+2)
	})
	var b strings.Builder
	for i, name := range names {
		line := fmt.Sprintf("%-*s", indent, name)
		for word := range strings.FieldsSeq(usages[i]) {
			if len(line)+1+len(word) > lineWidth {
				b.WriteString(line + "\n")
				line = strings.Repeat(" ", indent)
			}
			line += " " + word
		}
		b.WriteString(line + "\n")
	}
	return b.String()
}
