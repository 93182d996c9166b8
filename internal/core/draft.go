package core

import (
	"crypto/rand"
	"encoding/hex"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// NewID returns a random ID of 64 hexadecimal digits.
func NewID() string {
	var b [32]byte
	rand.Read(b[:]) //nolint:errcheck // never fails, by its documentation
	return hex.EncodeToString(b[:])
}

// Now returns the current time at the precision that records store.
func Now() time.Time { return time.Now().UTC().Truncate(time.Millisecond) }

// DraftEndpoint validates the settings of a new endpoint, and returns an uncommitted record with an ID and a creation
// time.
func DraftEndpoint(draft cnm.Endpoint) (*cnm.Endpoint, error) {
	if err := cnm.CheckPrintable(draft.Name); err != nil {
		return nil, err
	}
	if err := draft.Check(); err != nil {
		return nil, err
	}
	draft.Schema, draft.ID, draft.Created = cnm.SchemaVersion, NewID(), Now()
	return &draft, nil
}
