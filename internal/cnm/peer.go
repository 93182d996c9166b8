package cnm

// Peer is a cluster node that participates in a network.
type Peer struct {
	// Name is the node's unique name.
	Name string
	// IP is the node's address, in text.
	IP string
}
