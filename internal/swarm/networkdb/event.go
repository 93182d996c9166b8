package networkdb

// Event is a [CreateEvent], an [UpdateEvent] or a [DeleteEvent].
type Event interface {
	// Subject identifies the entry that the event is about.
	Subject() (network, table, key string)
}

// CreateEvent reports that an entry has become visible: it was created, or its owner recovered.
type CreateEvent struct {
	NetworkID, Table, Key string
	Value                 []byte
	// Owner is the name of the node that owns the entry.
	Owner string
}

// UpdateEvent reports that an entry's value or owner has changed.
type UpdateEvent struct {
	NetworkID, Table, Key string
	Value                 []byte
	Owner                 string
	// Previous is the entry's value before this update, as last reported to this watcher.
	Previous []byte
}

// DeleteEvent reports that an entry is no longer visible: it was deleted, its owner failed or left, or this node left
// the network.
type DeleteEvent struct {
	NetworkID, Table, Key string
	// Value and Owner are the entry's last value and owning node, as last reported to this watcher.
	Value []byte
	Owner string
}

// Subject returns the network, table and key of the created entry.
func (e CreateEvent) Subject() (network, table, key string) { return e.NetworkID, e.Table, e.Key }

// Subject returns the network, table and key of the updated entry.
func (e UpdateEvent) Subject() (network, table, key string) { return e.NetworkID, e.Table, e.Key }

// Subject returns the network, table and key of the deleted entry.
func (e DeleteEvent) Subject() (network, table, key string) { return e.NetworkID, e.Table, e.Key }
