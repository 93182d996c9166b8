package surveyor

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fanout"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/internal/runtimes/containerstate"
)

const (
	// statesTime bounds ReadStates. Docker answers no inspect request for a container while it starts that container.
	statesTime = 10 * time.Second
	// maxStateRequests is the number of containers that ReadStates inspects at once on one host.
	maxStateRequests = 8
	// RecentRestart is how long a container counts as crashing after its restart policy has started it again.
	RecentRestart = time.Minute
)

// ReadStates inspects the containers of the services, and sets each host's States. It leaves out a container that
// cannot be inspected.
func ReadStates(ctx context.Context, f *fleet.Fleet, p *project.Project, services []string) {
	fleet.ForEachHost(f.Hosts, func(_ int, h *fleet.Host) error {
		ReadHostStates(ctx, f, h, h.ContainersOf(p, services...))
		return nil
	})
}

// ReadHostStates inspects some containers of one host, and updates their entries in its States.
func ReadHostStates(ctx context.Context, f *fleet.Fleet, h *fleet.Host, containers []survey.Container) {
	ctx, cancel := context.WithTimeout(ctx, statesTime)
	defer cancel()

	booted := sync.OnceValue(func() time.Time { return readBootTime(ctx, h) })

	states := make([]survey.ContainerState, len(containers))
	fanout.Each(containers, maxStateRequests, func(i int, c survey.Container) error {
		states[i] = readState(ctx, f, h, c, booted)
		return nil
	})

	earlier := h.States // a survey may share it
	h.States = map[string]survey.ContainerState{}
	maps.Copy(h.States, earlier)
	for i, c := range containers {
		h.States[c.ID] = states[i]
	}
}

// readSidecars calls ReadStates for the sidecars among the command's services and for their owners, if there are any.
func (s *surveyor) readSidecars(ctx context.Context) error {
	if sidecars := lists.Filter(s.want.Listening, s.project.IsSidecar); len(sidecars) > 0 {
		ReadStates(ctx, s.fleet, s.project, slices.Concat(sidecars, lists.Map(sidecars, s.project.NamespaceOwnerOf)))
	}

	return ctx.Err()
}

// readState inspects one container. The result is zero if that fails.
func readState(ctx context.Context, f *fleet.Fleet, h *fleet.Host, c survey.Container, booted func() time.Time) survey.ContainerState {
	inspection, now, err := fleet.GetWithHostTime[containerstate.Inspection](ctx, h, fleet.ContainerPath(c.ID)+"/json")
	if err != nil {
		return survey.ContainerState{}
	}

	// Between two crashes, Docker lists a container as running.
	started := inspection.State.StartedAt
	hasJustRestarted := inspection.State.Status == "running" && inspection.RestartCount > 0 && now.Sub(started) < RecentRestart

	state := survey.ContainerState{StartedAt: started}
	if c.LooksWell() && inspection.State.Status == "running" && !hasJustRestarted {
		return state
	}

	description := containerstate.Describe(inspection, booted())
	state.Problem = description.Text

	switch {
	case hasJustRestarted || (description.Cause == "" && inspection.State.Status == "restarting"):
		state.Problem += containerstate.DescribeOutput(readLogOfLastCrash(ctx, f, h, c.ID))
	case description.Cause == "" && hasCrashed(inspection.State):
		state.Problem += containerstate.DescribeOutput(f.ReadLogTail(ctx, h, c.ID))
	}

	return state
}

// readLogOfLastCrash returns the end of the last finished run of a container that Docker keeps restarting.
func readLogOfLastCrash(ctx context.Context, f *fleet.Fleet, h *fleet.Host, id string) string {
	details, err := h.Inspect(ctx, id)
	if err != nil {
		return ""
	}

	if details.State.Status != "running" {
		log := f.ReadLogTail(ctx, h, id)

		// The next run may have begun while the log was read.
		started := details.State.StartedAt
		details, err = h.Inspect(ctx, id)
		if err != nil || details.State.StartedAt.Equal(started) {
			return log
		}
	}

	// Neither end of the pause between two runs is exact. Before version 27, Docker takes StartedAt after the first
	// output, and the newest versions take FinishedAt before the last output is logged.
	state := details.State
	until := state.StartedAt
	if state.Status == "running" && !state.FinishedAt.IsZero() {
		until = until.Add(-until.Sub(state.FinishedAt) / 2)
	}

	return f.ReadLogTail(ctx, h, id, "--until="+until.Format(time.RFC3339Nano))
}

// hasCrashed reports whether a container's process has ended by itself, rather than by "docker stop" or with success.
func hasCrashed(state containerstate.State) bool {
	const success, killed, terminated = 0, 137, 143

	return !slices.Contains([]int{success, killed, terminated}, state.ExitCode)
}

// readBootTime returns when the host last booted, or zero if that is unknown.
func readBootTime(ctx context.Context, h *fleet.Host) time.Time {
	facts, _ := h.Link.Agent.Survey(ctx, nil) // zero after an error
	return facts.Booted
}
