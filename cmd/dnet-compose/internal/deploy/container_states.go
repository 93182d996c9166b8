package deploy

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/internal/runtimes/containerstate"
)

const (
	// statesTime bounds readStates. Docker answers no inspect request for a container while it starts that container.
	statesTime = 10 * time.Second
	// maxStateRequests is the number of containers that readStates inspects at once on one host.
	maxStateRequests = 8
	// recentRestart is how long a container counts as crashing after its restart policy has started it again.
	recentRestart = time.Minute
)

// readStates inspects the containers of the services, and sets each host's States. It leaves out a container that
// cannot be inspected.
func (j *job) readStates(ctx context.Context, services []string) {
	ctx, cancel := context.WithTimeout(ctx, statesTime)
	defer cancel()

	forEachHost(j.fleet.hosts, func(_ int, h *host) error {
		containers := j.project.containersOn(h, services...)
		booted := sync.OnceValue(func() time.Time { return h.readBootTime(ctx) })

		states := make([]placement.ContainerState, len(containers))
		forEach(containers, maxStateRequests, func(i int, c placement.Container) error {
			states[i] = j.fleet.readState(ctx, h, c, booted)
			return nil
		})

		h.States = map[string]placement.ContainerState{}
		for i, c := range containers {
			h.States[c.ID] = states[i]
		}
		return nil
	})
}

// readState inspects one container. The result is zero if that fails.
func (f *fleet) readState(ctx context.Context, h *host, c placement.Container, booted func() time.Time) placement.ContainerState {
	inspection, now, err := getWithHostTime[containerstate.Inspection](ctx, h, containerPath(c.ID)+"/json")
	if err != nil {
		return placement.ContainerState{}
	}

	// Between two crashes, Docker lists a container as running.
	started := inspection.State.StartedAt
	hasJustRestarted := inspection.State.Status == "running" && inspection.RestartCount > 0 && now.Sub(started) < recentRestart

	state := placement.ContainerState{StartedAt: started}
	if c.LooksWell() && inspection.State.Status == "running" && !hasJustRestarted {
		return state
	}

	description := containerstate.Describe(inspection, booted())
	state.Problem = description.Text

	switch {
	case hasJustRestarted: // the cause is at the end of the previous run
		state.Problem += containerstate.DescribeOutput(f.readLogTail(ctx, h, c.ID, "--until="+started.Format(time.RFC3339Nano)))
	case description.Cause == "" && hasCrashed(inspection.State):
		state.Problem += containerstate.DescribeOutput(f.readLogTail(ctx, h, c.ID))
	}

	return state
}

// hasCrashed reports whether a container's process has ended by itself, rather than by "docker stop" or with success.
func hasCrashed(state containerstate.State) bool {
	const success, killed, terminated = 0, 137, 143

	return state.Status == "restarting" || !slices.Contains([]int{success, killed, terminated}, state.ExitCode)
}

// readLogTail returns the end of a container's log, or "" if Docker cannot read it. flags are those of "docker logs".
func (f *fleet) readLogTail(ctx context.Context, h *host, id string, flags ...string) string {
	ctx, cancel := context.WithTimeout(ctx, optionalTimeout)
	defer cancel()

	var printed strings.Builder
	args := slices.Concat([]string{"logs", "--tail=20"}, flags, []string{"--", id})
	if err := f.programs.docker(ctx, h, dockerCall{args: args, stdout: &printed, stderr: &printed}); err != nil {
		return ""
	}

	return printed.String()
}

// readBootTime returns when the host last booted, or zero if that is unknown.
func (h *host) readBootTime(ctx context.Context) time.Time {
	if h.link.agent == nil {
		return time.Time{}
	}

	facts, _ := h.link.agent.Survey(ctx, nil) // zero after an error
	return facts.Booted
}
