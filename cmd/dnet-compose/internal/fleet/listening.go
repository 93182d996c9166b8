package fleet

import (
	"context"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
)

// ListListeningPorts returns the ports on which an inspected container accepts clients from outside itself, in order. It returns none
// for a container that is not running. It fails with cnm.Unsupported if the host cannot tell.
func (h *Host) ListListeningPorts(ctx context.Context, container Details) ([]agent.Port, error) {
	if container.State.Pid == 0 {
		return nil, nil
	}

	ctx, cancel := WithRequestTimeout(ctx)
	defer cancel()

	return h.Link.Agent.ListListeningPorts(ctx, container.State.Pid)
}

// ignoresStopSignal reports whether an inspected container would keep running after its stop signal. It returns false if the host
// cannot tell, as with an agent of 0.11.0.
func (h *Host) ignoresStopSignal(ctx context.Context, container Details) bool {
	if container.State.Status != "running" {
		return false
	}

	ctx, cancel := WithRequestTimeout(ctx)
	defer cancel()

	isIgnored, _ := h.Link.Agent.IgnoresSignal(ctx, agent.SignalQuery{PID: container.State.Pid, Signal: container.Config.StopSignal})

	return isIgnored
}
