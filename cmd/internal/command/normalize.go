package command

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// program is the cobra annotation key that marks commands, such as run and exec, whose trailing arguments belong to
// another program.
const program = "program"

// normalize rewrites command-line arguments from the legacy syntax of moby/libnetwork's dnet into the syntax that cobra
// expects. Flag values and arguments after "--" are left unchanged.
//
// The legacy syntax differs in two ways. A long flag may have one dash, as in -no-trunc. And "dnet -d FLAGS" means
// "dnet daemon FLAGS".
//
// The "bare" parameter, if not empty, is the default command to insert when args name no command.
func normalize(root *cobra.Command, args []string, bare string) []string {
	if len(args) > 0 && strings.HasPrefix(args[0], cobra.ShellCompRequestCmd) {
		return args
	}
	n := normalizer{command: root, first: -1}
	rest := args
	for len(rest) > 0 {
		rest = n.next(rest)
	}
	if !n.daemon && n.first < 0 && bare != "" {
		return normalize(root, slices.Concat([]string{bare}, n.out), "")
	}
	if !n.daemon {
		return n.out
	}
	before, behind := n.out, []string(nil)
	if n.first >= 0 {
		before, behind = n.out[:n.first], n.out[n.first:]
	}
	if len(behind) > 0 && behind[0] == daemonName {
		behind = behind[1:]
	}
	return slices.Concat([]string{daemonName}, before, behind)
}

// normalizer holds the state of normalize.
type normalizer struct {
	command *cobra.Command
	out     []string
	// daemon is set if the arguments select the "daemon" command.
	daemon bool
	// first is the index in normalizer.out of the first subcommand name. It is negative until a subcommand has been
	// parsed.
	first int
	// words is true once a positional argument has been parsed. Later arguments are then not treated as subcommands.
	words bool
}

// next consumes one argument, with its value if it has one, and returns the remaining arguments.
func (n *normalizer) next(args []string) []string {
	arg, rest := args[0], args[1:]
	switch {
	case arg == "--":
		n.out = append(n.out, args...)
		return nil
	case len(arg) < 2 || arg[0] != '-':
		return n.word(arg, rest)
	}
	f := n.flag(arg)
	if f.daemon {
		n.daemon = true
		if f.arg == "" {
			return rest
		}
	}
	n.out = append(n.out, f.arg)
	if f.takesNext && len(rest) > 0 {
		n.out = append(n.out, rest[0])
		rest = rest[1:]
	}
	return rest
}

// word consumes a subcommand or a positional argument.
func (n *normalizer) word(arg string, rest []string) []string {
	n.out = append(n.out, arg)
	if n.words {
		return rest
	}
	for _, below := range n.command.Commands() {
		if below.Name() == arg || below.HasAlias(arg) {
			if !n.command.HasParent() {
				n.first = len(n.out) - 1
				n.daemon = n.daemon || arg == daemonName
			}
			n.command = below
			return rest
		}
	}
	n.words = true
	if n.command.Annotations[program] != "" {
		n.out = append(n.out, rest...)
		return nil
	}
	return rest
}

// flagged is the result of parsing one command-line argument that sets a flag.
type flagged struct {
	// arg is the command-line argument as cobra expects it, with two dashes before a long flag. It is empty if the
	// argument was only -d or --daemon.
	arg string
	// daemon is true if the command-line argument contained -d or --daemon and came before any subcommand. That flag is
	// then removed from the rewritten argument (flagged.arg).
	daemon bool
	// takesNext says that the next argument is the flag's value.
	takesNext bool
}

func (n *normalizer) flag(arg string) flagged {
	n.command.InitDefaultHelpFlag()
	n.command.InheritedFlags() // called for its side effect: it merges the inherited flags into Flags()
	flags := n.command.Flags()
	name, value, given := strings.Cut(strings.TrimLeft(arg, "-"), "=")
	long := flags.Lookup(name)
	if long == nil && !n.command.HasParent() {
		long = daemonFlag(n.command, name) // try the "daemon" command's flags too, because a later -d may select that command
	}
	if strings.HasPrefix(arg, "--") || (long != nil && len(name) > 1) {
		if !strings.HasPrefix(arg, "--") {
			arg = "-" + arg
		}
		enabled := !given || value == "true"
		if long != nil && name == "daemon" && !n.command.HasParent() && enabled {
			return flagged{daemon: true}
		}
		return flagged{arg: arg, takesNext: long != nil && long.NoOptDefVal == "" && !given}
	}
	if arg == "-d=true" && !n.command.HasParent() {
		return flagged{daemon: true}
	}
	return n.letters(flags, flagged{arg: arg})
}

// daemonFlag returns the flag of the "daemon" command with the given name, or nil.
func daemonFlag(root *cobra.Command, name string) *pflag.Flag {
	for _, below := range root.Commands() {
		if below.Name() == daemonName {
			return below.Flags().Lookup(name)
		}
	}
	return nil
}

// letters parses combined shorthand flags, as in -it. Only the last one can take a value.
func (n *normalizer) letters(flags *pflag.FlagSet, f flagged) flagged {
	for i := 1; i < len(f.arg); i++ {
		flag := flags.ShorthandLookup(f.arg[i : i+1])
		if flag == nil || (i+1 < len(f.arg) && f.arg[i+1] == '=') {
			return f
		}
		if flag.NoOptDefVal == "" {
			f.takesNext = i == len(f.arg)-1
			return f
		}
		if flag.Name == "daemon" && !n.command.HasParent() {
			f.daemon = true
			f.arg = f.arg[:i] + f.arg[i+1:]
			i--
		}
	}
	if f.arg == "-" {
		f.arg = ""
	}
	return f
}
