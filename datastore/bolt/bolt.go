// Package bolt is a store in one local file.
//
// Deprecated: Use engine.Config.SetStore or datastore.NewDataStore with the provider "boltdb".
package bolt

import (
	"context"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/bolt"
)

// Options configure Open.
type Options = bolt.Options

// Store implements engine.Store.
type Store struct{ file *bolt.Store }

// Open opens or creates the file, and locks it until Close.
func Open(path string, options Options) (*Store, error) {
	file, err := bolt.Open(path, options)
	if err != nil {
		return nil, err
	}
	return &Store{file}, nil
}

// View runs fn on a snapshot.
func (s *Store) View(ctx context.Context, fn func(cnm.Tx) error) error { return s.file.View(ctx, fn) }

// Update runs fn, and commits its writes if it succeeds.
func (s *Store) Update(ctx context.Context, fn func(cnm.Tx) error) error {
	return s.file.Update(ctx, fn)
}

// Close releases the file.
func (s *Store) Close() error { return s.file.Close() }
