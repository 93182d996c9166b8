package why

import (
	"errors"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/netstate"
)

// isExemptFromLimit reports whether the packet opens a TCP connection that takes a bridge's eBPF fast path. Such a
// connection does not count towards the sender's connection limit.
func (fw firewallCheck) isExemptFromLimit(bridge string) bool {
	// Fast is nil if the limit counts fast connections too, or if no container is near the limit.
	fastPaths := fw.packet.connectionUse.Fast
	if fw.packet.from != placeContainer || fw.packet.protocol != netstate.TCP || fastPaths == nil {
		return false
	}

	return slices.ContainsFunc(fw.Members[fw.packet.container.ID], func(ep *cnm.Endpoint) bool {
		crossing := bridgeCrossing{from: ep, source: fw.packet.source, destination: fw.packet.destination}
		return fw.bridgeOf(ep) == bridge && fw.fastPath().whyNoFastPath(crossing, fastPaths) == nil
	})
}

// checkConnectionLimit checks a new connection at a bridge against the sender's connection limit. It returns false if
// the limit is certain to drop it.
func (fw firewallCheck) checkConnectionLimit(bridge string) bool {
	limitApplies := fw.packet.from == placeContainer && bridge != "" && fw.Counted(fw.packet.container, bridge)
	if !limitApplies {
		return true
	}

	usage := fw.UseOf(fw.packet.connectionUse, fw.packet.container)
	readErr := fw.packet.connectionUse.Err
	switch {
	case readErr != nil && !errors.Is(readErr, cnm.Unsupported): // Unsupported means that the kernel enforces no limit
		what := fmt.Sprintf("the container may be at its connection limit: %v", readErr)
		fw.trace.doubt(diag.PlaceHost, what, "")
	case usage.Limit > 0 && usage.Open >= usage.Limit:
		what := fmt.Sprintf("container %q is at its limit of %d tracked connections: "+
			"new ones are dropped until others end",
			fw.packet.container.Called(), usage.Limit)
		fw.trace.dropByRule(diag.PlaceHost, what, "conntracklimit", diag.FixConnectionLimit)
		return false
	case usage.Near():
		what := fmt.Sprintf("container %q is near its limit of %d tracked connections, so new ones may be dropped",
			fw.packet.container.Called(), usage.Limit)
		fw.trace.doubt(diag.PlaceHost, what, diag.FixConnectionLimit)
	}
	return true
}
