package fleet

import (
	"context"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
)

// ListListeningPorts returns the ports on which an inspected container accepts clients from outside itself, in order. A
// container that does not run has none. It fails with agent.ErrOldAgent or cnm.Unsupported if the host cannot tell.
func (h *Host) ListListeningPorts(ctx context.Context, container Details) ([]agent.Port, error) {
	if container.State.Pid == 0 {
		return nil, nil
	}

	ctx, cancel := WithRequestTimeout(ctx)
	defer cancel()

	return h.Link.Agent.ListListeningPorts(ctx, container.State.Pid)
}
