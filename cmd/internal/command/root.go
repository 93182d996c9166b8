package command

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/internal/cnm"
)

// root returns the tree of commands. The help lists the groups in this order, and the commands of a group alphabetically.
func (a *app) root() *cobra.Command {
	root := a.trunk()
	add(root, "Run a project:", a.composeCommand())
	add(root, "Manage the cluster, and find faults:", a.clusterCommand(), a.doctorCommand(), a.whyCommand())
	add(root, "Monitoring:", a.psCommand(), a.portCommand(), a.inspectCommand(), a.topCommand(), a.webCommand(), a.eventsCommand(), a.flowsCommand(), a.dnsCommand())
	add(root, "Resources:", a.networkCommand(), a.serviceCommand(), a.policyCommand(), a.peerCommand(), a.applyCommand(), a.diffCommand(), a.getCommand(), a.importCommand())
	add(root, "Daemon:", a.daemonCommand(), a.pluginCommand(), a.setupCommand(), a.configCommand(), a.repairCommand(), a.dumpCommand(),
		a.infoCommand(), a.versionCommand())
	add(root, "Containers without a runtime:", a.runCommand(), a.execCommand(), a.stopCommand(), a.killCommand(), a.removeCommand())
	add(root, "Low-level and legacy commands:", a.containerCommand(), a.endpointCommand(), a.sandboxCommand())
	root.AddCommand(a.pageCommand())
	return group(root)
}

// daemonRoot returns the command tree of dnetd.
func (a *app) daemonRoot() *cobra.Command {
	root := a.trunk()
	root.Short, root.Example = "The dnet daemon", ""
	root.Long = `dnetd implements "dnet daemon", "dnet config" and "dnet plugin serve", and takes the same flags.`
	group(root, a.daemonCommand(), a.pluginCommand(), a.configCommand(), a.withdrawCommand())
	// Hide the global flags, because their help texts are written for the client, dnet, and not for dnetd.
	hide := func(f *pflag.Flag) { f.Hidden = true }
	root.Flags().VisitAll(hide)
	root.PersistentFlags().VisitAll(hide)
	root.CompletionOptions.DisableDefaultCmd = true
	root.InitDefaultHelpCmd() // otherwise "help" would be taken for an argument of the daemon
	return root
}

// trunk returns the root command with its global flags, but without subcommands.
func (a *app) trunk() *cobra.Command {
	root := &cobra.Command{
		Use:     "dnet",
		Version: a.Version,
		Short:   "Container networking for one host or many",
		Long: `dnet manages container networks on one host or many, with DNS, published ports, load balancing and
network policies. "dnet compose" runs an unchanged Docker Compose project on several hosts.

Commands talk to the daemon, which "dnet daemon" starts. Refer to a resource by name, ID or ID
prefix, and to a sandbox also by its container ID.`,
		Example: `  dnet cluster add --package bin host2 host3
  dnet compose up
  dnet doctor
  dnet why outside blog-db-1:6379`,
		SilenceErrors:    true,
		SilenceUsage:     true,
		TraverseChildren: true,
	}
	root.CompletionOptions.DisableDescriptions = false
	root.SetOut(a.out)
	root.SetErr(a.Stderr)
	root.SetUsageFunc(writeUsage)
	root.SetFlagErrorFunc(a.flagError)
	flags := root.PersistentFlags()
	flags.StringVarP(&a.host, "host", "H", "", "`address` of the daemon: unix:///path, ssh://user@host or tcp://host:port (default $DNET_HOST, else "+client.DefaultAddress+")")
	flags.StringVar(&a.tlsCA, "tlscacert", "", "CA certificate `file` for verifying the daemon")
	flags.StringVar(&a.tlsCert, "tlscert", "", "client certificate `file`")
	flags.StringVar(&a.tlsKey, "tlskey", "", "client key `file`")
	flags.StringVar(&a.tokenFile, "token-file", "", "`file` with the bearer token for TCP connections")
	flags.BoolVarP(&a.debug, "debug", "D", false, "print the requests sent to the daemon")
	// These flags are valid only before a subcommand, because subcommands use -l and -c for other purposes.
	root.Flags().BoolVarP(&a.asDaemon, "daemon", "d", false, "same as: dnet daemon")
	root.Flags().StringVarP(&a.logLevel, "log-level", "l", "info", "daemon log level; for other commands, debug implies --debug")
	root.Flags().StringVarP(&a.configFile, "cfg-file", "c", "", "daemon configuration `file`")
	return root
}

// add adds commands under a heading of the help.
func add(root *cobra.Command, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: title, Title: title})
	for _, c := range commands {
		c.GroupID = title
	}
	root.AddCommand(commands...)
}

// group makes cmd the parent of the given subcommands. Run alone, it prints its help.
func group(cmd *cobra.Command, below ...*cobra.Command) *cobra.Command {
	cmd.AddCommand(below...)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return cmd.Help()
		}
		return notCommand(cmd, args[0])
	}
	// Make shell completion offer only the subcommands, and no file names.
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	return cmd
}

// exactly returns a cobra validator that requires exactly len(names) positional arguments. The names appear in the
// error message for missing arguments.
func exactly(names ...string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error { return count(args, len(names), names) }
}

// atLeast returns a validator that requires one positional argument for each of the names, and allows the last to
// repeat.
func atLeast(names ...string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error { return count(args, -1, names) }
}

// atMost returns a cobra validator that allows at most len(names) positional arguments.
func atMost(names ...string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error { return count(args, len(names), nil) }
}

func count(args []string, most int, names []string) error {
	switch {
	case len(args) < len(names):
		return cnm.E("", cnm.Invalid, errors.New("missing argument: "+strings.Join(names[len(args):], ", ")))
	case most >= 0 && len(args) > most:
		return cnm.E("", cnm.Invalid, fmt.Errorf("unexpected argument %q", args[most]))
	}
	for i, arg := range args {
		if strings.TrimSpace(arg) == "" {
			return cnm.E("", cnm.Invalid, fmt.Errorf("argument %d is empty", i+1))
		}
	}
	return nil
}
