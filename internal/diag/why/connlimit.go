package why

import (
	"errors"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/netstate"
)

// isExemptFromLimit reports whether the packet opens a TCP connection that takes a bridge's fast path, and so is not
// counted.
func (fw firewallCheck) isExemptFromLimit(bridge string) bool {
	return fw.packet.from == placeContainer && fw.packet.protocol == netstate.TCP &&
		fw.packet.connectionUse.Fast != nil &&
		slices.ContainsFunc(fw.Members[fw.packet.container.ID], func(ep *cnm.Endpoint) bool {
			return fw.bridgeOf(ep) == bridge && fw.fastPath().whyNoFastPath(bridgeCrossing{
				from:        ep,
				source:      fw.packet.source,
				destination: fw.packet.destination,
			}, fw.packet.connectionUse.Fast) == nil
		})
}

// checkConnectionLimit checks a new connection at a bridge against the sender's connection limit. It returns false if
// the limit is certain to drop it.
func (fw firewallCheck) checkConnectionLimit(bridge string) bool {
	if fw.packet.from != placeContainer || bridge == "" || !fw.Counted(fw.packet.container, bridge) {
		return true
	}

	c := fw.UseOf(fw.packet.connectionUse, fw.packet.container)
	switch {
	case fw.packet.connectionUse.Err != nil && !errors.Is(fw.packet.connectionUse.Err, cnm.Unsupported):
		what := fmt.Sprintf("the container may be at its connection limit: %v", fw.packet.connectionUse.Err)
		fw.trace.doubt(diag.PlaceHost, what, "")
	case c.Limit > 0 && c.Open >= c.Limit:
		what := fmt.Sprintf("container %q is at its limit of %d tracked connections: new ones are dropped until others end",
			fw.packet.container.Called(), c.Limit)
		fw.trace.dropByRule(diag.PlaceHost, what,
			"conntracklimit", diag.FixConnectionLimit)
		return false
	case c.Near():
		what := fmt.Sprintf("container %q is near its limit of %d tracked connections, so new ones may be dropped",
			fw.packet.container.Called(), c.Limit)
		fw.trace.doubt(diag.PlaceHost, what, diag.FixConnectionLimit)
	}
	return true
}
