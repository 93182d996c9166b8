package runtimes

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"syscall"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/process"
	"github.com/docker/libnetwork/internal/runtimes/containerstate"
	"github.com/docker/libnetwork/internal/runtimes/docker/dockerapi"
)

// stateTime is the timeout for the inspect request of [ContainerState]. The container may be restarting, and its
// runtime does not answer inspect requests until the start is complete.
const stateTime = 2 * time.Second

// stateReply holds the fields that [ContainerState] reads from an inspect reply.
type stateReply struct {
	containerstate.Inspection
	NetworkSettings struct{ Networks map[string]struct{} }
}

// ContainerState asks the runtime for the state of a container of this host. It returns the zero value if the runtime
// does not know. It uses o.Plugin, o.Podman and o.Containers.
func ContainerState(ctx context.Context, o Options, q containerstate.Query) containerstate.Description {
	dockerDisabled := q.Docker && o.Plugin == "" // the daemon does not serve Docker as a plugin
	if q.Key == "" || dockerDisabled {
		return containerstate.Description{}
	}
	client := api{dockerapi.OnDemand(o.Podman)}
	if q.Docker {
		client = o.Containers.api
	}

	ctx, cancel := context.WithTimeout(ctx, stateTime)
	defer cancel()
	if q.ByName {
		return client.describeRunning(ctx, q.Key)
	}

	reply, err := get[stateReply](ctx, client, "/containers/"+url.PathEscape(q.Key)+"/json")
	// A query that names a network is only about the containers on it. After an error, the reply lists no networks.
	if _, attached := reply.NetworkSettings.Networks[q.Network]; q.Network != "" && !attached {
		return containerstate.Description{}
	}

	switch {
	case err == nil:
		return containerstate.Describe(reply.Inspection, process.BootTime())
	case !q.Docker: // the container may belong to containerd
		return containerstate.Description{}
	case errors.Is(err, errNotFound):
		return containerstate.Description{Text: "it was removed", Cause: containerstate.Removed}
	case errors.Is(err, dockerapi.ErrStopped), errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, syscall.ENOENT):
		return containerstate.Description{Text: "Docker is not running on its host", Cause: containerstate.DockerStopped}
	}
	return containerstate.Description{}
}

// describeRunning answers a query with ByName. It reads the list, because an inspect request would take a name such as "db" for
// the beginning of an ID.
func (a api) describeRunning(ctx context.Context, name string) containerstate.Description {
	running, _ := a.list(ctx, filters{"status": {"running"}}) // after an error, the state is unknown
	for _, c := range running {
		if slices.Contains(c.Names, "/"+name) || c.Labels[cnm.LabelComposeService] == name {
			return containerstate.DescribeNetworkMode(c.HostConfig.NetworkMode)
		}
	}
	return containerstate.Description{}
}
