package why

import (
	"context"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/netstate"
)

// explainInternalPort adds a step if the trace has ended at a closed host port that a Docker container asks for. Docker
// silently opens no port for a container whose networks are all internal.
func (w *walk) explainInternalPort(ctx context.Context) {
	if w.trace.outcome.end != closedHostPort || w.options.RequestedPorts == nil {
		return
	}

	isAsked := func(b cnm.PortBinding) bool {
		return netstate.Protocol(b.Protocol) == w.packet.protocol && b.HostPorts().Contains(w.packet.port)
	}
	for _, sb := range w.Records.Sandboxes {
		hasClosedPorts := sb.Runtime.UnsettledPorts && diag.HasOnlyInternalNetworks(w.options.Engine.View(), sb)
		if !hasClosedPorts || w.isHidden(sb.ID) || !slices.ContainsFunc(w.options.RequestedPorts(ctx, sb.Runtime.ID), isAsked) {
			continue
		}

		w.trace.note(fmt.Sprintf("container %q", sb.Called()),
			fmt.Sprintf("it asks for host port %s, but Docker publishes no port of a container whose networks are all internal", w.packet.portText()))
		w.trace.advice = "connect the container to a network that is not internal, too"
		return
	}
}
