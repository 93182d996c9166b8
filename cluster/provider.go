package cluster

import "context"

// ConfigEventType identifies a change in a node's cluster state.
type ConfigEventType uint8

// Cluster state changes reported by Provider.ListenClusterEvents.
const (
	// EventSocketChange means that the cluster manager's addresses have changed.
	EventSocketChange ConfigEventType = iota
	// EventNodeReady means that the node takes part in the cluster.
	EventNodeReady
	// EventNodeLeave means that the node leaves the cluster.
	EventNodeLeave
	// EventNetworkKeysAvailable means that the cluster's keys have been passed to NetworkController.SetKeys.
	EventNetworkKeysAvailable
)

// Provider is the interface through which the library queries the cluster manager. Addresses have the form host or
// host:port; an empty string means none.
type Provider interface {
	// IsManager reports whether this node takes part in managing the cluster.
	IsManager() bool
	// IsAgent reports whether this node runs containers for the cluster.
	IsAgent() bool
	// GetLocalAddress returns this node's own address.
	GetLocalAddress() string
	// GetListenAddress returns the address on which this node listens for gossip.
	GetListenAddress() string
	// GetAdvertiseAddress returns the address at which other nodes reach this one.
	GetAdvertiseAddress() string
	// GetDataPathAddress returns the address at which this node receives container traffic from other nodes. Empty
	// means the advertise address.
	GetDataPathAddress() string
	// GetRemoteAddressList returns the addresses of other nodes to join through.
	GetRemoteAddressList() []string
	// ListenClusterEvents returns a channel that receives an event whenever the result of another Provider method may
	// have changed.
	ListenClusterEvents() <-chan ConfigEventType
	// AttachNetwork makes a cluster network available on this node for a container. Its arguments are the network, the
	// container, and the addresses that the container requests.
	AttachNetwork(string, string, []string) (*NetworkingConfig, error)
	// DetachNetwork undoes AttachNetwork. Its arguments are the network and the container that were passed to
	// AttachNetwork.
	DetachNetwork(string, string) error
	// UpdateAttachment tells the cluster manager which network settings were allocated to a container. Its arguments
	// are the network, the container and the settings.
	UpdateAttachment(string, string, *NetworkingConfig) error
	// WaitForDetachment blocks until a container's attachment to a network is gone. Its arguments after the context are
	// the network ID, the network name, the task ID and the container ID.
	WaitForDetachment(context.Context, string, string, string, string) error
}
