package deploy

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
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
	// forDockerClient shows all containers, and passes the requests about images to the local Docker.
	forDockerClient
)

// newVirtualHost returns a host that is no machine: its Docker API requests go to transport. Docker's client can be run
// for it as for a real host.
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
		if h.IsLocal {
			hosts = slices.Insert(hosts, 0, h)
		} else {
			hosts = append(hosts, h)
		}
	}

	return hosts
}

// withMergedHost calls use once, with a virtual host whose Docker API merges those of all reachable hosts. If a host
// stops answering meanwhile, it returns that failure instead of the error of use.
func (f *fleet) withMergedHost(p *project, filter containerFilter, use func(*host) error) error {
	config := multihost.Config{
		Incomplete: len(f.unreachable) > 0,
		HostsOf:    p.placement.HostsOfContainer,
		Committed:  func(name string) { f.notef("note: the new image is on %s\n", name) }, // after "commit"
	}
	switch filter {
	case hideMisplaced: // Compose picks the first container, which is to be the local host's
		config.Hides = p.placement.IsMisplaced
		config.KeepsHostOrder = true
	case forDockerClient:
		config.Local = dialer(dialLocalDocker).newTransport(f.newHost("local"))
	}
	for _, h := range f.listLocalFirst() {
		transport := signalGate{host: h, withdrawer: f.withdrawer}
		config.Hosts = append(config.Hosts, multihost.Host{Name: h.Name, Transport: transport, SSHCommand: h.SSHPrefix()})
	}

	docker := multihost.New(config)
	err := use(f.newVirtualHost(allHostsName, docker))
	if failure := docker.Err(); failure != nil {
		return cnm.E("", cnm.Unavailable, failure) // that is the likely cause of err
	}

	return err
}

func dialLocalDocker(ctx context.Context) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "unix", agent.DockerSocket())
}

// passToCompose implements the verbs that need no plan, such as top and kill. It runs Compose once, against a merged
// view of all hosts.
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

// runWithMergedHost surveys the hosts, and calls run once, with a virtual host that merges all reachable hosts into one
// Docker. It returns the error of run, joined with the errors of the unreachable hosts.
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

// runAttached runs a verb of Compose with the user's standard streams and no override. words are the user's flags and
// arguments after the verb. If Compose fails, the error is an exitStatus. If h is nil, Compose uses the user's own
// Docker.
func (r *composeRunner) runAttached(ctx context.Context, h *host, verb string, words []string) error {
	args := r.buildArguments(noOverride, verb, words, nil)
	args = args[:len(args)-1] // without the final "--", since the words may have their own

	call := dockerCall{args: args, stdin: r.stdin, stdout: r.stdout, stderr: r.stderr}

	return asExitStatus(r.programs.docker(ctx, h, call))
}
