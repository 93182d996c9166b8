package overlay

import "sync/atomic"

// DefaultClusterPort is the default VXLAN port of Swarm networks, the registered one (RFC 7348 section 5).
const DefaultClusterPort = 4789

// chosen is the VXLAN port that the Swarm manager set, or zero. It is global because the legacy API sets it through a
// package-level function.
var chosen atomic.Uint32

// ClusterPort returns the VXLAN port of Swarm networks.
func ClusterPort() uint16 {
	if port := chosen.Load(); port != 0 {
		return uint16(port) //nolint:gosec // SetClusterPort takes no other
	}
	return DefaultClusterPort
}

// SetClusterPort sets the VXLAN port for Swarm networks created from now on. Zero means DefaultClusterPort.
func SetClusterPort(port uint16) { chosen.Store(uint32(port)) }
