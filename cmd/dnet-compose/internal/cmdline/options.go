// Package cmdline parses the command line of dnet compose, and derives the flags that Docker Compose gets.
package cmdline

import (
	"cmp"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/console"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/dropin"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/target"
	"github.com/docker/libnetwork/cmd/internal/command"
	"github.com/docker/libnetwork/cmd/internal/composefile"
)

// Options is a parsed command line.
type Options struct {
	// Request holds the flags that matter to a plan. Its Services and Policies are not set.
	plan.Request

	Verb string
	Args []string
	// ComposeFlags holds the flags that are Docker Compose's own.
	ComposeFlags command.ComposeFlags

	DryRun, Yes bool
	// On is the host that --on has chosen, or empty.
	On string
	// WaitTimeout is zero without --wait-timeout.
	WaitTimeout time.Duration
	// StopTimeout is the value of --timeout, in seconds, or empty.
	StopTimeout string

	// WithDeps is --include-deps of pull, or --with-dependencies of build.
	NoDeps, WithDeps bool
	// MaySkipPulls is true if pull can succeed without having pulled an image.
	MaySkipPulls bool

	Quiet, QuietBuild, QuietPull bool

	// These are flags of ps and logs.
	Format                                     string
	OnlyServices, NoTrunc, Follow, NoLogPrefix bool
}

// ownFlags returns the names of the flags that Docker Compose must not get. --yes is one of them, because Compose's
// only question is whether to delete a volume.
func ownFlags() []string {
	return []string{
		"close-ports",
		"copy-mount",
		"leave-data",
		"local-images",
		"move-data",
		"on",
		"overwrite-files",
		"take-over",
		"wait",
		"wait-timeout",
		"without",
		"yes",
	}
}

// Parse returns the options of a call.
func Parse(call command.ComposeCall) Options {
	flags := call.Flags
	waitSeconds, _ := strconv.Atoi(flags.Value("wait-timeout")) // a number, or not given

	composeFlags := maps.Clone(flags)
	for _, name := range ownFlags() {
		delete(composeFlags, name)
	}

	return Options{
		Request:      parseRequest(call),
		Verb:         call.Verb,
		Args:         call.Args,
		ComposeFlags: composeFlags,
		DryRun:       call.DryRun,
		Yes:          flags.IsSet("yes"),
		On:           flags.Value("on"),
		WaitTimeout:  time.Duration(waitSeconds) * time.Second,
		StopTimeout:  flags.Value("timeout"),
		NoDeps:       flags.IsSet("no-deps"),
		WithDeps:     flags.IsSet("include-deps") || flags.IsSet("with-dependencies"),
		MaySkipPulls: flags.IsSet("ignore-pull-failures") || cmp.Or(flags.Value("policy"), "always") != "always",
		Quiet:        flags.IsSet("quiet"),
		QuietBuild:   flags.IsSet("quiet-build"),
		QuietPull:    flags.IsSet("quiet-pull"),
		Format:       flags.Value("format"),
		OnlyServices: flags.IsSet("services"),
		NoTrunc:      flags.IsSet("no-trunc"),
		Follow:       flags.IsSet("follow"),
		NoLogPrefix:  flags.IsSet("no-log-prefix"),
	}
}

func parseRequest(call command.ComposeCall) plan.Request {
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

	return plan.Request{
		Kind:          plan.KindOf(call.Verb),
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
		Terminal:      console.IsTerminal(call.Stdin),
		HasDropIn:     dropin.IsActive(),

		OverwriteFiles: flags.IsSet("overwrite-files"),
		CopyMounts:     flags["copy-mount"], // as typed; the job turns them into paths of the hosts
		ClosePorts:     flags.IsSet("close-ports"),
		TakeOver:       flags.Value("take-over"),
	}
}

// FormatSelectors returns the flags with which a printed command selects the same project. It turns variables such as COMPOSE_FILE
// into flags, because they may not be set in the shell into which the user pastes the command.
func FormatSelectors(call command.ComposeCall, selection target.Selection, loaded *composefile.Project) []string {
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

	if selection.Target != "" {
		selectors["target"] = []string{selection.Target}
	}
	if call.Project.ProjectName != "" || (loaded.Name != loaded.PlainName && selection.UsedLines.Name == "") {
		selectors["project-name"] = []string{loaded.Name}
	}
	if call.Directory != "" {
		selectors["project-directory"] = []string{call.Directory}
	}

	return FormatFlags(selectors)
}

// FormatFlags returns flags as Compose's arguments, except for the named ones.
func FormatFlags(flags command.ComposeFlags, except ...string) []string {
	var words []string
	for _, name := range lists.SortedKeys(flags) {
		if slices.Contains(except, name) {
			continue
		}

		spelled := "--" + name
		if strings.EqualFold(name, "no-tty") { // versions of Compose spell the long name differently
			spelled = "-T"
		}
		for _, value := range flags[name] {
			words = append(words, spelled+"="+value)
		}
	}

	return words
}

// RequestFor returns the planner's input for a command that acts on some services.
func (o Options) RequestFor(services []string) plan.Request {
	request := o.Request
	request.Services = services

	return request
}

// ForwardFlags returns the user's flags for Docker Compose, except for the named ones.
func (o Options) ForwardFlags(except ...string) []string {
	return FormatFlags(o.ComposeFlags, except...)
}

// TimeoutFlag returns the user's flag --timeout, if any.
func (o Options) TimeoutFlag() []string {
	if o.StopTimeout == "" {
		return nil
	}

	return []string{"--timeout=" + o.StopTimeout}
}

// StepFlags returns Compose's flags for a step.
func (o Options) StepFlags(step plan.Start) []string {
	switch step.Verb {
	case "up":
		return o.upFlags(step.Services)
	case "restart": // the plan already includes the dependent services
		return append(o.ForwardFlags("no-deps"), "--no-deps")
	default:
		return o.ForwardFlags()
	}
}

// upFlags returns the flags of "docker compose up" for a step. Building and pulling are off, because earlier actions
// have provided the images.
func (o Options) upFlags(services []string) []string {
	flags := []string{"--detach", "--no-deps", "--no-build", "--pull=never"}
	if o.Verb == "run" { // the step only starts dependencies; the user's flags are for the one-off container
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

	return append(flags, o.ForwardFlags(except...)...)
}

// CheckUpFlags refuses the flags that Compose would refuse only after the project has been taken down.
func (o Options) CheckUpFlags(services []string) error {
	for _, scale := range o.Scales {
		name, count, _ := strings.Cut(scale, "=")
		if _, err := strconv.ParseUint(count, 10, 16); err != nil || !slices.Contains(services, name) {
			return project.Invalidf("--scale %q: want SERVICE=NUMBER, for a service that the command starts", scale)
		}
	}

	if err := o.CheckStopTimeout(); err != nil {
		return err
	}
	if !slices.Contains([]string{"", "always", "missing", "never", "build", "if_not_present"}, o.Pull) {
		return project.Invalidf("--pull %q: want always, missing or never", o.Pull)
	}

	conflicts := map[string]bool{
		"local-images and pull=always":         o.LocalImages && o.Pull == "always",
		"move-data and no-recreate":            len(o.MoveData) > 0 && o.NoRecreate,
		"move-data and renew-anon-volumes":     len(o.MoveData) > 0 && o.ComposeFlags.IsSet("renew-anon-volumes"),
		"build and no-build":                   o.Build && o.NoBuild,
		"force-recreate and no-recreate":       o.ComposeFlags.IsSet("force-recreate") && o.NoRecreate,
		"always-recreate-deps and no-recreate": o.RecreateDeps && o.NoRecreate,
		"renew-anon-volumes and no-recreate":   o.ComposeFlags.IsSet("renew-anon-volumes") && o.NoRecreate,
	}
	for names, given := range conflicts {
		if given {
			return project.Invalidf("the flags %s exclude each other", names)
		}
	}

	return nil
}

// CheckStopTimeout returns an error unless --timeout is a number of seconds.
func (o Options) CheckStopTimeout() error {
	if _, err := strconv.Atoi(cmp.Or(o.StopTimeout, "0")); err != nil {
		return project.Invalidf("--timeout %q: want seconds", o.StopTimeout)
	}

	return nil
}

// ForRollback returns the options with which some services get their earlier versions. The user's flags for building,
// pulling and recreating do not apply to a rollback.
func (o Options) ForRollback(services []string, pinCopies []plan.Action) Options {
	return Options{
		Request: plan.Request{
			Kind:      plan.Restore,
			PinCopies: pinCopies,
			Named:     services,
			Selectors: o.Selectors,
			Via:       o.Via,
			LeaveData: o.LeaveData,
			Without:   o.Without,
			Scales:    o.Scales,
			Terminal:  o.Terminal,
			NoBuild:   true,

			FollowsFailure: o.Kind != plan.Restore,
		},
		Verb:         "rollback",
		Args:         services,
		ComposeFlags: command.ComposeFlags{"timeout": o.ComposeFlags["timeout"]},
		DryRun:       o.DryRun,
		WaitTimeout:  o.WaitTimeout,
		StopTimeout:  o.StopTimeout,
		Yes:          o.Yes || o.Kind != plan.Restore, // a failed deployment has asked its questions
	}
}
