// Package deploy implements dnet compose. It surveys the hosts, has package placement turn the facts into a plan, and
// carries out the plan's actions, mostly by running Docker Compose for one host at a time.
//
// A job is one command. Its fleet holds the connections, a surveyor reads the hosts' facts, an executor runs the
// actions, and a watcher follows the health of the containers.
package deploy

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/cmd/internal/command"
	"github.com/docker/libnetwork/internal/cnm"
)

// Deployer implements command.Deployer.
type Deployer struct {
	// IsDropIn is true if the user has typed "docker compose". Interrupted is then closed when Docker's client gets a
	// signal.
	IsDropIn    bool
	Interrupted <-chan struct{}
}

// Deploy runs one command of dnet compose. If it has run a program for the user, as exec does, a failure of that
// program is returned as exitCode, without an error.
func (d Deployer) Deploy(ctx context.Context, call command.ComposeCall) (exitCode int, _ error) {
	signals := newInterruption(ctx)
	stopListening := signals.listen()
	defer stopListening()
	ctx = signals.stop // it ends at the first signal

	if call.Verb == "agent" { // dnet compose on another host has started this process over SSH
		return 0, agent.Serve(ctx, call.Stdin, call.Stdout, strings.TrimPrefix(call.Daemon.Address(), "unix://"))
	}

	if err := checkCaller(); err != nil {
		return 0, err
	}
	if d.IsDropIn {
		call = followUnlessDetached(call)
		go signals.stopAt(d.Interrupted) // it ends with stopListening
	}
	if needsNoOtherHost(ctx, call) {
		return splitExitStatus(runLocally(ctx, call))
	}

	scratch, err := makeScratchDir()
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(scratch) //nolint:errcheck // it is temporary

	finder := projectFinder{
		call:      call,
		programs:  system{scratch},
		scratch:   scratch,
		hasFiles:  hasProjectFiles,
		loadFiles: loadProject,
		loadText:  loadProjectWithHosts,
	}
	err = finder.run(ctx, func(loaded *project) error {
		local := newLocalAgent(loaded)
		defer local.Close()

		env := environment{programs: system{scratch}, local: local, scratch: scratch, signals: signals}
		env.machineID = sync.OnceValue(agent.MachineID)
		env.readCommit = mounted.ReadCommit
		env.findCommit = mounted.FindCommit

		return newJob(call, loaded, env).perform(ctx)
	})

	return splitExitStatus(err)
}

// makeScratchDir creates a temporary directory whose path leaves room for the name of a Unix socket.
func makeScratchDir() (string, error) {
	const maxParent = 60

	parent := os.TempDir()
	if len(parent) > maxParent || !filepath.IsAbs(parent) {
		parent = "/tmp"
	}

	return os.MkdirTemp(parent, "dnet-compose-")
}

// environment is the part of the local machine that a job uses. Tests substitute a simulated one.
type environment struct {
	programs programs
	// local is the agent of this host.
	local agent.Host
	// machineID identifies this machine if it is no host of the project.
	machineID func() string
	// readCommit returns the Git commit of a directory, or "".
	readCommit func(ctx context.Context, directory string) string
	// findCommit tells whether the commit of a directory includes another.
	findCommit func(ctx context.Context, directory, commit string) mounted.Ancestry
	// scratch is a private directory for the overrides.
	scratch string
	signals *interruption
}

// job is one command.
type job struct {
	*console
	options options
	project *project
	fleet   *fleet
	compose *composeRunner
	signals *interruption
	began   time.Time
	// history is nil unless the survey has read the project's record.
	history *history
	// readCommit returns the Git commit of the project's files, or "".
	readCommit func(context.Context) string
	findCommit func(ctx context.Context, directory, commit string) mounted.Ancestry
	// model has the services that the survey has had Compose render.
	model versions.Model
	// unnamedOverride is the result of findUnnamedOverride.
	unnamedOverride string
}

func newJob(call command.ComposeCall, loaded *project, env environment) *job {
	call = expandCall(call, loaded.Environment)
	j := &job{
		console: newConsole(call),
		options: parseOptions(call),
		project: loaded,
		signals: env.signals,
		began:   time.Now(),
	}
	j.options.Selectors = loaded.formatSelectors(call)
	if call.ViaIsFlag {
		j.options.Via = call.Via
	}
	j.findCommit = env.findCommit
	j.readCommit = func(ctx context.Context) string {
		if !loaded.placement.HasFiles() {
			return ""
		}
		return env.readCommit(ctx, loaded.WorkingDir)
	}
	j.unnamedOverride = findUnnamedOverride(call, loaded)

	j.fleet = &fleet{
		programs:    env.programs,
		local:       env.local,
		daemon:      call.Daemon,
		ownDaemon:   call.Daemon,
		console:     j.console,
		listed:      loaded.placement.Hosts,
		withdrawer:  &withdrawer{console: j.console, daemon: call.Daemon},
		unreachable: map[string]error{},
	}
	j.fleet.runsUsersExecs = call.Verb == "exec" || call.Verb == "with"
	j.compose = &composeRunner{
		console:  j.console,
		programs: env.programs,
		project:  loaded,
		scratch:  env.scratch,
		profiles: call.Project.Profiles,
		global:   formatFlags(call.Global),
		dryRun:   call.DryRun,
		progress: j.stdout,
		signals:  env.signals,
	}
	j.adaptToCheckout(env)

	return j
}

// perform runs the command's verb, and closes its connections.
func (j *job) perform(ctx context.Context) error {
	defer j.fleet.close()

	if err := j.approveOverride(ctx); err != nil {
		return err
	}

	verbs := map[string]func(context.Context) error{
		"build":    j.build,
		"config":   j.config,
		"cp":       j.cp,
		"down":     j.down,
		"exec":     j.exec,
		"logs":     j.logs,
		"ps":       j.ps,
		"pull":     j.pull,
		"restart":  j.start,
		"rollback": j.rollBack,
		"run":      j.run,
		"start":    j.start,
		"stop":     j.stop,
		"up":       j.upAndFollow,
		"with":     j.with,
	}

	if run, hasHandler := verbs[j.options.verb]; hasHandler {
		return run(ctx)
	}

	return j.passToCompose(ctx)
}

// selectNamedServices returns the services on the command line, or all active services if it names none.
func (j *job) selectNamedServices() ([]string, error) {
	const withDependencies = false

	return j.project.placement.Select(j.options.args, withDependencies)
}

// approve prints a plan's warnings and notes. It returns an error if the plan has a refusal, or if the user declines
// one of its questions.
func (j *job) approve(ctx context.Context, plan *placement.Plan) error {
	for _, warning := range plan.Warnings {
		j.notef("warning: %s\n", warning)
	}
	if err := plan.Err(); err != nil {
		return err
	}

	if plan.Trial != nil { // have the daemon validate the policies
		const dryRun = true
		if _, err := j.fleet.daemon.Apply(ctx, *plan.Trial, dryRun); err != nil {
			return cnm.Wrap("the policies of x-dnet", err)
		}
	}

	for _, note := range plan.Notes {
		j.notef("%s\n", note)
	}
	if j.options.yes {
		return nil
	}

	for _, question := range plan.Questions {
		if j.options.dryRun {
			j.notef("would ask: %s\n", question)
			continue
		}
		if !j.confirm(ctx, question) {
			return cnm.E("", cnm.Forbidden, errors.New("nothing has changed; to agree without the question, add --yes"))
		}
	}

	return nil
}
