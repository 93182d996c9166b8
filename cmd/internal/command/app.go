package command

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/internal/declaration"
	"github.com/docker/libnetwork/cmd/internal/settings"
	"github.com/docker/libnetwork/internal/cnm"
)

// Options holds the arguments, standard streams and dependencies of the CLI.
type Options struct {
	// Args are the command-line arguments, without the program's name.
	Args                  []string
	Stdin, Stdout, Stderr *os.File
	Getenv                func(string) string
	Version               string
	// Daemon implements "dnet daemon" and "dnet config". It is required for running commands. Callers that only inspect
	// the command tree may leave it nil.
	Daemon Daemon
	Plugin Plugin
	// Compose reads Compose files. Commands that read declarations require it.
	Compose declaration.Compose
	// Deployer implements "dnet compose".
	Deployer Deployer
	// SSH is required for an ssh:// address.
	SSH SSH
	// Projects may be nil. Commands then do not use the hosts of compose.hosts.
	Projects Projects
}

// Daemon implements `dnet daemon` and `dnet config`. An implementation may exec another program; its methods then return only on
// failure.
type Daemon interface {
	// Run runs the daemon until ctx is done or a signal ends it.
	Run(ctx context.Context, flags settings.Flags) error
	// Check validates a configuration file and writes the effective settings to out. An empty path means the daemon's default file.
	Check(path string, out io.Writer) error
}

// app holds the state of one invocation.
type app struct {
	Options
	// out is the standard output.
	out *output
	// The fields from host to configFile hold the values of the global flags.
	host                       string
	tlsCA, tlsCert, tlsKey     string
	tokenFile                  string
	debug, asDaemon            bool
	logLevel, configFile       string
	outTerminal, errorTerminal bool
	// answers buffers the standard input from the first question on.
	answers *bufio.Reader
	// tunnels are the open connections of an ssh:// address.
	tunnels []Tunnel
	// daemonTraces are paths of which one exists on a machine on which the daemon runs or has run.
	daemonTraces []string
}

// output is a writer that remembers its first error.
type output struct {
	to  io.Writer
	err error
}

// Write implements io.Writer.
func (o *output) Write(text []byte) (int, error) {
	if o.err != nil {
		return 0, o.err
	}
	n, err := o.to.Write(text)
	if err != nil {
		o.err = cnm.E("write output", cnm.Internal, err)
	}
	return n, err
}

// printf writes to the standard output, with control characters in the arguments escaped.
func (a *app) printf(format string, args ...any) {
	_, _ = fmt.Fprintf(a.out, format, escapeArguments(args)...)
}

// notef prints a message for the user to stderr. On a terminal it shortens container IDs.
func (a *app) notef(format string, args ...any) {
	text := fmt.Sprintf(format, escapeArguments(args)...)
	if a.errorTerminal {
		text = cnm.ShortenIDs(text)
	}
	_, _ = io.WriteString(a.Stderr, text)
}

func (a *app) interactive() bool { return a.Stdin != nil && term.IsTerminal(int(a.Stdin.Fd())) }

// confirm asks a yes/no question at a terminal, and reports whether the answer is yes. If the standard input is not a
// terminal, it returns true without asking.
func (a *app) confirm(question string) bool {
	return !a.interactive() || a.askYesNo(context.Background(), question)
}

// askYesNo asks a question, and reports whether the next line of the standard input says yes before ctx is done.
func (a *app) askYesNo(ctx context.Context, question string) bool {
	a.notef("%s [y/N] ", question)
	if a.answers == nil { // all questions share one reader, which may have buffered the next answer
		a.answers = bufio.NewReader(a.Stdin)
	}

	lines := make(chan string, 1)
	go func() { // a read cannot be cancelled, so after a signal this ends with the process
		line, _ := a.answers.ReadString('\n') // no answer means no
		lines <- line
	}()

	var line string
	select {
	case line = <-lines:
	case <-ctx.Done():
	}
	if !strings.HasSuffix(line, "\n") || !a.interactive() { // no terminal has echoed a line break
		a.notef("\n")
	}

	answer := strings.ToLower(strings.TrimSpace(line))
	return answer == "y" || answer == "yes"
}

// Run runs the command in options.Args and returns the exit code.
func Run(ctx context.Context, options Options) int {
	a := newApp(options)
	root := a.root()
	return a.execute(ctx, root, normalize(root, options.Args, ""))
}

// RunDaemon is like Run, but has only the commands that options.Daemon implements. Without a command it runs the daemon.
func RunDaemon(ctx context.Context, options Options) int {
	a := newApp(options)
	root := a.daemonRoot()
	return a.execute(ctx, root, normalize(root, options.Args, daemonName))
}

// Root returns dnet's command tree, for programs that generate documentation from it.
func Root(options Options) *cobra.Command { return newApp(options).root() }

func (a *app) execute(ctx context.Context, root *cobra.Command, args []string) int {
	root.SetArgs(args)
	ran, err := root.ExecuteContextC(ctx)
	for _, tunnel := range a.tunnels {
		tunnel.Close()
	}

	if err == nil {
		err = a.out.err
	}
	return a.end(ran, a.adviseHost(ctx, ran, err))
}

func newApp(options Options) *app {
	a := &app{Options: options, out: &output{to: options.Stdout}, daemonTraces: listDaemonTraces()}
	if options.Stdout != nil {
		a.outTerminal = term.IsTerminal(int(options.Stdout.Fd()))
	}
	if options.Stderr != nil {
		a.errorTerminal = term.IsTerminal(int(options.Stderr.Fd()))
	}
	return a
}

// client returns a client for the daemon selected by the flags, or else by the environment.
func (a *app) client(ctx context.Context) (*client.Client, error) {
	var options []client.Option
	if a.debug || a.logLevel == "debug" {
		options = append(options, client.WithTransport(a.traced))
	}
	if a.usesSSH() {
		return a.connectOverSSH(ctx, options)
	}

	if a.tlsCA != "" || a.tlsCert != "" || a.tlsKey != "" {
		options = append(options, client.WithTLSFiles(a.tlsCA, a.tlsCert, a.tlsKey))
	}
	if a.tokenFile != "" {
		token, err := settings.ReadToken(a.tokenFile)
		if err != nil {
			return nil, err
		}
		options = append(options, client.WithToken(token))
	}
	return client.New(a.daemonAddress(), options...)
}

// asking returns a cobra RunE function that creates a client for the daemon, passes the client to the callback, and
// then closes the client.
func (a *app) asking(do func(ctx context.Context, c *client.Client, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		c, err := a.clientFor(cmd)
		if err != nil {
			return err
		}
		defer c.Close()
		return do(cmd.Context(), c, args)
	}
}
