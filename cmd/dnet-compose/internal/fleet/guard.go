package fleet

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/internal/cnm"
)

const (
	// dockerStopTimeout is Docker's default time between the stop signal and SIGKILL.
	dockerStopTimeout = 10 * time.Second
	// endlessStopTimeout stands for a stop timeout of -1.
	endlessStopTimeout = 24 * time.Hour
)

// stopGuard says which stops the host's agent undoes if the command ends before EndGuard.
type stopGuard struct {
	mu sync.Mutex
	// services has the guarded services. A value is true if the command is to leave the service running on the host.
	services map[string]bool
	// isArmed is true if the agent may have been told of a container.
	isArmed bool
}

// Guard has the host start a service again if the command stops one of its running containers, and then ends before EndGuard.
// If the service is to run on this host (stays), that also holds for the successor of a container that has exited.
func (g *gate) Guard(service string, stays bool) {
	g.guard.mu.Lock()
	defer g.guard.mu.Unlock()

	services := map[string]bool{service: stays} // guardStop reads the earlier map without the lock
	maps.Copy(services, g.guard.services)
	g.guard.services = services
}

// EndGuard undoes Guard. Unless it fails, the host will start no container by itself.
func (g *gate) EndGuard(ctx context.Context) error {
	g.guard.mu.Lock()
	defer g.guard.mu.Unlock()

	g.guard.services = nil
	if !g.guard.isArmed {
		return nil
	}

	ctx, cancel := WithRequestTimeout(ctx)
	defer cancel()

	if err := g.host.Link.Agent.EndGuard(ctx); err != nil && !errors.Is(err, agent.ErrOldAgent) {
		return cnm.Wrap(g.host.Name, err)
	}
	g.guard.isArmed = false

	return nil
}

// guardStop names the container that a request stops or restarts to the host's agent, if its service is guarded. The request
// goes on after an error, since a host without a guard must still be able to deploy.
func (g *gate) guardStop(r *http.Request, id string) {
	g.guard.mu.Lock()
	services := g.guard.services
	g.guard.mu.Unlock()
	if len(services) == 0 {
		return
	}

	container, err := g.host.Inspect(r.Context(), id)
	listed := survey.Container{Labels: container.Config.Labels, State: container.State.Status}
	if stays, isGuarded := services[listed.Service(g.host.projectName)]; err != nil || !isGuarded || (!stays && !listed.Running()) {
		return
	}

	g.guard.mu.Lock()
	g.guard.isArmed = true
	g.guard.mu.Unlock()

	name := strings.TrimPrefix(container.Name, "/")
	guarded := agent.Guarded{
		Socket: g.host.Link.dockerSocket, Project: g.host.projectName, ID: id, Replica: map[string]string{},
		Name: survey.TrimMovingName(name), HasExited: !listed.Running(),
		StartedAt: container.State.StartedAt, StopTimeout: findStopTimeout(r, container),
	}
	guarded.Policy, _ = survey.ParseMovingName(name) // it is zero outside a move
	for _, key := range []string{project.LabelComposeService, project.LabelNumber, "com.docker.compose.oneoff"} {
		guarded.Replica[key] = container.Config.Labels[key]
	}

	_ = g.host.Link.Agent.Guard(r.Context(), guarded)
}

// findStopTimeout returns how long a request gives a container to stop.
func findStopTimeout(r *http.Request, container Details) time.Duration {
	seconds := container.Config.StopTimeout
	if asked, err := strconv.Atoi(r.URL.Query().Get("t")); err == nil {
		seconds = &asked
	}

	switch {
	case seconds == nil:
		return dockerStopTimeout
	case *seconds < 0:
		return endlessStopTimeout
	default:
		return time.Duration(*seconds) * time.Second
	}
}
