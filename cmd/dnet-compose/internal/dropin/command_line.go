package dropin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/docker/libnetwork/cmd/internal/declaration"
	"github.com/docker/libnetwork/cmd/internal/setup"
)

// localSocket is the socket of this host's Docker.
const localSocket = "/var/run/docker.sock"

// unknownVerb stands for a verb that an unknown flag precedes, and that may thus be any.
const unknownVerb = "?"

// commandLine is a parsed command line of Docker Compose.
type commandLine struct {
	// host, context and config are the flags of Docker's client.
	host, context, config string

	// files, directory and project are the flags that select the project.
	files     []string
	directory string
	project   declaration.ComposeOptions
	// composeFlags are all of Compose's own flags before the verb, spelled as dnet compose takes them.
	composeFlags []string

	// verb is "" if there is none, or if the user asks for help or for the version.
	verb string
	// rest has the verb and all words after it, or the words from Compose's first flag on if the verb is unknown.
	rest []string
}

// parseCommandLine parses the arguments of Compose. A plugin gets the whole command line of Docker's client, and the
// standalone program takes the client's flags among its own.
func parseCommandLine(words []string, isPlugin bool) commandLine {
	var line commandLine

	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.SetInterspersed(false)

	flags.StringVarP(&line.host, "host", "H", "", "")
	flags.StringVarP(&line.context, "context", "c", "", "")
	flags.StringVar(&line.config, "config", "", "")
	flags.StringP("log-level", "l", "", "")
	flags.BoolP("debug", "D", false, "")
	for _, name := range []string{"tlscacert", "tlscert", "tlskey"} {
		flags.String(name, "", "")
	}
	for _, name := range []string{"tls", "tlsverify"} {
		flags.Bool(name, false, "")
	}
	wantsVersion := flags.BoolP("version", "v", false, "")

	if isPlugin {
		if flags.Parse(words) == nil && flags.Arg(0) != "compose" { // the client asks for metadata or completions
			return line
		}
		words = words[slices.Index(words, "compose")+1:]
		if flags.Arg(0) == "compose" { // the word may also be the value of a flag
			words = flags.Args()[1:]
		}
	}

	own := line.defineComposeFlags()
	flags.AddFlagSet(own)

	err := flags.ParseAll(words, func(flag *pflag.Flag, value string) error {
		if own.Lookup(flag.Name) != nil {
			line.composeFlags = append(line.composeFlags, spellFlag(flag.Name, value))
		}
		return flags.Set(flag.Name, value)
	})

	switch {
	case errors.Is(err, pflag.ErrHelp) || *wantsVersion:
	case err != nil:
		line.verb = unknownVerb
		line.composeFlags = nil
		line.rest = words
	default:
		line.verb = flags.Arg(0)
		line.rest = flags.Args()
	}

	return line
}

// defineComposeFlags returns the flags that Compose takes before its verb.
func (l *commandLine) defineComposeFlags() *pflag.FlagSet {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.StringArrayVarP(&l.files, "file", "f", nil, "")
	flags.StringVar(&l.directory, "project-directory", "", "")
	flags.StringVar(&l.directory, "workdir", "", "")
	flags.StringVarP(&l.project.ProjectName, "project-name", "p", "", "")
	flags.StringArrayVar(&l.project.EnvFiles, "env-file", nil, "")

	for _, name := range []string{"ansi", "parallel", "profile", "progress"} {
		flags.String(name, "", "")
	}
	for _, name := range []string{"all-resources", "compatibility", "dry-run", "no-ansi", "verbose"} {
		flags.Bool(name, false, "")
	}

	return flags
}

// spellFlag returns a flag as dnet compose takes it, which lacks Compose's deprecated names.
func spellFlag(name, value string) string {
	switch name {
	case "workdir":
		return "--project-directory=" + value
	case "no-ansi":
		return "--ansi=never"
	default:
		return "--" + name + "=" + value
	}
}

// concernsProject reports whether the command does something with a project. Scripts read the help and the version in
// order to learn what Compose can do, so these stay Compose's own.
func (l commandLine) concernsProject() bool {
	asksForHelp := len(l.rest) == 2 && (l.rest[1] == "--help" || l.rest[1] == "-h")

	return !asksForHelp && !slices.Contains([]string{"", "version", "help", "completion", "__complete"}, l.verb)
}

// dnetArguments returns the equivalent command line of dnet.
func (l commandLine) dnetArguments() []string {
	rest := slices.Clone(l.rest)
	if l.verb == "up" { // dnet compose has no interactive menu to turn on or off
		rest = slices.DeleteFunc(rest, func(word string) bool { return word == "--menu" || strings.HasPrefix(word, "--menu=") })
	}

	return slices.Concat([]string{"compose"}, l.composeFlags, rest)
}

// isForLocalDocker reports whether the command is aimed at this host's Docker, or at the socket of "dnet compose with".
func (l commandLine) isForLocalDocker(ctx context.Context, s session) bool {
	address := l.host
	if l.host == "" && l.context == "" {
		address = os.Getenv("DOCKER_HOST")
	}

	config := cmp.Or(l.config, setup.DockerConfig(os.Getenv))
	name := cmp.Or(l.context, os.Getenv("DOCKER_CONTEXT"), readCurrentContext(config), "default")
	switch {
	case address != "":
	case name == "default":
		address = cmp.Or(os.Getenv("DOCKER_HOST"), "unix://"+localSocket)
	default:
		inspect := []string{"--config", config, "context", "inspect", "--format={{.Endpoints.docker.Host}}", "--", name}
		printed, _ := exec.CommandContext(ctx, cmp.Or(os.Getenv(envClient), "docker"), inspect...).Output() // Compose reports a failure
		address = strings.TrimSpace(string(printed))
	}

	path, isUnix := strings.CutPrefix(address, "unix://")

	return isUnix && (address == s.Address || isSamePath(path, localSocket))
}

// readCurrentContext returns the context that "docker context use" has selected, or "".
func readCurrentContext(config string) string {
	var settings struct{ CurrentContext string }
	text, _ := os.ReadFile(filepath.Join(config, "config.json"))
	_ = json.Unmarshal(text, &settings) // Docker's client also ignores a missing or malformed file

	return settings.CurrentContext
}

// isSamePath reports whether two paths are equal, or lead to the same file.
func isSamePath(one, other string) bool {
	first, firstErr := os.Stat(one)
	second, secondErr := os.Stat(other)

	return one == other || (firstErr == nil && secondErr == nil && os.SameFile(first, second))
}
