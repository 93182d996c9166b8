// Package deploy implements dnet compose. It asks the hosts for facts, has package placement judge them, and runs Docker Compose
// for each host. It keeps no state.
package deploy

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/term"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/cmd/internal/command"
	"github.com/docker/libnetwork/cmd/internal/composefile"
	"github.com/docker/libnetwork/cmd/internal/inputfile"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/spelling"
)

// Deployer implements command.Deployer.
type Deployer struct{}

// job is one command.
type job struct {
	command.ComposeCall
	project *composefile.Project
	plan    *placement.Plan
	// scratch is a private directory for the overrides.
	scratch string

	// survey sets these. hosts are those of compose.hosts that have answered, and silent has the errors of the others.
	found  placement.Survey
	hosts  []*host
	silent error
	// here is this host's name in compose.hosts, or empty.
	here string
	// apis are to be closed.
	apis []*dockerAPI

	// changed lists the hosts whose containers the command has changed so far.
	changed []string
}

// Deploy implements command.Deployer.
func (Deployer) Deploy(ctx context.Context, call command.ComposeCall) (exitCode int, err error) {
	j := &job{ComposeCall: call}
	if err := j.load(ctx); err != nil {
		return 0, err
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // so that "dnet compose logs | head" cleans up too
	if j.scratch, err = os.MkdirTemp("", "dnet-compose-"); err != nil {
		return 0, err
	}
	defer j.close()
	verbs := map[string]func(context.Context) error{
		"up": j.up, "down": j.down, "ps": j.ps, "logs": j.logs, "pull": j.pull, "stop": j.stop, "start": j.start, "restart": j.start,
		"run": j.run, "exec": j.exec, "config": j.config,
	}
	err = verbs[call.Verb](ctx)
	if status, is := errors.AsType[exitStatus](err); is {
		return int(status), nil
	}
	return 0, err
}

func (j *job) close() {
	for _, api := range j.apis {
		api.close()
	}
	_ = os.RemoveAll(j.scratch) // it is temporary
}

func (j *job) load(ctx context.Context) (err error) {
	if j.project, err = composefile.Load(ctx, j.Files, j.Directory, j.Project); err != nil {
		return err
	}
	path := filepath.Join(j.project.WorkingDir, placement.FileName)
	text, err := inputfile.Read(path, nil, inputfile.MaxSize)
	if errors.Is(err, cnm.NotFound) {
		_, _ = fmt.Fprint(j.Stdout, placement.Starter(j.project.Project, j.clusterNames(ctx)))
		return fmt.Errorf("%w; create it from the lines above, and add each host's services", err)
	}
	if err == nil {
		j.plan, err = placement.New(j.project.Project, string(text))
	}
	return err
}

// clusterNames returns the names of the cluster's hosts, this one first.
func (j *job) clusterNames(ctx context.Context) []string {
	self, _ := os.Hostname()
	members, _ := j.Daemon.Hosts(ctx) // without a cluster, this host is a start
	var others []string
	for _, member := range members {
		if !member.Self {
			others = append(others, member.Name)
		}
	}
	slices.Sort(others)
	return append([]string{self}, others...)
}

func (j *job) config(ctx context.Context) error {
	var names []string
	for _, h := range j.plan.Hosts {
		names = append(names, h.Name)
	}
	if !slices.Contains(names, j.Args[0]) {
		return cnm.E("", cnm.NotFound, fmt.Errorf("%s has no host %q; %s", placement.FileName, j.Args[0], spelling.Hint(j.Args[0], names)))
	}
	if j.plan.HasExternal() {
		if err := errors.Join(j.survey(ctx, false), j.silent); err != nil {
			j.Notef("warning: cannot tell which external networks are dnet's: %v\n", err)
		}
	}
	text, err := j.plan.Override(j.Args[0])
	if err == nil {
		_, err = j.Stdout.Write(text)
	}
	return err
}

// value returns the last value of a flag, or "".
func (j *job) value(flag string) string {
	if values := j.Flags[flag]; len(values) > 0 {
		return values[len(values)-1]
	}
	return ""
}

func (j *job) on(flag string) bool { return j.value(flag) == "true" }

// passOn returns flags as Compose's arguments, except for dnet's own and the named ones.
func passOn(flags command.ComposeFlags, except ...string) (out []string) {
	except = append(except, "wait", "wait-timeout", "leave-data", "yes")
	for _, name := range slices.Sorted(maps.Keys(flags)) {
		for _, value := range flags[name] {
			switch {
			case slices.Contains(except, name):
			case strings.EqualFold(name, "no-tty"): // Compose's releases spell it differently
				out = append(out, "-T="+value)
			default:
				out = append(out, "--"+name+"="+value)
			}
		}
	}
	return out
}

// consent prints a report's warnings, and returns an error unless it has no problems and the user agrees to its questions.
func (j *job) consent(ctx context.Context, report *placement.Report) error {
	for _, warning := range report.Warnings {
		j.Notef("warning: %s\n", warning)
	}
	if err := report.Err(); err != nil || j.on("yes") {
		return err
	}
	input := bufio.NewReader(j.Stdin)
	for _, question := range report.Questions {
		if j.DryRun {
			j.Notef("would ask: %s\n", question)
			continue
		}
		j.Notef("%s [y/N] ", question)
		answers := make(chan string, 1)
		go func() { // a read cannot be cancelled, so after a signal this ends with the process
			line, _ := input.ReadString('\n') // no answer means no
			answers <- line
		}()
		var line string
		select {
		case line = <-answers:
		case <-ctx.Done():
		}
		if !strings.HasSuffix(line, "\n") || !term.IsTerminal(int(j.Stdin.Fd())) {
			j.Notef("\n")
		}
		if answer := strings.ToLower(strings.TrimSpace(line)); answer != "y" && answer != "yes" {
			return cnm.E("", cnm.Forbidden, errors.New("nothing has changed; to agree without the question, add --yes"))
		}
	}
	return nil
}
