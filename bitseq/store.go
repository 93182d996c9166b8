package bitseq

import (
	"github.com/docker/libnetwork/datastore"
	"github.com/docker/libnetwork/types"
)

// The methods in this file let a datastore.DataStore persist a Handle.

// Key implements datastore.KVObject. The key consists of the handle's application name and ID.
func (h *Handle) Key() []string { return []string{h.app, h.id} }

// KeyPrefix implements datastore.KVObject.
func (h *Handle) KeyPrefix() []string { return []string{h.app} }

// Value implements datastore.KVObject. It returns the allocations as JSON.
func (h *Handle) Value() []byte {
	// Ignore the error: the handle's state consists of numbers, which always encode as JSON.
	value, _ := h.MarshalJSON()
	return value
}

// SetValue implements datastore.KVObject by calling UnmarshalJSON.
func (h *Handle) SetValue(value []byte) error { return h.UnmarshalJSON(value) }

// ToByteArray serializes the allocations for FromByteArray.
func (h *Handle) ToByteArray() ([]byte, error) { return h.MarshalJSON() }

// FromByteArray restores allocations serialized by ToByteArray. It fails like UnmarshalJSON.
func (h *Handle) FromByteArray(ba []byte) error { return h.UnmarshalJSON(ba) }

// Index implements datastore.KVObject. It returns the store revision that was last read or written.
func (h *Handle) Index() uint64 {
	h.Lock()
	defer h.Unlock()
	return h.index
}

// SetIndex implements datastore.KVObject. It records the store revision, and marks the handle as stored.
func (h *Handle) SetIndex(index uint64) {
	h.Lock()
	defer h.Unlock()
	h.index, h.exists = index, true
}

// Exists implements datastore.KVObject. It reports whether the handle has been read from or written to the store.
func (h *Handle) Exists() bool {
	h.Lock()
	defer h.Unlock()
	return h.exists
}

// Skip implements datastore.KVObject. A handle is always stored.
func (h *Handle) Skip() bool { return false }

// DataScope implements datastore.KVObject. It returns the scope of the handle's store, or "" if it has none.
func (h *Handle) DataScope() string {
	if h.store == nil {
		return ""
	}
	return h.store.Scope()
}

// New implements datastore.KVConstructor. It returns an empty handle with the same application name and store.
func (h *Handle) New() datastore.KVObject { return &Handle{app: h.app, store: h.store} }

// CopyTo implements datastore.KVConstructor.
func (h *Handle) CopyTo(o datastore.KVObject) error {
	to, ok := o.(*Handle)
	if !ok {
		return types.BadRequestErrorf("copy an account of numbers: the target is a %T", o)
	}
	if to == h {
		return nil
	}
	h.Lock()
	from := h.copy()
	h.Unlock()
	to.Lock()
	defer to.Unlock()
	to.app, to.id, to.bits, to.set, to.next = from.app, from.id, from.bits, from.set, from.next
	to.store, to.index, to.exists = from.store, from.index, from.exists
	return nil
}
