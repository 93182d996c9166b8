package cnm

// Names of the default gateway networks, for containers without and with IPv6.
const (
	GatewayNetwork  = "docker_gwbridge"
	GatewayNetwork6 = GatewayNetwork + "6"
)

// IsGateway reports whether the network is a default gateway network, which containers of unrelated networks share.
func (n *Network) IsGateway() bool { return n.Name == GatewayNetwork || n.Name == GatewayNetwork6 }
