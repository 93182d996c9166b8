package deploy

import (
	"context"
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
)

// readStates finds out why containers of the services are not running or not healthy. It leaves out a container that
// cannot be inspected.
func (j *job) readStates(ctx context.Context, services []string) {
	ctx, cancel := context.WithTimeout(ctx, statesTime)
	defer cancel()

	forEachHost(j.fleet.hosts, func(_ int, h *host) error {
		h.States = h.describeStates(ctx, j.project.containersOn(h, services...))
		return nil
	})
}

// describeStates explains, by container ID, the state of each container that is not running or not healthy. It omits a
// container that cannot be inspected.
func (h *host) describeStates(ctx context.Context, containers []placement.Container) map[string]string {
	booted := sync.OnceValue(func() time.Time { return h.readBootTime(ctx) })
	states := make(map[string]string)
	var mu sync.Mutex

	forEach(containers, maxStateRequests, func(_ int, c placement.Container) error {
		if c.LooksWell() {
			return nil
		}
		inspection, err := get[containerstate.Inspection](ctx, h, containerPath(c.ID)+"/json")
		if err != nil {
			return err
		}
		state := containerstate.Describe(inspection, booted())

		mu.Lock()
		defer mu.Unlock()
		states[c.ID] = state.Text
		return nil
	})

	return states
}

// readBootTime returns when the host last booted, or zero if that is unknown.
func (h *host) readBootTime(ctx context.Context) time.Time {
	if h.link.agent == nil {
		return time.Time{}
	}

	facts, _ := h.link.agent.Survey(ctx, nil) // zero after an error
	return facts.Booted
}
