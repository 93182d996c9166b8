package fleet

import (
	"context"
	"net"
	"net/http"
	"slices"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/multihost"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// AllHostsName is the name of the host that stands for all hosts.
const AllHostsName = "all hosts"

// ContainerFilter says which containers a merged host lists.
type ContainerFilter int

const (
	// ShowAllContainers omits nothing.
	ShowAllContainers ContainerFilter = iota
	// HideMisplaced omits a container if compose.hosts does not put its service on the container's host.
	HideMisplaced
	// ForDockerClient shows all containers, and passes the requests about images to the local Docker.
	ForDockerClient
)

// NewVirtualHost returns a host that is not a machine: its Docker API requests go to transport. Docker's client can be run for it as
// for a real host.
func (f *Fleet) NewVirtualHost(name string, transport http.RoundTripper) *Host {
	h := f.newHost(name)
	h.Link.Docker = transport

	// The requests go on to a real host, whose own gate withdraws the backends.
	h.Gate.withdraw = func(context.Context, *Host, string) func() { return func() {} }

	return h
}

// ListWithPublishedPorts returns a virtual host for each host that has answered. Unlike Docker, it also reports the ports that
// dnet publishes for a container.
func (f *Fleet) ListWithPublishedPorts() []*Host { return f.listWithPorts(multihost.Config{}) }

// ListWithOwnPorts is like ListWithPublishedPorts, but leaves out the ports of a container's dnet service.
func (f *Fleet) ListWithOwnPorts() []*Host {
	return f.listWithPorts(multihost.Config{OmitsServicePorts: true})
}

func (f *Fleet) listWithPorts(config multihost.Config) []*Host {
	var virtualHosts []*Host
	for _, h := range f.Hosts {
		config.Hosts = []multihost.Host{{Name: h.Name, Transport: h.Gate, ListEndpoints: h.ListEndpoints}}
		virtualHosts = append(virtualHosts, f.NewVirtualHost(h.Name, multihost.New(config)))
	}

	return virtualHosts
}

// ListEndpoints returns the endpoints of the host's daemon, or nil if that does not answer. Docker's lists must work without it.
func (h *Host) ListEndpoints(ctx context.Context) []httpapi.Endpoint {
	if h.IsDaemonSilent {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, OptionalTimeout)
	defer cancel()
	endpoints, _ := h.Link.Daemon.Endpoints(ctx, client.EndpointFilter{})

	return endpoints
}

// ListLocalFirst returns the hosts that have answered, with this machine first.
func (f *Fleet) ListLocalFirst() []*Host {
	var hosts []*Host
	for _, h := range f.Hosts {
		if h.SSH == nil {
			hosts = slices.Insert(hosts, 0, h)
		} else {
			hosts = append(hosts, h)
		}
	}

	return hosts
}

// WithMergedHost calls use once, with a virtual host whose Docker API merges those of all reachable hosts. If a host
// stops answering meanwhile, it returns that failure instead of the error of use.
func (f *Fleet) WithMergedHost(p *project.Project, filter ContainerFilter, use func(*Host) error) error {
	config := multihost.Config{
		Incomplete: len(f.Unreachable) > 0,
		HostsOf:    p.HostsOfContainer,
		Committed:  func(name string) { f.Notef("note: the new image is on %s\n", name) }, // after "commit"
	}
	switch filter {
	case HideMisplaced: // Compose picks the first container, which is to be the local host's
		config.Hides = p.IsMisplaced
		config.KeepsHostOrder = true
	case ForDockerClient:
		config.Local = dialer(dialLocalDocker).newTransport(f.newHost("local"))
		config.FindNetwork = func(ctx context.Context, name string) httpapi.Network {
			n, _ := f.Daemon.Network(ctx, name) // the rest of Docker's answer is still of use
			return n
		}
	}
	for _, h := range f.ListLocalFirst() {
		transport := signalGate{host: h, withdrawer: f.withdrawer}
		config.Hosts = append(config.Hosts, multihost.Host{Name: h.Name, Transport: transport, SSHCommand: h.SSHPrefix(), ListEndpoints: h.ListEndpoints})
	}

	docker := multihost.New(config)
	err := use(f.NewVirtualHost(AllHostsName, docker))
	if failure := docker.Err(); failure != nil {
		return cnm.E("", cnm.Unavailable, failure) // that is the likely cause of err
	}

	return err
}

func dialLocalDocker(ctx context.Context) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "unix", agent.DockerSocket())
}
