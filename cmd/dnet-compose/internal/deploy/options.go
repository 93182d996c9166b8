package deploy

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/dropin"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/cmd/internal/command"
	"github.com/docker/libnetwork/cmd/internal/composefile"
	"github.com/docker/libnetwork/internal/cnm"
)

// options is a parsed command line.
type options struct {
	// Request has the flags that matter to a plan. It lacks the selected services and the policies.
	placement.Request

	verb string
	args []string
	// composeFlags holds the flags that are Docker Compose's own.
	composeFlags command.ComposeFlags

	dryRun, yes bool
	// on is the host that --on has chosen, or empty.
	on string
	// waitTimeout is zero without --wait-timeout.
	waitTimeout time.Duration
	// stopTimeout is the value of --timeout, in seconds, or empty.
	stopTimeout string

	// withDeps is --include-deps of pull, or --with-dependencies of build.
	noDeps, withDeps bool
	// maySkipPulls is true if pull can succeed without having pulled an image.
	maySkipPulls bool

	quiet, quietBuild, quietPull bool

	// These are flags of ps and logs.
	format                                     string
	onlyServices, noTrunc, follow, noLogPrefix bool
}

// ownFlags returns the names of the flags that Docker Compose must not get. --yes is one of them, because Compose's
// only question is whether to delete a volume.
func ownFlags() []string {
	return []string{
		"leave-data",
		"local-images",
		"move-data",
		"on",
		"overwrite-files",
		"wait",
		"wait-timeout",
		"without",
		"yes",
	}
}

func parseOptions(call command.ComposeCall) options {
	flags := call.Flags
	waitSeconds, _ := strconv.Atoi(flags.Value("wait-timeout")) // a number, or not given

	composeFlags := maps.Clone(flags)
	for _, name := range ownFlags() {
		delete(composeFlags, name)
	}

	return options{
		Request:      parseRequest(call),
		verb:         call.Verb,
		args:         call.Args,
		composeFlags: composeFlags,
		dryRun:       call.DryRun,
		yes:          flags.IsSet("yes"),
		on:           flags.Value("on"),
		waitTimeout:  time.Duration(waitSeconds) * time.Second,
		stopTimeout:  flags.Value("timeout"),
		noDeps:       flags.IsSet("no-deps"),
		withDeps:     flags.IsSet("include-deps") || flags.IsSet("with-dependencies"),
		maySkipPulls: flags.IsSet("ignore-pull-failures") || cmp.Or(flags.Value("policy"), "always") != "always",
		quiet:        flags.IsSet("quiet"),
		quietBuild:   flags.IsSet("quiet-build"),
		quietPull:    flags.IsSet("quiet-pull"),
		format:       flags.Value("format"),
		onlyServices: flags.IsSet("services"),
		noTrunc:      flags.IsSet("no-trunc"),
		follow:       flags.IsSet("follow"),
		noLogPrefix:  flags.IsSet("no-log-prefix"),
	}
}

func parseRequest(call command.ComposeCall) placement.Request {
	flags := call.Flags

	named := call.Args
	if call.Verb == "run" { // the other arguments are the user's command
		named = named[:1]
	}

	var moved []string
	sources := map[string]string{}
	for _, value := range flags["move-data"] {
		service, host, _ := strings.Cut(value, "=")
		moved = append(moved, service)
		sources[service] = cmp.Or(host, sources[service])
	}

	return placement.Request{
		Named:         named,
		LeaveData:     flags["leave-data"],
		MoveData:      moved,
		MoveFrom:      sources,
		Without:       flags["without"],
		Pull:          flags.Value("pull"),
		Build:         flags.IsSet("build"),
		NoBuild:       flags.IsSet("no-build"),
		LocalImages:   flags.IsSet("local-images"),
		ForceRecreate: flags.IsSet("force-recreate") || flags.IsSet("renew-anon-volumes"),
		RecreateDeps:  flags.IsSet("always-recreate-deps"),
		NoRecreate:    flags.IsSet("no-recreate"),
		Scales:        flags["scale"],
		RemoveOrphans: flags.IsSet("remove-orphans"),
		NoStart:       flags.IsSet("no-start"),
		NoWait:        flags.Value("wait") == "false",
		Terminal:      isTerminal(call.Stdin),
		HasDropIn:     dropin.IsActive(),

		OverwriteFiles: flags.IsSet("overwrite-files"),
	}
}

// formatSelectors returns the flags with which a printed command selects the same project. It turns variables such as
// COMPOSE_FILE into flags, because the shell in which the user pastes the command may not have them.
func formatSelectors(call command.ComposeCall, loaded *composefile.Project) []string {
	selectors := command.ComposeFlags{
		"file":          call.Files,
		"env-file":      call.Project.EnvFiles,
		"profile":       call.Project.Profiles,
		"compatibility": call.Global["compatibility"],
	}

	addVariable := func(variable, flag string, values []string) {
		if os.Getenv(variable) != "" && len(selectors[flag]) == 0 {
			selectors[flag] = values
		}
	}
	addVariable("COMPOSE_FILE", "file", loaded.Files)
	addVariable("COMPOSE_ENV_FILES", "env-file", loaded.EnvFiles)
	addVariable("COMPOSE_PROFILES", "profile", loaded.Profiles)

	if call.Project.ProjectName != "" || loaded.Name != loaded.PlainName {
		selectors["project-name"] = []string{loaded.Name}
	}
	if call.Directory != "" {
		selectors["project-directory"] = []string{call.Directory}
	}

	return formatFlags(selectors)
}

// formatFlags returns flags as Compose's arguments, except for the named ones.
func formatFlags(flags command.ComposeFlags, except ...string) []string {
	var words []string
	for _, name := range slices.Sorted(maps.Keys(flags)) {
		if slices.Contains(except, name) {
			continue
		}

		spelled := "--" + name
		if strings.EqualFold(name, "no-tty") { // Compose's releases spell the long name differently
			spelled = "-T"
		}
		for _, value := range flags[name] {
			words = append(words, spelled+"="+value)
		}
	}

	return words
}

// requestFor returns the planner's input for a command that acts on some services.
func (o options) requestFor(services []string) placement.Request {
	request := o.Request
	request.Services = services

	return request
}

// forwardFlags returns the user's flags for Docker Compose, except for the named ones.
func (o options) forwardFlags(except ...string) []string {
	return formatFlags(o.composeFlags, except...)
}

// timeoutFlag returns the user's flag --timeout, if any.
func (o options) timeoutFlag() []string {
	if o.stopTimeout == "" {
		return nil
	}

	return []string{"--timeout=" + o.stopTimeout}
}

// stepFlags returns Compose's flags for a step.
func (o options) stepFlags(step placement.Start) []string {
	switch step.Verb {
	case "up":
		return o.upFlags(step.Services)
	case "restart": // the plan already has the dependent services
		return append(o.forwardFlags("no-deps"), "--no-deps")
	default:
		return o.forwardFlags()
	}
}

// upFlags returns the flags of "docker compose up" for a step. Building and pulling are off, because earlier actions
// have provided the images.
func (o options) upFlags(services []string) []string {
	flags := []string{"--detach", "--no-deps", "--no-build", "--pull=never"}
	if o.verb == "run" { // the step only starts dependencies; the user's flags are for the one-off container
		return append(flags, "--no-recreate", "--remove-orphans=false")
	}

	// These flags of the user are not forwarded, because the plan or this function has already applied them.
	except := []string{
		"detach", "no-deps", "scale", "always-recreate-deps", "build", "no-build", "pull", "quiet-build", "quiet-pull",
	}

	// A step names all its services, so Compose cannot tell that they are only dependencies, which are recreated
	// by force only with --always-recreate-deps.
	areDependencies := o.IsOnlyDependency(services[0])
	if areDependencies && o.RecreateDeps {
		flags = append(flags, "--force-recreate")
	} else if areDependencies {
		except = append(except, "force-recreate", "renew-anon-volumes")
	}

	for _, scale := range o.Scales { // a scale for a service outside the step would override its placement
		if name, _, _ := strings.Cut(scale, "="); slices.Contains(services, name) {
			flags = append(flags, "--scale="+scale)
		}
	}

	return append(flags, o.forwardFlags(except...)...)
}

// checkUpFlags refuses the flags that Compose would refuse only after the project has been taken down.
func (o options) checkUpFlags(services []string) error {
	for _, scale := range o.Scales {
		name, count, _ := strings.Cut(scale, "=")
		if _, err := strconv.ParseUint(count, 10, 16); err != nil || !slices.Contains(services, name) {
			return invalidf("--scale %q: want SERVICE=NUMBER, for a service that the command starts", scale)
		}
	}

	if err := o.checkStopTimeout(); err != nil {
		return err
	}
	if !slices.Contains([]string{"", "always", "missing", "never", "build", "if_not_present"}, o.Pull) {
		return invalidf("--pull %q: want always, missing or never", o.Pull)
	}

	conflicts := map[string]bool{
		"local-images and pull=always":         o.LocalImages && o.Pull == "always",
		"move-data and no-recreate":            len(o.MoveData) > 0 && o.NoRecreate,
		"move-data and renew-anon-volumes":     len(o.MoveData) > 0 && o.composeFlags.IsSet("renew-anon-volumes"),
		"build and no-build":                   o.Build && o.NoBuild,
		"force-recreate and no-recreate":       o.composeFlags.IsSet("force-recreate") && o.NoRecreate,
		"always-recreate-deps and no-recreate": o.RecreateDeps && o.NoRecreate,
		"renew-anon-volumes and no-recreate":   o.composeFlags.IsSet("renew-anon-volumes") && o.NoRecreate,
	}
	for names, given := range conflicts {
		if given {
			return invalidf("the flags %s exclude each other", names)
		}
	}

	return nil
}

func (o options) checkStopTimeout() error {
	if _, err := strconv.Atoi(cmp.Or(o.stopTimeout, "0")); err != nil {
		return invalidf("--timeout %q: want seconds", o.stopTimeout)
	}

	return nil
}

func invalidf(format string, args ...any) error {
	return cnm.E("", cnm.Invalid, fmt.Errorf(format, args...))
}
