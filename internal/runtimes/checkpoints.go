package runtimes

import (
	"context"
	"encoding/json"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/netns"
	"github.com/docker/libnetwork/internal/runtimes/docker/private"
	"github.com/docker/libnetwork/internal/runtimes/docker/server"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// After a boot, Docker's API does not answer until all containers have started, but the first containers already send DNS queries.
// Meanwhile we read their networks from checkpoints: the state files that dockerd keeps for each container, which resemble an inspect
// response. Only the DNS server and Starting use this data. The labels that decide what policies allow come only from the API.

// checkpointPause is the interval at which the checkpoint files are read. It is a third of the time for which the DNS server holds a
// container's first query while waiting for a report.
const checkpointPause = time.Second

// reportCheckpoints periodically passes Docker's on-disk container state to the DNS server, until Docker's API has answered.
func (s *session) reportCheckpoints(ctx context.Context) {
	for surveyed := false; !surveyed && backoff.Sleep(ctx, checkpointPause) == nil; {
		s.mu.Lock()
		if surveyed = s.surveyed; !surveyed {
			s.f.reportCheckpoints()
		}
		s.mu.Unlock()
	}
}

// reportCheckpoints passes the container state that Docker has saved on disk to the DNS server. If there is none, the
// last report stays in effect.
func (f *follower) reportCheckpoints() {
	v, ours := f.Engine.View(), make(map[string]networkKind)
	for _, ep := range v.Endpoints() {
		if n := v.Network(ep.NetworkID); n != nil && ep.Labels[server.LabelPlugin] == f.Plugin {
			ours[ep.Name] = networkKind{ours: true, internal: n.Internal}
		}
	}
	if report := readCheckpoints(f.docker.Settings().DataRoot, ours); len(report.Order) > 0 {
		f.Engine.Naming.SetDockerNetworks(report)
	}
}

// readCheckpoints reads each container's networks from the files below Docker's data root, and skips unreadable files. The
// map "ours" has the plugin's endpoints, keyed by Docker's endpoint ID.
func readCheckpoints(dataRoot string, ours map[string]networkKind) cnm.DockerNetworks {
	found := make(map[string]placed)
	for id, c := range private.Checkpoints[container](dataRoot) {
		found[id] = placeCheckpoint(c.Container, c.Restarts, ours)
	}
	report := dockerNetworks(found)
	report.Provisional = true
	return report
}

// placeCheckpoint returns a container's networks and names for the DNS server, from the state that Docker has saved on
// disk. restarts is true if Docker starts the container by itself. The result is zero for a container that stays
// stopped.
func placeCheckpoint(c container, restarts bool, kindsByEndpoint map[string]networkKind) placed {
	kinds := make(map[string]networkKind)
	for name, a := range c.NetworkSettings.Networks {
		kind, known := kindsByEndpoint[a.EndpointID]
		if !known { // one of Docker's own networks: take it as internal if it has no gateway
			kind.internal = a.gateways(kind) == 0
		}
		kinds[name] = kind
	}

	entry := describeForDNS(c, kinds)
	if entry.namespace != "" && isRunning(c) {
		return entry
	}
	if !restarts {
		return placed{}
	}

	// Docker is about to start this container. Report its names without addresses, so that they do not resolve to a
	// container of the same name on another network meanwhile.
	entry.namespace = ""
	for i := range entry.names {
		entry.names[i].Addresses = nil
	}
	return entry
}

// isRunning reports whether the container of a checkpoint runs. After a power cut, the file still says that it does.
func isRunning(c container) bool {
	if !c.State.Running || c.NetworkSettings.SandboxKey == "" {
		return false
	}

	alive, _ := netns.Alive(c.NetworkSettings.SandboxKey)
	return alive
}

// readRestarting returns the containers that do not run, and that Docker starts by itself, from the files below its data root.
func readRestarting(dataRoot string) (restarting []container) {
	for _, c := range private.Checkpoints[container](dataRoot) {
		if c.Restarts && !isRunning(c.Container) {
			_ = json.Unmarshal(c.HostConfig, &c.Container.HostConfig) // Restarts comes from the same JSON
			restarting = append(restarting, c.Container)
		}
	}
	return restarting
}
