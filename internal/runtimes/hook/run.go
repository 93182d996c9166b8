package hook

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/legacy/setkey"
)

// HostVariable names the environment variable that holds the daemon's address. It is used if the -H flag is not given.
// An OCI hook gets its environment from the container's bundle, and does not inherit the runtime's environment.
const HostVariable = "DNET_HOST"

// SetKeyName is the executable name that selects the setkey command.
const SetKeyName = "libnetwork-setkey"

// defaultTime is the default timeout of a hook command, and takeBackTime is the timeout for rolling back a failed
// command. Their sum is under a minute, which is about as long as container runtimes and users will wait.
const (
	defaultTime  = 30 * time.Second
	takeBackTime = 15 * time.Second
)

// Options holds the hook's arguments, standard streams and environment.
type Options struct {
	// Args are the command-line arguments, starting with the program's name.
	Args []string
	// Stdin provides the container's OCI state.
	Stdin io.Reader
	// Stdout receives help text, and Stderr a one-line error.
	Stdout, Stderr io.Writer
	// Getenv looks up an environment variable. Nil means an empty environment.
	Getenv func(string) string
	// Version is the version that dnet-hook prints when asked for it.
	Version string
}

// Run runs a command and returns the exit code: 0, or httpapi.ExitCode for the error's kind. If ctx is done, the
// command is aborted and rolled back.
func Run(ctx context.Context, o Options) int {
	if o.Getenv == nil {
		o.Getenv = func(string) string { return "" }
	}
	name, arguments := command(o.Args)
	err := run(ctx, o, name, arguments)
	if err == nil || errors.Is(err, flag.ErrHelp) {
		return 0
	}
	_, _ = fmt.Fprintf(o.Stderr, "dnet-hook: %s\n", oneLine(err))
	return httpapi.ExitCode(cnm.KindOf(err))
}

// command splits the program's arguments into a subcommand name, such as "attach", and the subcommand's arguments. The
// name is normally args[1]. It is args[0] in two cases: the program was run through a symbolic link named after a
// subcommand, or the hook's args in the OCI bundle omit the program's name.
func command(args []string) (name string, arguments []string) {
	if len(args) == 0 {
		return "", nil
	}
	switch base := filepath.Base(args[0]); {
	case base == SetKeyName:
		return "setkey", args[1:]
	case slices.Contains([]string{"attach", "detach", "setkey"}, base):
		return base, args[1:]
	case len(args) == 1:
		return "", nil
	default:
		return args[1], args[2:]
	}
}

// oneLine formats an error as a single line, which is all that a runtime shows.
func oneLine(err error) string {
	text := strings.Join(strings.Fields(strings.ReplaceAll(err.Error(), "\n", "; ")), " ")
	var report *httpapi.Error
	if errors.As(err, &report) && report.Detail != "" {
		text += " (" + report.Detail + ")"
	}
	return text
}

const usage = `dnet-hook is an OCI runtime hook that connects containers to networks.

  dnet-hook attach [FLAGS]    createRuntime or prestart: connect the container
  dnet-hook detach [FLAGS]    poststop: disconnect the container
  dnet-hook setkey [-exec-root=DIR] CONTAINER CONTROLLER
                              the legacy libnetwork hook; also called libnetwork-setkey

The state of the container is read from the standard input. dnet-hook attach -h lists flags
and annotations.
`

func run(ctx context.Context, o Options, name string, arguments []string) error {
	switch name {
	case "attach":
		return runAttach(ctx, o, arguments)
	case "detach":
		return runDetach(ctx, o, arguments)
	case "setkey":
		return runSetKey(ctx, o, arguments)
	case "version", "--version", "-version":
		_, err := fmt.Fprintln(o.Stdout, "dnet-hook", o.Version)
		return err
	case "help", "-h", "--help", "-help":
		_, err := io.WriteString(o.Stdout, usage)
		return err
	case "":
		return invalid("no command: want attach, detach or setkey; see dnet-hook help")
	default:
		return invalid("command %q: unknown; want attach, detach or setkey", name)
	}
}

func invalid(format string, arguments ...any) error {
	return cnm.E("", cnm.Invalid, fmt.Errorf(format, arguments...))
}

// common holds the flags that attach and detach share.
type common struct {
	host    string
	timeout time.Duration
}

// parse parses the command-line flags, and checks the number of positional arguments that follow them. That number must
// equal the "most" parameter. For -h, parse prints help to standard output and returns flag.ErrHelp.
func parse(o Options, flags *flag.FlagSet, arguments []string, most int) error {
	flags.SetOutput(io.Discard)
	err := flags.Parse(arguments)
	if errors.Is(err, flag.ErrHelp) {
		flags.SetOutput(o.Stdout)
		flags.Usage()
		return err
	}
	if err != nil {
		return cnm.E(flags.Name(), cnm.Invalid, err)
	}
	if flags.NArg() != most {
		return cnm.E(flags.Name(), cnm.Invalid, fmt.Errorf("got %d arguments after the flags, %q: want %d", flags.NArg(), flags.Args(), most))
	}
	return nil
}

func noTime(timeout time.Duration) error {
	return invalid("timeout %v: must be positive", timeout)
}

func (c *common) bind(o Options, flags *flag.FlagSet) {
	flags.StringVar(&c.host, "H", cmp.Or(o.Getenv(HostVariable), client.DefaultAddress), "the daemon's `address`")
	flags.DurationVar(&c.timeout, "timeout", defaultTime, "give up after this `duration`")
}

// parse parses the flags of the "attach" or "detach" command. Neither command takes positional arguments.
func (c *common) parse(o Options, flags *flag.FlagSet, arguments []string) error {
	if err := parse(o, flags, arguments, 0); err != nil {
		return err
	}
	if c.timeout <= 0 {
		return cnm.Wrap(flags.Name(), noTime(c.timeout))
	}
	return nil
}

// daemon returns a client for the dnet daemon. It fails if the daemon is on another machine, because the daemon must be
// able to see the container's process.
func (c *common) daemon() (*client.Client, error) {
	daemon, err := client.New(c.host)
	if err != nil {
		return nil, err
	}
	if !daemon.Local() {
		return nil, invalid("daemon's address %q: must be on this machine, where the container is", c.host)
	}
	return daemon, nil
}

func runDetach(ctx context.Context, o Options, arguments []string) error {
	var c common
	flags := flag.NewFlagSet("detach", flag.ContinueOnError)
	c.bind(o, flags)
	if err := c.parse(o, flags, arguments); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	state, err := awaitState(ctx, o.Stdin)
	if err != nil {
		return cnm.Wrap("detach", err)
	}
	op := fmt.Sprintf("detach container %q", state.ID)
	daemon, err := c.daemon()
	if err != nil {
		return cnm.Wrap(op, err)
	}
	defer daemon.Close()
	return cnm.Wrap(op, detach(ctx, daemon, state))
}

// runSetKey implements the "setkey" command, the OCI hook of the legacy libnetwork API. It sends the path of the
// container's network namespace to the controller.
func runSetKey(ctx context.Context, o Options, arguments []string) error {
	flags := flag.NewFlagSet("setkey", flag.ContinueOnError)
	execRoot := flags.String("exec-root", setkey.DefaultExecRoot, "`directory` of the controller's runtime files")
	timeout := flags.Duration("timeout", defaultTime, "give up after this `duration`")
	if err := parse(o, flags, arguments, 2); err != nil {
		return err
	}
	container, controller := flags.Arg(0), flags.Arg(1)
	op := fmt.Sprintf("set key of container %q", container)
	switch {
	case controller == "" || strings.ContainsRune(controller, '/') || strings.Trim(controller, ".") == "":
		return cnm.Wrap(op, invalid("controller %q: want its id, or the first 12 digits", controller))
	case !filepath.IsAbs(*execRoot):
		return cnm.Wrap(op, invalid("exec root %q: want an absolute path", *execRoot))
	case *timeout <= 0:
		return cnm.Wrap(op, noTime(*timeout))
	}
	ctx, cancel := context.WithTimeout(ctx, *timeout)
	defer cancel()
	state, err := awaitState(ctx, o.Stdin)
	if err == nil {
		err = checkProcess(state)
	}
	if err != nil {
		return cnm.Wrap(op, err)
	}
	request := setkey.Request{ContainerID: container, Key: namespaceOf(state)}
	return cnm.Wrap(op, setkey.Send(ctx, setkey.Socket(*execRoot, controller), request))
}
