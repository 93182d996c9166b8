// Package networkdb is an eventually consistent key-value store that nodes replicate by gossip, with Docker's wire format.
// Entries belong to a table and a network, and reach only the nodes that joined that network. An entry disappears when the
// node that owns it leaves or fails.
package networkdb

import "github.com/docker/libnetwork/internal/swarm/networkdb"

// DefaultPort is the default TCP and UDP port for gossip. The other constants are maximum lengths, in bytes.
const (
	DefaultPort    = networkdb.DefaultPort
	MaxNameLength  = networkdb.MaxNameLength
	MaxKeyLength   = networkdb.MaxKeyLength
	MaxValueLength = networkdb.MaxValueLength
)

type (
	// LegacyDB is another name for [NetworkDB].
	LegacyDB = NetworkDB
	// LegacyConfig is another name for [Config].
	LegacyConfig = Config
	// Entry is a value with its key and the node that owns it.
	Entry = networkdb.Entry
	// Event is a CreateEvent, an UpdateEvent or a DeleteEvent.
	Event = networkdb.Event
	// CreateEvent reports a new entry, or an entry that reappears because the node that owns it has rejoined.
	CreateEvent = networkdb.CreateEvent
	// UpdateEvent reports that an entry has a new value, or is now owned by another node.
	UpdateEvent = networkdb.UpdateEvent
	// DeleteEvent reports an entry that was deleted, or whose owning node has left or failed.
	DeleteEvent = networkdb.DeleteEvent
	// PeerInfo is a node's name and IP address.
	PeerInfo = networkdb.PeerInfo
	// Status is a snapshot of a node, for monitoring.
	Status = networkdb.Status
	// NodeStatus is the part of Status about one cluster member.
	NodeStatus = networkdb.NodeStatus
	// NetworkStatus is the part of Status about one network.
	NetworkStatus = networkdb.NetworkStatus
	// TrafficStatus counts what a node has sent.
	TrafficStatus = networkdb.TrafficStatus
)
