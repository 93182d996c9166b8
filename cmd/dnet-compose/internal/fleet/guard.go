package fleet

import (
	"context"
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
	// services is keyed by the guarded services. A value is true if the command is to leave the service running on the host.
	services map[string]bool
	// untilJob is keyed by the services that stop before a job.
	untilJob map[string]*agent.JobGuard
	// isArmed is true if the agent may have been told of a container.
	isArmed bool
}

// Guard makes the host restart a service if the command stops one of its running containers, and then exits without calling EndGuard.
// stays is true if the service is to keep running on this host. In that case, the host also starts the successor of a container that
// had already exited.
func (g *gate) Guard(service string, stays bool) {
	g.guard.mu.Lock()
	defer g.guard.mu.Unlock()

	if g.guard.services == nil {
		g.guard.services, g.guard.untilJob = map[string]bool{}, map[string]*agent.JobGuard{}
	}
	if _, isGuarded := g.guard.services[service]; !isGuarded {
		g.guard.services[service] = stays
	}
}

// GuardUntil is Guard for a service that stops before a job. The host starts its old container only if a condition is met.
func (g *gate) GuardUntil(service string, condition agent.JobGuard) {
	g.Guard(service, true)

	g.guard.mu.Lock()
	defer g.guard.mu.Unlock()

	g.guard.untilJob[service] = &condition
}

// EndGuard undoes Guard. Unless it fails, the host will start no container by itself.
func (g *gate) EndGuard(ctx context.Context) error {
	g.guard.mu.Lock()
	defer g.guard.mu.Unlock()

	g.guard.services, g.guard.untilJob = nil, nil
	if !g.guard.isArmed {
		return nil
	}

	ctx, cancel := WithRequestTimeout(ctx)
	defer cancel()

	if err := g.host.Link.Agent.EndGuard(ctx); err != nil {
		return cnm.Wrap(g.host.Name, err)
	}
	g.guard.isArmed = false

	return nil
}

// guardStop tells the host's agent that a request is about to stop or restart a container, if its service is guarded. It ignores
// errors, because a host without a guard must still be able to deploy.
func (g *gate) guardStop(r *http.Request, id string, container Details) {
	listed := survey.Container{Labels: container.Config.Labels, State: container.State.Status}
	service := listed.Service(g.host.projectName)

	g.guard.mu.Lock()
	stays, isGuarded := g.guard.services[service]
	isGuarded = isGuarded && (stays || listed.Running())
	g.guard.isArmed = g.guard.isArmed || isGuarded
	untilJob := g.guard.untilJob[service]
	g.guard.mu.Unlock()
	if !isGuarded {
		return
	}

	name := strings.TrimPrefix(container.Name, "/")
	guarded := agent.Guarded{
		Socket: g.host.Link.dockerSocket, Project: g.host.projectName, ID: id, Replica: map[string]string{},
		Name: survey.TrimMovingName(name), HasExited: !listed.Running(),
		StartedAt: container.State.StartedAt, StopTimeout: findStopTimeout(r, container),
	}
	if listed.Running() && untilJob != nil {
		guarded.Until, guarded.HasExited = untilJob, true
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
