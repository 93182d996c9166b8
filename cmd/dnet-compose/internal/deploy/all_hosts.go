package deploy

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/multihost"
	"github.com/docker/libnetwork/internal/cnm"
)

// allHostsName is the name of the host that stands for all hosts.
const allHostsName = "all hosts"

// containerFilter says which containers a merged host lists.
type containerFilter int

const (
	showAllContainers containerFilter = iota
	// hideMisplaced omits a container if compose.hosts does not put its service on the container's host.
	hideMisplaced
)

// newVirtualHost returns a host that exists only to give Docker's client a socket for a transport.
func (f *fleet) newVirtualHost(name string, transport http.RoundTripper) *host {
	h := f.newHost(name)
	h.link.docker = transport

	// The requests go on to a real host, whose own gate withdraws the backends.
	h.gate.withdraw = func(context.Context, *host, string) func() { return func() {} }

	return h
}

// listLocalFirst returns the hosts that have answered, with the local host first.
func (f *fleet) listLocalFirst() []*host {
	var hosts []*host
	for _, h := range f.hosts {
		if h.Here {
			hosts = slices.Insert(hosts, 0, h)
		} else {
			hosts = append(hosts, h)
		}
	}

	return hosts
}

// withMergedHost calls use with a host that shows all reachable hosts as one Docker. It returns an error if a host has
// stopped answering meanwhile. With hideMisplaced, lists omit the containers that compose.hosts puts elsewhere.
func (f *fleet) withMergedHost(p *project, filter containerFilter, use func(*host) error) error {
	config := multihost.Config{
		Incomplete: len(f.unreachable) > 0,
		HostsOf:    p.placement.HostsOfContainer,
		Committed:  func(name string) { f.notef("note: the new image is on %s\n", name) },
	}
	if filter == hideMisplaced {
		config.Hides = p.placement.IsMisplaced
	}
	for _, h := range f.listLocalFirst() {
		transport := signalGate{host: h, withdrawer: f.withdrawer}
		config.Hosts = append(config.Hosts, multihost.Host{Name: h.Name, Transport: transport})
	}

	docker := multihost.New(config)
	err := use(f.newVirtualHost(allHostsName, docker))
	if failure := docker.Err(); failure != nil {
		return cnm.E("", cnm.Unavailable, failure) // that is the likely cause of err
	}

	return err
}

// passToCompose implements each command that places nothing: Compose runs once, and sees all hosts.
func (j *job) passToCompose(ctx context.Context) error {
	verb := j.options.verb

	// These verbs pick one container of a service. Any host can give a container the service's labels, so only the
	// service's own hosts count.
	filter := showAllContainers
	if slices.Contains([]string{"attach", "commit", "export", "port", "wait"}, verb) {
		filter = hideMisplaced
	}

	// kill, pause and unpause take no lock, so that they work on a container for which a deployment waits.
	return j.runWithMergedHost(ctx, scope{lock: verb == "rm"}, filter, func(merged *host) error {
		return j.compose.runAttached(ctx, merged, verb, j.options.args)
	})
}

// runWithMergedHost connects to the hosts, and calls run for those that answer. It returns the exit status of the program
// that run starts, or else the errors of the other hosts.
func (j *job) runWithMergedHost(ctx context.Context, want scope, filter containerFilter, run func(*host) error) error {
	if _, err := j.survey(ctx, want); err != nil {
		return err
	}

	unreachable := j.fleet.unreachableError()
	if len(j.fleet.hosts) == 0 {
		return unreachable
	}
	for _, line := range j.fleet.listed {
		if j.fleet.unreachable[line.Name] != nil {
			j.notef("warning: %s does not answer, so its containers are left out\n", line.Name)
		}
	}

	return errors.Join(j.fleet.withMergedHost(j.project, filter, run), unreachable)
}

// runAttached runs Compose with the user's own files, words and streams, and returns its exit status. If h is nil,
// Compose uses the user's own Docker.
func (r *composeRunner) runAttached(ctx context.Context, h *host, verb string, words []string) error {
	args := r.buildArguments(noOverride, verb, words, nil)
	args = args[:len(args)-1] // without the final "--", since the words may have their own

	call := dockerCall{args: args, stdin: r.stdin, stdout: r.stdout, stderr: r.stderr}

	return asExitStatus(r.programs.docker(ctx, h, call))
}
