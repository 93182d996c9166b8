package deploy

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"sync"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// link holds the clients for a host's Docker, agent and dnet daemon.
type link struct {
	docker http.RoundTripper
	// agent and daemon are nil on a host without a shell, and on one whose dnet is too old.
	agent  agent.Host
	daemon *client.Client
	// exportImage is the value for images.Docker.Export. It is nil unless the agent is reached over SSH.
	exportImage func(ctx context.Context, id string, selection images.Selection, to io.Writer) error
	// surveyWithoutAgent is the fallback for agent and daemon on a host that has a shell, but whose dnet is too old
	// to have an agent.
	surveyWithoutAgent func(ctx context.Context, paths []string) error
}

// host holds the connections to a host, and the facts that the host has reported.
type host struct {
	placement.Facts
	// index names its temporary files.
	index int
	link  link
	// gate is in front of link.docker, for Compose and for this program.
	gate *gate
	// socket is the path of Docker's Unix socket if that is on the local machine, and empty otherwise.
	socket string
	// dnetCommand is fleet.dnetCommand.
	dnetCommand func(command string, operands ...string) string

	mu sync.Mutex
	// served is the path of the gate's socket, once that exists.
	served  string
	closers []func()
}

// listedName returns the host's name in compose.hosts, or "" if h is nil or is not listed there.
func (h *host) listedName() string {
	if h == nil || h.Unlisted {
		return ""
	}

	return h.Name
}

// requestLimit returns how many requests to send to the host at once. Without an agent, each may cost a login.
func (h *host) requestLimit() int {
	const withAgent = 32

	if h.link.agent == nil {
		return maxLogins
	}

	return withAgent
}

func (h *host) onClose(f func()) { h.closers = append(h.closers, f) }

func (h *host) close() {
	for _, f := range slices.Backward(h.closers) {
		f()
	}
}

func (h *host) setInfo(info httpapi.Info) {
	h.ID = info.ControllerID
	h.Version = info.Version
	h.DockerAPI = info.DockerAPI
}

// identify sets h.ID to the ID of the cluster member whose name the host's Docker reports, if there is one. It is for a
// host whose dnet daemon cannot be asked. h.ID must be empty before the call.
func (h *host) identify(ctx context.Context, members []httpapi.Host) error {
	info, err := get[struct{ Name string }](ctx, h, "/info")
	if err != nil {
		return err
	}

	for _, member := range members {
		if member.Name != info.Name {
			continue
		}
		if h.ID != "" {
			return errors.New("several hosts of the cluster have its host name")
		}
		h.ID = member.ID
	}

	return nil
}

// refresh reads the host's containers and networks.
func (h *host) refresh(ctx context.Context) error {
	return runParallel(func() error { return h.refreshContainers(ctx) }, func() error { return h.refreshNetworks(ctx) })
}

func (h *host) refreshContainers(ctx context.Context) error {
	containers, err := get[[]placement.Container](ctx, h, "/containers/json?all=1")
	if err == nil {
		h.Containers = containers
	}
	return err
}

func (h *host) refreshNetworks(ctx context.Context) (err error) {
	h.Networks, err = get[[]placement.Network](ctx, h, "/networks")
	return err
}

func (h *host) readVolumes(ctx context.Context) error {
	list, err := get[struct{ Volumes []placement.Volume }](ctx, h, "/volumes")
	h.Volumes = list.Volumes
	return err
}

func (h *host) readVersion(ctx context.Context) error {
	version, err := get[struct{ Version, Arch string }](ctx, h, "/version")
	h.DockerVersion = version.Version
	h.Architecture = version.Arch

	return err
}

func containerPath(id string) string { return "/containers/" + url.PathEscape(id) }

// readSystemFacts reads into h what Docker's API does not offer: whether each path is a file, a directory or missing
// and, if the host has an agent, its routes, its sockets and Docker's bridge defaults. It reads nothing from a host of
// which only Docker is reachable.
func (h *host) readSystemFacts(ctx context.Context, paths []string) error {
	if h.link.surveyWithoutAgent != nil {
		return h.link.surveyWithoutAgent(ctx, paths)
	}
	if h.link.agent == nil {
		return nil
	}

	facts, err := h.link.agent.Survey(ctx, paths)
	h.Routes = facts.Routes
	h.Sockets = facts.Sockets
	h.BridgeDefaults = facts.BridgeDefaults

	h.Paths = map[string]placement.PathKind{}
	for path, kind := range facts.Paths {
		h.Paths[path] = placement.PathKind(kind)
	}
	return err
}

func (h *host) removeNetwork(ctx context.Context, n placement.Network) error {
	return cnm.Wrap(h.Name+": remove network "+n.Name, h.do(ctx, http.MethodDelete, "/networks/"+url.PathEscape(n.ID), nil))
}
