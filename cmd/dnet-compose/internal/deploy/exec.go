package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/console"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/override"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveyor"
	"github.com/docker/libnetwork/cmd/internal/sshlogin"
	"github.com/docker/libnetwork/internal/cnm"
)

// exec implements the verb exec. It uses a running replica of the service, preferably on the local host, or else a
// one-off container of "run".
func (j *job) exec(ctx context.Context) error {
	service := j.options.Args[0]
	if err := j.checkTarget(service); err != nil {
		return err
	}

	isReplica := func(c survey.Container) bool {
		return c.State == "running" && c.Service(j.project.Name) == service
	}
	isOneOff := func(c survey.Container) bool {
		return c.State == "running" && c.OneOffOf(j.project.Name) == service
	}

	// The likely host is asked alone first, so that a host that is far away or down delays nothing.
	likely := j.guessHost(service)
	found, err := j.survey(ctx, surveyor.Scope{Only: likely})
	if err != nil {
		return err
	}
	hosts := j.findHostsWith(ctx, service, isReplica)

	askedOnlyTheGuess := likely != "" && j.options.On == ""
	if len(hosts) == 0 && askedOnlyTheGuess {
		if found, err = j.survey(ctx, surveyor.Scope{}); err != nil { // all hosts
			return err
		}
		hosts = j.findHostsWith(ctx, service, isReplica)
	}
	if len(hosts) == 0 {
		hosts = j.findHostsWith(ctx, service, isOneOff)
	}
	if len(hosts) == 0 {
		return j.explainNoContainer(service)
	}

	return j.attach(ctx, j.chooseOverrides(found, nil), hosts[0], j.options.ForwardFlags())
}

// cp copies into the containers of all hosts, or out of one container.
func (j *job) cp(ctx context.Context) error {
	sourceService := parseServiceOfPath(j.options.Args[0])
	targetService := parseServiceOfPath(j.options.Args[1])
	if (sourceService == "") == (targetService == "") {
		return project.Invalidf("exactly one of the two paths must be in a container, as in web:/etc/hosts")
	}

	service := cmp.Or(sourceService, targetService)
	if err := j.checkTarget(service); err != nil {
		return err
	}
	found, err := j.survey(ctx, surveyor.Scope{Only: j.options.On})
	if err != nil {
		return err
	}

	withOneOffs := j.options.ComposeFlags.IsSet("all")
	hosts := j.findHostsWith(ctx, service, func(c survey.Container) bool {
		return c.Service(j.project.Name) == service || (withOneOffs && c.OneOffOf(j.project.Name) == service)
	})
	switch {
	case len(hosts) == 0:
		return j.explainNoContainer(service)
	case sourceService != "": // a copy out of a container needs only one host
		return j.attach(ctx, j.chooseOverrides(found, nil), hosts[0], j.options.ForwardFlags())
	case j.options.Args[0] == "-" && len(hosts) > 1:
		return project.Invalidf("the standard input can go to one host only; choose it with --on")
	}

	for _, h := range hosts {
		if err := j.attach(ctx, j.chooseOverrides(found, nil), h, j.options.ForwardFlags()); err != nil {
			return err
		}
	}

	return j.fleet.UnreachableError()
}

// parseServiceOfPath returns the service in an argument of cp, or "" for a local path.
func parseServiceOfPath(path string) string {
	service, _, found := strings.Cut(path, ":")
	if !found || filepath.IsAbs(path) || strings.HasPrefix(path, ".") {
		return ""
	}

	return service
}

// checkTarget returns an error if the service is not in the project, or if --on names a host that is not in
// compose.hosts.
func (j *job) checkTarget(service string) error {
	if err := j.project.CheckNames(service); err != nil {
		return err
	}
	if j.options.On == "" {
		return nil
	}

	return j.project.CheckHostName(j.options.On)
}

// guessHost returns the host to ask first for a container of a service: the host of --on, the service's only host, or
// the local host if it is one of several. Otherwise it returns "".
func (j *job) guessHost(service string) string {
	if j.options.On != "" {
		return j.options.On
	}

	placed := j.project
	for _, line := range placed.Hosts {
		if !placed.IsPlacedOn(line.Name, service) {
			continue
		}

		isOnlyHost := !placed.Replicated(service)
		if isOnlyHost || namesLocalHost(line) {
			return line.Name
		}
	}

	return ""
}

// namesLocalHost reports whether a line of compose.hosts has this machine's name. It is false for every line with an
// address or a Docker context, since only a connection can show where those lead.
func namesLocalHost(line project.Host) bool {
	return line.Address == "" && line.Context == "" && sshlogin.IsHere(line.Name)
}

// findHostsWith returns the hosts that have a matching container, with the local host first. Any host can give a
// container the service's labels, so an untrusted host is skipped with a warning, unless compose.hosts puts the service
// there or --on names it.
func (j *job) findHostsWith(ctx context.Context, service string, matches func(survey.Container) bool) []*fleet.Host {
	var hosts []*fleet.Host
	for _, h := range j.fleet.ListLocalFirst() {
		if !slices.ContainsFunc(h.Containers, matches) {
			continue
		}

		isExpected := h.Name == j.options.On || j.project.IsPlacedOn(h.Name, service)
		if isExpected || j.fleet.IsTrusted(ctx, h) {
			hosts = append(hosts, h)
		} else {
			j.WarnOnce("%s is not a host of service %q, but has a container of it; to use that, add --on", h.Name, service)
		}
	}

	return hosts
}

func (j *job) explainNoContainer(service string) error {
	err := fmt.Errorf("service %q has no running container on %s; see: %s",
		service, cmp.Or(j.options.On, "any host"), j.options.Command("ps", "--all"))

	return errors.Join(j.fleet.UnreachableError(), cnm.E("", cnm.NotFound, err))
}

// attach runs the command's verb for one host with the standard streams, and returns its exit status.
func (j *job) attach(ctx context.Context, overrides *override.Set, h *fleet.Host, flags []string) error {
	call, err := j.compose.WithOverrides(overrides).PrepareCall(h, j.options.Verb, flags, j.options.Args)
	if err != nil {
		return err
	}

	call.Stdin = j.Stdin
	if j.options.Verb == "run" {
		call.Stderr = j.compose.FilterWarnings(call.Stderr)
	}

	return console.AsExitStatus(j.programs.Docker(ctx, h, call))
}
