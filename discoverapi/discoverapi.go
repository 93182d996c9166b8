// Package discoverapi defines the notifications that drivers receive about other cluster nodes, as used by the legacy
// API and the plugin protocol.
package discoverapi

// DiscoveryType identifies the type of a discovery notification's data. The values are part of the plugin protocol.
type DiscoveryType int

// Types of discovery data.
const (
	// NodeDiscovery means that the notification's data is a NodeDiscoveryData.
	NodeDiscovery = iota + 1
	// DatastoreConfig means that the notification's data is a DatastoreConfigData.
	DatastoreConfig
	// EncryptionKeysConfig means that the notification's data is a DriverEncryptionConfig.
	EncryptionKeysConfig
	// EncryptionKeysUpdate means that the notification's data is a DriverEncryptionUpdate.
	EncryptionKeysUpdate
)

// Discover is implemented by drivers to receive cluster notifications.
type Discover interface {
	// DiscoverNew notifies the driver of an addition, such as a node that has joined.
	DiscoverNew(dType DiscoveryType, data interface{}) error
	// DiscoverDelete notifies the driver of a removal, such as a node that has left.
	DiscoverDelete(dType DiscoveryType, data interface{}) error
}

// NodeDiscoveryData describes a node.
type NodeDiscoveryData struct {
	// Address is where others reach the node.
	Address string
	// BindAddress is where the node listens; empty means Address.
	BindAddress string
	// Self is true if the notification describes the local node.
	Self bool
}

// DatastoreConfigData says where a scope's store is.
type DatastoreConfigData struct {
	Scope    string
	Provider string
	Address  string
	// Config is a *datastore.StoreConfig or nil.
	Config interface{}
}

// DriverEncryptionConfig holds all keys for traffic between nodes. The first is the primary key, used to encrypt.
type DriverEncryptionConfig struct {
	Keys [][]byte
	// Tags number the keys; Tags[i] belongs to Keys[i].
	Tags []uint64
}

// DriverEncryptionUpdate describes a key rotation step. Empty keys are ignored.
type DriverEncryptionUpdate struct {
	// Key is a key to add, identified by Tag.
	Key []byte
	Tag uint64
	// Primary is the key to encrypt with from now on.
	Primary    []byte
	PrimaryTag uint64
	// Prune is a key to remove.
	Prune    []byte
	PruneTag uint64
}
