// Package addhosts implements "dnet cluster add", which installs dnet on hosts over SSH and joins them to a cluster, and
// "dnet cluster upgrade".
//
// A survey reads each host's state, a pure plan derives the steps from it, and only then does anything change. It needs
// nothing from the daemon that a user's commands do not.
package addhosts

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/cmd/internal/sshlogin"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// Options holds the arguments and flags of "dnet cluster add" or "upgrade", and the dependencies that they need to run.
type Options struct {
	// Hosts are SSH destinations. Addresses are ADDRESS for this host, or HOST=ADDRESS.
	Hosts, Addresses []string
	// Via is the login of the host that takes the place of this one. If it is zero, this machine is part of the cluster.
	Via sshlogin.Target
	// Package is a file or a directory, or empty.
	Package string
	DryRun  bool
	// DockerAPI turns on the setting dockerapi on all hosts of the cluster.
	DockerAPI bool
	// Version is that of this program.
	Version string
	Shell   Shell
	// Patience is how long new tunnels may take to carry traffic, and an upgraded host to become healthy.
	Patience time.Duration
	// Confirm asks the user whether to go on, and returns an error if not.
	Confirm func() error
	// Printf prints the plan and the result, and Notef the progress.
	Printf, Notef func(format string, args ...any)
}

// nothingChanged follows the refusals of a plan.
const nothingChanged = "nothing was changed; correct that, and run this command again"

// Run surveys the hosts, prints a plan, asks for consent if a step needs it, runs the steps, and tests the tunnels.
func Run(ctx context.Context, o Options) error {
	f, err := newFleet(o.Via, o.Hosts, o.Addresses)
	if err != nil {
		return cnm.E("", cnm.Invalid, err)
	}
	packages, err := findPackages(o.Package)
	if err != nil {
		return cnm.E("--package", cnm.Invalid, err)
	}

	f.surveyHosts(ctx, o.Shell)
	wanted := request{version: o.Version, packages: packages, packagePath: o.Package, dockerAPI: o.DockerAPI}

	// Plan twice. The draft chooses the hosts' addresses. Each firewall is then tested against its peers' addresses,
	// and the final plan opens the firewalls that block them.
	draft := makePlan(f, wanted)
	forEachHost(f.allHosts(), func(h *host) { h.surveyPorts(ctx, o.Shell, draft.peers[h]) })

	p := makePlan(f, wanted)
	if len(p.refusals) > 0 {
		advice := errors.New(nothingChanged)
		if f.localLooksLikeClient() {
			advice = fmt.Errorf("%w\nif %s is not meant to join the cluster, name the first host with --host ssh://HOST", advice, f.local.name)
		}
		return cnm.E("", cnm.Invalid, errors.Join(append(p.refusals, advice)...))
	}

	o.printPlan(f.hostsToSetUp(), f.others, p)
	if o.DryRun {
		return nil
	}
	if slices.ContainsFunc(p.steps, func(s step) bool { return s.needsConsent }) {
		if err := o.Confirm(); err != nil {
			return err
		}
	}

	for _, s := range p.steps {
		if err := o.runStep(ctx, p, s); err != nil {
			const advice = "the earlier steps are done; run this command again to go on"
			return cnm.E("", cnm.Unavailable, fmt.Errorf("%s: %w\n%s", s.host.name, err, advice))
		}
	}
	o.rememberLogins(ctx, f, p)

	if len(p.added) == 0 {
		o.reportWithoutTunnels(ctx, f)
		return nil
	}
	return o.verifyTunnels(ctx, f, p)
}

// printPlan prints the plan, host by host. It mentions one of the others only if that host has steps.
func (o Options) printPlan(named, others []*host, p plan) {
	for _, h := range slices.Concat(named, others) {
		steps := p.stepsOn(h)
		if len(steps) > 0 {
			o.Printf("%s:\n", h.name)
		} else if !slices.Contains(others, h) {
			o.Printf("%s: nothing to change\n", h.name)
		}
		for _, s := range steps {
			o.Printf("  %s\n", s.text)
		}
	}

	for _, note := range p.notes {
		o.Notef("note: %s\n", note)
	}
}

// runStep runs a step's script on its host, with the package or join token that it needs, and prints its warnings.
func (o Options) runStep(ctx context.Context, p plan, s step) error {
	o.Notef("%s: %s\n", s.host.name, s.text)

	var input io.Reader
	if s.upload != "" {
		sum, err := fileChecksum(s.upload)
		if err != nil {
			return err
		}
		file, err := os.Open(s.upload)
		if err != nil {
			return err
		}
		defer file.Close() //nolint:errcheck // read only
		s.script = "checksum=" + sum + "\n" + s.script
		input = file
	}

	if s.joins {
		if err := o.checkPorts(ctx, p.inviter, p.addresses[s.host]); err != nil {
			return err
		}
		variables, err := o.createToken(ctx, p.inviter, s.asWorker)
		if err != nil {
			return err
		}
		s.script = variables + s.script
	}

	_, stderr, err := runScript(ctx, o.Shell, s.host.target, s.script, input)
	if err != nil {
		// Report only dnet's final error. The output before it may advise opening the firewall to everyone.
		if _, finalError, found := strings.Cut("\n"+stderr, "\ndnet: "); found {
			err = errors.New(lastLines(finalError))
		}
		return err
	}

	for line := range strings.Lines(stderr) {
		if warning, isWarning := strings.CutPrefix(strings.TrimSpace(line), "warning: "); isWarning && !s.quiet {
			o.Notef("warning: %s: %s\n", s.host.name, warning)
		}
	}
	return nil
}

// createToken creates a join token on the inviter, and returns a line of shell that sets $server and $token. The token
// is left to expire, because revoking it would also revoke the tokens that the operator has issued.
func (o Options) createToken(ctx context.Context, inviter *host, forWorker bool) (string, error) {
	command := "dnet cluster token --ttl 5m"
	if forWorker {
		command += " --role worker"
	}
	line, _, err := runScript(ctx, o.Shell, inviter.target, command, nil)
	if err != nil {
		return "", fmt.Errorf("create a token: %w", err)
	}

	// The output is "dnet cluster join SERVER TOKEN".
	words := strings.Fields(strings.TrimPrefix(line, "dnet cluster join "))
	if len(words) != 2 {
		return "", errors.New("create a token: the join command cannot be read")
	}
	return "server=" + shellcmd.Word(words[0]) + " token=" + shellcmd.Word(words[1]) + "\n", nil
}
