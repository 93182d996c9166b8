package protocol

// ClusterManager is the plugin type of a program that joins a host to a Swarm. It is our own extension, not one of
// Docker's types.
const ClusterManager = "ClusterManager"

// FindNetwork is the method that looks up a Swarm network by name or ID.
const FindNetwork = "ClusterManager.FindNetwork"

// FindNetworkRequest names a network.
type FindNetworkRequest struct {
	Name string
}

// FindNetworkReply describes the network that was found.
type FindNetworkReply struct {
	// ID is the network's ID. It is empty if there is no matching network that this host's containers can join. Reason
	// then says why.
	ID     string
	Reason string `json:",omitempty"`

	Name     string
	Internal bool
	// Subnets are in CIDR form.
	Subnets []string
	// Options are the overlay driver's options.
	Options map[string]string
}
