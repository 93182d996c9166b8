package rig

import (
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/storetest"
)

func TestStoreContract(t *testing.T) {
	factory := storetest.Factory{
		Open:  func(testing.TB) cnm.Store { return NewStore().Client(new(Uplink)) },
		Again: func(_ testing.TB, s cnm.Store) cnm.Store { return s.(*client).server.Client(new(Uplink)) },
	}
	storetest.Run(t, factory)
	storetest.RunShared(t, factory)
}

func TestStoreRestored(t *testing.T) {
	s := NewStore()
	storetest.Restored(t, func() cnm.Store { return s.Client(new(Uplink)) }, 1, s.Backup)
}
