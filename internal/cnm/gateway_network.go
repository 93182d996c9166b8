package cnm

// Names of the default gateway networks, for containers without and with IPv6.
const (
	GatewayNetwork  = "docker_gwbridge"
	GatewayNetwork6 = GatewayNetwork + "6"
)

// MostBridgePorts is the maximum number of ports on a Linux bridge (BR_MAX_PORTS in net/bridge/br_private.h, minus the unused
// port 0).
const MostBridgePorts = 1023

// GatewayFullAdvice says what to do when the bridge of a gateway network has no port left.
const GatewayFullAdvice = "all of this host's overlay networks share it, so start the container on another host, " +
	"or on an overlay network that needs no gateway: one with --internal or the option " + OptOneInterface

// IsGateway reports whether the network is a default gateway network, which containers of unrelated networks share.
func (n *Network) IsGateway() bool { return n.Name == GatewayNetwork || n.Name == GatewayNetwork6 }
