package command

import (
	"context"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/internal/declaration"
)

// DeployFlag is passed as the first argument of dnet-compose, and means that the other arguments are a dnet command line.
const DeployFlag = "--dnet"

// Deployer implements `dnet compose`. An implementation may exec another program, and then returns only on failure.
type Deployer interface {
	// Deploy runs the call. The exit code is nonzero only to pass on that of Docker Compose or of the user's command.
	Deploy(context.Context, ComposeCall) (exitCode int, err error)
}

// ComposeCall is a parsed command line of `dnet compose`.
type ComposeCall struct {
	// Verb is the subcommand, such as "up", and Args are its positional arguments. For a verb whose flags only
	// Docker Compose parses, Args has the flags too.
	Verb string
	Args []string
	// Target, Files, Directory and Project hold the flags that select the project.
	Target    string
	Files     []string
	Directory string
	Project   declaration.ComposeOptions
	// Global holds Compose's other flags before the verb, and Flags those after it.
	Global, Flags ComposeFlags
	DryRun        bool
	// Via is the [USER@]HOST[:PORT] of an ssh:// address, or empty. With it, Daemon is this machine's, if it has one.
	// ViaIsFlag is true if the address is from --host, and false if it is from $DNET_HOST.
	Via       string
	ViaIsFlag bool

	Daemon                *client.Client
	Stdin, Stdout, Stderr *os.File
	// Notef prints to the standard error, and Table to the standard output. Both escape control characters.
	Notef func(format string, args ...any)
	Table func(heading []string, rows [][]string, whole bool)
	// Confirm asks a question, and reports whether the answer is yes.
	Confirm func(ctx context.Context, question string) bool
}

// ComposeFlags holds the values of the flags that the user gave, by their long names. A boolean flag's value is "true" or
// "false".
type ComposeFlags map[string][]string

// Value returns the last value of a flag, or "".
func (f ComposeFlags) Value(name string) string {
	values := f[name]
	if len(values) == 0 {
		return ""
	}

	return values[len(values)-1]
}

// IsSet reports whether a boolean flag is true.
func (f ComposeFlags) IsSet(name string) bool { return f.Value(name) == "true" }

// composeVerb describes a subcommand of dnet compose.
type composeVerb struct {
	use, short string
	args       cobra.PositionalArgs
	// switches lists the Compose flags that take no value, and values the flags that take one. Each entry is NAME or
	// NAME,LETTER.
	switches, values string
}

// composeVerbs returns the subcommands of dnet compose whose flags dnet parses itself. passedVerbs has the others.
func composeVerbs() []composeVerb {
	return []composeVerb{
		{
			use: "up [SERVICE...]", short: "Deploy or update the project, one host at a time",
			switches: "always-recreate-deps build detach,d force-recreate no-build no-color no-deps no-recreate no-start quiet-build quiet-pull remove-orphans renew-anon-volumes,V",
			values:   "pull scale timeout,t",
		},
		{use: "rollback [SERVICE...]", short: "Return to what was running before the last change", values: "timeout,t"},
		{use: "down [SERVICE...]", short: "Remove the project's containers, services and networks", switches: "remove-orphans volumes,v", values: "rmi timeout,t"},
		{use: "ps [SERVICE...]", short: "List the containers of all hosts", switches: "all,a no-trunc orphans quiet,q services", values: "filter format status"},
		{use: "logs [SERVICE...]", short: "Show the logs of all hosts", switches: "follow,f no-color no-log-prefix timestamps,t", values: "index since tail,n until"},
		{use: "pull [SERVICE...]", short: "Pull each host's images", switches: "ignore-buildable ignore-pull-failures include-deps quiet,q", values: "policy"},
		{
			use: "build [SERVICE...]", short: "Build images once, and send them to their services' hosts",
			switches: "check no-cache print pull push quiet,q with-dependencies", values: "build-arg builder memory,m progress provenance sbom ssh",
		},
		{use: "stop [SERVICE...]", short: "Stop containers on all hosts", values: "timeout,t"},
		{use: "start [SERVICE...]", short: "Start stopped containers, one host at a time"},
		{use: "restart [SERVICE...]", short: "Restart containers, one host at a time", switches: "no-deps", values: "timeout,t"},
		{
			use: "run SERVICE [COMMAND...]", short: "Run a one-off container on a host of a service", args: serviceAndCommand("SERVICE"),
			switches: "build detach,d interactive,i no-deps no-TTY,T no-tty quiet,q quiet-build quiet-pull remove-orphans rm service-ports,P tty,t use-aliases",
			values:   "cap-add cap-drop entrypoint env,e env-from-file label,l name publish,p pull user,u volume,v workdir,w",
		},
		{
			use: "exec SERVICE COMMAND...", short: "Run a command in a running container of a service", args: serviceAndCommand("SERVICE", "COMMAND"),
			switches: "detach,d interactive,i no-TTY,T no-tty privileged tty,t", values: "env,e index user,u workdir,w",
		},
		{
			use: "cp SOURCE DESTINATION", short: "Copy files into the containers of a service, or out of one", args: exactly("SOURCE", "DESTINATION"),
			switches: "all archive,a follow-link,L", values: "index",
		},
		{use: "agent", short: "Serve another host's dnet compose on the standard streams", args: exactly()},
		{
			use: "create [SERVICE...]", short: "Create containers on their hosts, without starting them",
			switches: "build force-recreate no-build no-recreate quiet-pull remove-orphans", values: "pull scale",
		},
		{use: "scale SERVICE=NUMBER...", short: "Set the number of containers on each host of a service", args: atLeast("SERVICE=NUMBER"), switches: "no-deps"},
		{use: "with COMMAND...", short: "Run a command, such as docker exec, that sees the containers of all hosts", args: serviceAndCommand("COMMAND")},
	}
}

// serviceAndCommand is like atLeast, but allows the arguments of the user's command to be empty strings.
func serviceAndCommand(names ...string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		return count(args[:min(len(args), len(names))], -1, names)
	}
}

func (a *app) composeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "compose", Short: "Run an unchanged Compose project on several hosts",
		Long: `Runs Docker Compose for each host in the project's file compose.hosts, here directly and elsewhere over SSH. A generated
override puts the project on overlay networks, and gives each host its own services. Your files stay as they are.

Each line of compose.hosts is a host and its services. The first host also runs whatever no line names:

  host1 web
  host2 web worker

A host that runs nothing needs no line. To retire one, leave its line without services for one "up".

The lines "project: name", "project: file", "project: env-file" and "project: profile" stand for the flags of those names.`,
		Example: "  dnet compose up\n  dnet compose --target staging up\n  dnet compose --profile tools run --rm migrate\n  dnet compose logs -f web",
	}

	call := &ComposeCall{Stdin: a.Stdin, Stdout: a.Stdout, Stderr: a.Stderr, Notef: a.notef, Table: a.table, Confirm: a.askYesNo}
	flags := cmd.Flags()
	flags.StringVar(&call.Target, "target", "", "`name` of a deployment, such as staging: read compose.NAME.hosts (default $DNET_TARGET)")
	flags.StringArrayVarP(&call.Files, "file", "f", nil, "Compose `file`; repeatable")
	flags.StringVar(&call.Directory, "project-directory", "", "`directory` of the project and of compose.hosts (default that of the first file)")
	flags.StringVarP(&call.Project.ProjectName, "project-name", "p", "", "`name` of the project")
	flags.StringArrayVar(&call.Project.EnvFiles, "env-file", nil, "`file` with variables, instead of .env; repeatable")
	flags.StringArrayVar(&call.Project.Profiles, "profile", nil, "`profile` to enable; repeatable")
	cmd.PersistentFlags().BoolVar(&call.DryRun, "dry-run", false, "check the hosts, and only show the plan and what Compose would do")
	acceptComposeFlags(cmd, "all-resources compatibility verbose", "ansi parallel progress")

	for _, verb := range composeVerbs() {
		cmd.AddCommand(a.composeVerbCommand(verb, call))
	}
	for _, verb := range passedVerbs() {
		cmd.AddCommand(a.passedVerbCommand(verb, call))
	}
	acceptVersionFlag(group(cmd)) // group sets the RunE that handles a missing or unknown verb
	return cmd
}

// composeVerbCommand builds a subcommand of dnet compose. All subcommands share call, into which the parent command
// parses the flags before the verb.
func (a *app) composeVerbCommand(verb composeVerb, call *ComposeCall) *cobra.Command {
	cmd := &cobra.Command{Use: verb.use, Short: verb.short, Long: verb.short + ".", Args: verb.args, ValidArgsFunction: cobra.NoFileCompletions}
	acceptComposeFlags(cmd, verb.switches, verb.values)
	configureVerb(cmd)

	cmd.RunE = a.askingVia(call, func(ctx context.Context, c *client.Client, args []string) error {
		// A user who gives a remote --host to a verb that has --on has probably confused the two.
		hasRemoteHostFlag := a.host != "" && !c.Local()
		if hasRemoteHostFlag && cmd.Flags().Lookup("on") != nil {
			return invalid("--host", a.host, "that is the address of dnet's daemon; to choose a replica, use --on")
		}

		call.Verb = cmd.Name()
		call.Args = args
		call.Flags = givenFlags(cmd, func(*pflag.Flag) bool { return true })
		return a.deploy(ctx, c, cmd.Parent(), call)
	})
	return cmd
}

// askingVia is like asking, but stores an ssh:// address in call.Via, and leaves the login to the Deployer.
func (a *app) askingVia(call *ComposeCall, do func(context.Context, *client.Client, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		login, err := a.parseSSHHost()
		if err != nil {
			return err
		}

		if a.usesSSH() {
			call.Via = login.String()
			call.ViaIsFlag = a.host != ""
			a.host = client.DefaultAddress
		}

		return a.asking(do)(cmd, args)
	}
}

// configureVerb gives a subcommand of dnet compose the flags that dnet itself interprets, and its parsing rules.
func configureVerb(cmd *cobra.Command) {
	flags := cmd.Flags()
	name := cmd.Name()

	if name == "up" || name == "start" || name == "restart" {
		flags.Bool("wait", true, "wait until new containers are healthy before stopping their replicas, and at the end")
		flags.Uint32("wait-timeout", 0, "`seconds` to wait for each host; 0 leaves that to the health checks")
	}
	if slices.Contains([]string{"up", "create", "scale", "start", "restart", "run"}, name) {
		flags.Bool("overwrite-files", false, "replace or delete mounted files that another checkout has deployed, or that a host has changed too")
	}
	if slices.Contains([]string{"up", "create", "scale", "run"}, name) {
		flags.StringArray("copy-mount", nil, "copy the writable mount with this source `path`, although Git tracks no file in it; repeatable")
	}
	if slices.Contains([]string{"up", "create", "scale", "rollback", "down"}, name) {
		flags.BoolP("yes", "y", false, "answer yes to dnet's questions; this never deletes a volume")
		flags.SetNormalizeFunc(normalizeFlagAliases(map[string]string{"y": "yes"}))
	}
	if name == "up" {
		cmd.Example = "  dnet compose up --dry-run\n  dnet compose up --build web\n  dnet compose up --move-data db"
		flags.Bool("close-ports", false, "close the project's ports on the hosts that compose.hosts does not list")
		flags.String("take-over", "", "get the data and networks of this `project`, which must be down, as after a renaming")
		flags.Bool("follow", false, "then show the logs of all hosts, until the services have ended or you interrupt it")
	}

	switch name {
	case "up", "create", "scale":
		flags.StringArray("move-data", nil, "stop this `service`, and copy its data to its new host; SERVICE=HOST says which host has the live copy; repeatable")
		flags.StringArray("leave-data", nil, "let this `service` move away from its volumes, which are not copied; repeatable")
		flags.StringArray("without", nil, "leave this `host` out, as when it is down; repeatable")
		flags.Bool("local-images", false, "deploy this host's images; a service with data and a pulled image must be named")
	case "rollback":
		flags.StringArray("without", nil, "leave this `host` out, as when it is down; repeatable")
		flags.Uint32("wait-timeout", 0, "`seconds` to wait for each host; 0 leaves that to the health checks")
	case "cp":
		flags.String("on", "", "use only this `host` of compose.hosts")
	case "with":
		// The trailing arguments belong to the user's program, so stop parsing flags at the first positional one.
		cmd.Annotations = map[string]string{program: "true"}
		flags.SetInterspersed(false)
	case "agent":
		cmd.Hidden = true // only another host's dnet compose runs it
	case "run", "exec":
		usual := "this one if it has the service, or else the first"
		if name == "run" {
			usual = "that of a task's data; otherwise " + usual
		}
		flags.String("on", "", "`host` of compose.hosts to use (default "+usual+")")

		// As for "with", flags after the first positional argument belong to the user's program.
		cmd.Annotations = map[string]string{program: "true"}
		flags.SetInterspersed(false)
		flags.SetNormalizeFunc(normalizeFlagAliases(map[string]string{"volumes": "volume", "labels": "label"}))
	}
}

// deploy completes a call with the daemon and the flags before the verb, and runs it.
func (a *app) deploy(ctx context.Context, c *client.Client, compose *cobra.Command, call *ComposeCall) error {
	call.Daemon = c
	isDockerComposeFlag := func(f *pflag.Flag) bool { return f.Hidden } // acceptComposeFlags hides them
	call.Global = givenFlags(compose, isDockerComposeFlag)

	code, err := a.Deployer.Deploy(ctx, *call)
	if code != 0 {
		return exitCode(code)
	}
	return err
}

// normalizeFlagAliases returns a pflag normalizer that accepts the flag names of older Compose releases. aliases maps
// each old name to the current one.
func normalizeFlagAliases(aliases map[string]string) func(*pflag.FlagSet, string) pflag.NormalizedName {
	return func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		if currentName, isAlias := aliases[name]; isAlias {
			name = currentName
		}
		return pflag.NormalizedName(name)
	}
}

// acceptComposeFlags adds flags that are passed on to Docker Compose. The help only lists them, since Compose describes them.
func acceptComposeFlags(cmd *cobra.Command, switches, values string) {
	for i, spelling := range strings.Fields(switches + " " + values) {
		name, letter, _ := strings.Cut(spelling, ",")
		if i < len(strings.Fields(switches)) {
			cmd.Flags().BoolP(name, letter, false, "")
		} else {
			cmd.Flags().StringArrayP(name, letter, nil, "")
		}
		cmd.Flags().Lookup(name).Hidden = true
		if i == 0 {
			cmd.Long += "\n\nThese flags are Docker Compose's own:"
		}
		if i%5 == 0 {
			cmd.Long += "\n "
		}
		cmd.Long += " " + dashed(name)
	}
}

// givenFlags returns the flags that the user gave a command and for which wanted returns true. It omits inherited flags.
func givenFlags(cmd *cobra.Command, wanted func(*pflag.Flag) bool) ComposeFlags {
	out := ComposeFlags{}
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if !f.Changed || !wanted(f) {
			return
		}
		out[f.Name] = []string{f.Value.String()}
		if list, is := f.Value.(pflag.SliceValue); is {
			out[f.Name] = list.GetSlice()
		}
	})
	return out
}

// composeHabits returns the hints to print when a user gives a Docker Compose flag that dnet compose does not support.
func composeHabits() map[string]string {
	flagsByHint := map[string]string{
		"containers always run in the background; to see their logs, use up with --follow": "abort-on-container-exit abort-on-container-failure " +
			"attach attach-dependencies exit-code-from menu no-attach no-log-prefix timestamps w watch",
		"put it before the command, as in: dnet compose -f prod.yaml up": "f file p project-name project-directory profile env-file target",
	}

	hintByFlag := map[string]string{}
	for hint, flags := range flagsByHint {
		for flag := range strings.FieldsSeq(flags) {
			hintByFlag[flag] = hint
		}
	}
	return hintByFlag
}
