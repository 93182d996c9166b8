// Package memory is a store that lasts as long as its process.
//
// Deprecated: Use engine.Config.SetStore or datastore.NewDataStore with the provider "memory".
package memory

import "github.com/docker/libnetwork/internal/datastore/memory"

// Store implements engine.Store.
type Store = memory.Store

// New returns an empty store.
func New() *Store { return memory.New() }
