package plan

// JoinNetwork creates the network by which a host's Docker uses an existing overlay of the cluster.
type JoinNetwork struct {
	Host, Name                       string
	Internal, EnableIPv4, EnableIPv6 bool
	// HasPools is true for a host whose plugin needs Docker to create the network with address pools.
	HasPools bool
}

// Describe implements Action.
func (a JoinNetwork) Describe() (string, []string) {
	return a.Host, []string{"join the network " + a.Name}
}
