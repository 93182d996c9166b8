package datastore

// SwarmScope is the scope of data that swarm managers distribute to the hosts.
const SwarmScope = "swarm"

// ErrNotImplemented is the correctly spelled name of ErrNotImplmented.
var ErrNotImplemented = ErrNotImplmented

// KVObject is an object that a DataStore can store.
type KVObject interface {
	// Key returns the elements of the object's key. They must not contain slashes.
	Key() []string
	// KeyPrefix returns the key elements shared by all objects of this type.
	KeyPrefix() []string
	// Value serializes the object.
	Value() []byte
	// SetValue deserializes the object.
	SetValue([]byte) error
	// Index returns the store revision at which the object was last read or written, or 0 for a new object.
	Index() uint64
	// SetIndex records the store revision at which the object was read or written. The store calls it.
	SetIndex(uint64)
	// Exists reports whether the object was read from or written to the store, that is, whether SetIndex was called.
	Exists() bool
	// DataScope returns the scope of the store in which the object belongs.
	DataScope() string
	// Skip reports whether the object should not be stored.
	Skip() bool
}

// KVConstructor creates the objects that DataStore.List and Map decode into.
type KVConstructor interface {
	// New returns an empty object.
	New() KVObject
	// CopyTo copies the object into one of the same type.
	CopyTo(KVObject) error
}

// DataStore stores KVObjects. It is safe for concurrent use. Open one with NewDataStore.
type DataStore interface {
	// GetObject reads the object at a key built by Key into o. If there is none, it returns ErrKeyNotFound.
	GetObject(key string, o KVObject) error
	// PutObject writes an object unconditionally.
	PutObject(kvObject KVObject) error
	// PutObjectAtomic writes an object only if the stored one is unchanged since it was read. Otherwise it returns
	// ErrKeyModified.
	PutObjectAtomic(kvObject KVObject) error
	// DeleteObject deletes an object unconditionally. A missing object is not an error.
	DeleteObject(kvObject KVObject) error
	// DeleteObjectAtomic deletes an object only if the stored one is unchanged since it was read. Otherwise it returns
	// ErrKeyModified.
	DeleteObjectAtomic(kvObject KVObject) error
	// DeleteTree deletes all objects under kvObject's KeyPrefix.
	DeleteTree(kvObject KVObject) error
	// List returns the objects under a key built by Key. kvObject must implement KVConstructor. It returns
	// ErrKeyNotFound if there are none.
	List(key string, kvObject KVObject) ([]KVObject, error)
	// Map is like List, but returns the objects by key.
	Map(key string, kvObject KVObject) (map[string]KVObject, error)
	// Scope returns the scope that the store was opened for.
	Scope() string
	// Watchable reports whether Watch is supported. It is false for all stores of this package.
	Watchable() bool
	// Watch is not supported, and returns ErrNotImplemented.
	Watch(kvObject KVObject, stopCh <-chan struct{}) (<-chan KVObject, error)
	// RestartWatch does nothing, as there are no watches.
	RestartWatch()
	// Active reports whether the store is open.
	Active() bool
	Close()
}
