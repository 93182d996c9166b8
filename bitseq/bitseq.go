// Package bitseq allocates unique numbers (bits) from a range, and can persist the allocations in a store shared by
// several processes. It exists for compatibility with the legacy libnetwork API.
package bitseq

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/docker/libnetwork/datastore"
	"github.com/docker/libnetwork/types"
)

var (
	// ErrNoBitAvailable is returned when every number in the requested range is allocated.
	ErrNoBitAvailable = errors.New("no bit available")
	// ErrBitAllocated is returned when the requested number is already allocated.
	ErrBitAllocated = errors.New("requested bit is already allocated")
)

// Handle allocates numbers starting at 0. It is safe for concurrent use. Create one with NewHandle.
type Handle struct {
	// Mutex guards the other fields. The methods lock it themselves.
	sync.Mutex

	app, id string
	bits    uint64
	set     spans
	// next is the number at which SetAny resumes its search when it is asked to allocate serially.
	next uint64

	store  datastore.DataStore // nil if the allocations are kept only in memory
	index  uint64
	exists bool
}

// state is the stored form of a Handle.
type state struct {
	Bits uint64 `json:"bits"`
	Set  spans  `json:"set"`
	Next uint64 `json:"next"`
}

// NewHandle returns an allocator for the numbers from 0 to numElements-1. If ds is not nil, the allocations are stored
// in it, under a key built from the app and id parameters. If that key already exists, the stored allocations are
// loaded and numElements is ignored.
func NewHandle(app string, ds datastore.DataStore, id string, numElements uint64) (*Handle, error) {
	h := &Handle{app: app, id: id, bits: numElements, store: ds}
	if ds == nil {
		return h, nil
	}
	for {
		err := ds.GetObject(datastore.Key(h.Key()...), h)
		if errors.Is(err, datastore.ErrKeyNotFound) {
			err = ds.PutObjectAtomic(h)
		}
		if errors.Is(err, datastore.ErrKeyModified) {
			continue // another process created the record first
		}
		if err != nil {
			return nil, fmt.Errorf("numbers %q of %q: %w", id, app, err)
		}
		return h, nil
	}
}

// Bits returns the size of the range, including allocated numbers.
func (h *Handle) Bits() uint64 {
	h.Lock()
	defer h.Unlock()
	return h.bits
}

// Unselected returns how many numbers are free.
func (h *Handle) Unselected() uint64 {
	h.Lock()
	defer h.Unlock()
	return h.bits - h.set.count()
}

// IsSet reports whether a number is allocated.
func (h *Handle) IsSet(ordinal uint64) bool {
	h.Lock()
	defer h.Unlock()
	return h.set.has(ordinal)
}

// Set allocates the given number. It returns ErrBitAllocated if the number is already allocated.
func (h *Handle) Set(ordinal uint64) error {
	return h.change(func() error {
		switch {
		case ordinal >= h.bits:
			return types.BadRequestErrorf("number %d: is not below %d", ordinal, h.bits)
		case h.set.has(ordinal):
			return ErrBitAllocated
		}
		h.set = h.set.with(ordinal)
		return nil
	})
}

// Unset releases a number. It is not an error if the number was free.
func (h *Handle) Unset(ordinal uint64) error {
	return h.change(func() error {
		if ordinal >= h.bits {
			return types.BadRequestErrorf("number %d: is not below %d", ordinal, h.bits)
		}
		if h.set.has(ordinal) {
			h.set = h.set.without(ordinal)
		}
		return nil
	})
}

// SetAny allocates and returns the lowest free number. If serial is true, the search instead starts after the number
// that was last allocated in serial mode. It returns ErrNoBitAvailable if no number is free.
func (h *Handle) SetAny(serial bool) (uint64, error) {
	if h.Bits() == 0 {
		return 0, ErrNoBitAvailable
	}
	return h.SetAnyInRange(0, h.Bits()-1, serial)
}

// SetAnyInRange allocates a free number from start to end inclusive, choosing it as SetAny does.
func (h *Handle) SetAnyInRange(start, end uint64, serial bool) (uint64, error) {
	var given uint64
	err := h.change(func() error {
		if end < start || end >= h.bits {
			return types.BadRequestErrorf("numbers %d to %d: are no range below %d", start, end, h.bits)
		}
		var found bool
		if serial && start < h.next && h.next <= end {
			given, found = h.set.free(h.next, end)
		}
		if !found {
			given, found = h.set.free(start, end)
		}
		if !found {
			return ErrNoBitAvailable
		}
		h.set = h.set.with(given)
		if serial {
			h.next = given + 1
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	return given, nil
}

// change runs the given function to modify the handle, and writes the result to the store. If another writer has
// changed the stored record first, it reloads and retries. If the store fails, the handle is unchanged.
func (h *Handle) change(do func() error) error {
	h.Lock()
	defer h.Unlock()
	for {
		before, next := h.set, h.next
		if h.store != nil {
			h.set = slices.Clone(before)
		}
		if err := do(); err != nil {
			h.set, h.next = before, next
			return err
		}
		if h.store == nil {
			return nil
		}
		copied := h.copy()
		err := h.store.PutObjectAtomic(copied)
		if err == nil {
			h.index, h.exists = copied.index, true
			return nil
		}
		h.set, h.next = before, next
		if !errors.Is(err, datastore.ErrKeyModified) {
			return fmt.Errorf("numbers %q of %q: %w", h.id, h.app, err)
		}
		if err := h.read(); err != nil {
			return err
		}
	}
}

// read reloads the handle from the store. The caller holds the lock.
func (h *Handle) read() error {
	fresh := h.copy()
	if err := h.store.GetObject(datastore.Key(h.Key()...), fresh); err != nil {
		return fmt.Errorf("numbers %q of %q: %w", h.id, h.app, err)
	}
	h.bits, h.set, h.next, h.index, h.exists = fresh.bits, fresh.set, fresh.next, fresh.index, fresh.exists
	return nil
}

// copy returns a deep copy of h. The caller holds the lock.
func (h *Handle) copy() *Handle {
	return &Handle{
		app: h.app, id: h.id, bits: h.bits, set: slices.Clone(h.set), next: h.next,
		store: h.store, index: h.index, exists: h.exists,
	}
}

// CheckConsistency returns an error if the set of allocations is corrupt. With a store, it reloads the handle first.
func (h *Handle) CheckConsistency() error {
	h.Lock()
	defer h.Unlock()
	if h.store != nil {
		if err := h.read(); err != nil {
			return err
		}
	}
	if !h.set.valid(h.bits) {
		return types.InternalErrorf("numbers %q of %q: the account is damaged: %v below %d", h.id, h.app, h.set, h.bits)
	}
	return nil
}

// Destroy deletes the handle's record from the store.
func (h *Handle) Destroy() error {
	h.Lock()
	defer h.Unlock()
	for h.store != nil {
		err := h.store.DeleteObjectAtomic(h.copy())
		if err == nil || errors.Is(err, datastore.ErrKeyNotFound) {
			return nil
		}
		if !errors.Is(err, datastore.ErrKeyModified) {
			return fmt.Errorf("numbers %q of %q: %w", h.id, h.app, err)
		}
		if err := h.read(); err != nil {
			if errors.Is(err, datastore.ErrKeyNotFound) {
				return nil
			}
			return err
		}
	}
	return nil
}

// String returns a short, human-readable summary of the allocations.
func (h *Handle) String() string {
	h.Lock()
	defer h.Unlock()
	return fmt.Sprintf("app %s, id %s: %d of %d bits are set: %v", h.app, h.id, h.set.count(), h.bits, h.set)
}

// MarshalJSON implements json.Marshaler.
func (h *Handle) MarshalJSON() ([]byte, error) {
	h.Lock()
	defer h.Unlock()
	return h.encode()
}

func (h *Handle) encode() ([]byte, error) { return json.Marshal(state{h.bits, h.set, h.next}) }

// UnmarshalJSON implements json.Unmarshaler. Inconsistent data returns a types.BadRequestError and changes nothing.
func (h *Handle) UnmarshalJSON(data []byte) error {
	var read state
	if err := json.Unmarshal(data, &read); err != nil {
		return err
	}
	if !read.Set.valid(read.Bits) || read.Next > read.Bits {
		return types.BadRequestErrorf("account of numbers: makes no sense: %v below %d", read.Set, read.Bits)
	}
	h.Lock()
	defer h.Unlock()
	h.bits, h.set, h.next = read.Bits, read.Set, read.Next
	return nil
}
