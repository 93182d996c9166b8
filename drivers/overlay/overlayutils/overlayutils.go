// Package overlayutils configures the VXLAN UDP port of swarm overlay networks. It exists for compatibility with the
// legacy libnetwork API.
package overlayutils

import (
	"github.com/docker/libnetwork/internal/drivers/overlay"
	"github.com/docker/libnetwork/types"
)

// The range of VXLAN ports that a swarm manager may choose.
const leastPort, lastPort = 1024, 49151

// ConfigVXLANUDPPort sets the VXLAN port for networks created from now on. Zero means 4789; any other port must be
// between 1024 and 49151, or the error is a types.BadRequestError.
func ConfigVXLANUDPPort(vxlanPort uint32) error {
	if vxlanPort != 0 && (vxlanPort < leastPort || vxlanPort > lastPort) {
		return types.BadRequestErrorf("UDP port %d for overlay networks: want one from %d to %d", vxlanPort, leastPort, lastPort)
	}
	overlay.SetClusterPort(uint16(vxlanPort))
	return nil
}

// VXLANUDPPort returns the VXLAN port of swarm networks, which firewalls between the hosts must allow. Networks of
// hosts that share a store use port 4788 instead.
func VXLANUDPPort() uint32 { return uint32(overlay.ClusterPort()) }
