// Package idm allocates unique IDs from a range, such as VXLAN network identifiers. It exists for compatibility with
// the legacy libnetwork API.
package idm

import (
	"errors"
	"fmt"

	"github.com/docker/libnetwork/bitseq"
	"github.com/docker/libnetwork/datastore"
	"github.com/docker/libnetwork/types"
)

// Idm allocates IDs from a range. It is safe for concurrent use. Create one with New.
type Idm struct {
	start, end uint64
	numbers    *bitseq.Handle
}

// New returns an allocator for the IDs from start to end, stored in ds under the name id. If ds is nil, allocations are
// kept only in memory.
func New(ds datastore.DataStore, id string, start, end uint64) (*Idm, error) {
	if id == "" {
		return nil, types.BadRequestErrorf("allocator of ids: has no id of its own")
	}
	// Also reject the full 64-bit range, because its size would overflow to 0.
	if end <= start || end-start+1 == 0 {
		return nil, types.BadRequestErrorf("allocator %q: %d to %d are no range of ids", id, start, end)
	}
	numbers, err := bitseq.NewHandle("idm", ds, id, end-start+1)
	if err != nil {
		return nil, fmt.Errorf("allocator %q: %w", id, err)
	}
	return &Idm{start, end, numbers}, nil
}

// GetID allocates and returns the lowest free ID. If serial is true, the search instead starts after the ID that was
// last allocated in serial mode. It returns bitseq.ErrNoBitAvailable if no ID is free.
func (i *Idm) GetID(serial bool) (uint64, error) { return i.GetIDInRange(i.start, i.end, serial) }

// GetIDInRange allocates a free ID from start to end inclusive, choosing it as GetID does.
func (i *Idm) GetIDInRange(start, end uint64, serial bool) (uint64, error) {
	if i.numbers == nil {
		return 0, uninitialised()
	}
	if start < i.start || end > i.end || end < start {
		return 0, types.BadRequestErrorf("ids %d to %d: are no range within %d to %d", start, end, i.start, i.end)
	}
	number, err := i.numbers.SetAnyInRange(start-i.start, end-i.start, serial)
	if err != nil {
		return 0, err
	}
	return i.start + number, nil
}

// GetSpecificID allocates the given ID. It returns bitseq.ErrBitAllocated if the ID is already allocated.
func (i *Idm) GetSpecificID(id uint64) error {
	if i.numbers == nil {
		return uninitialised()
	}
	if id < i.start || id > i.end {
		return types.BadRequestErrorf("id %d: is not from %d to %d", id, i.start, i.end)
	}
	return i.numbers.Set(id - i.start)
}

// Release frees an ID. It does nothing if the ID is free or out of range, or if the store fails.
func (i *Idm) Release(id uint64) {
	if i.numbers != nil && id >= i.start && id <= i.end {
		// Release cannot return an error; on failure the ID stays allocated.
		_ = i.numbers.Unset(id - i.start)
	}
}

func uninitialised() error { return errors.New("allocator of ids: was not made by New") }
