package zookeeper_test

import (
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/storetest"
	"github.com/docker/libnetwork/internal/datastore/zookeeper"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/storeserver"
)

func TestTroubledConnections(t *testing.T) {
	t.Parallel()
	proxy := storeserver.NewProxy(t, storeserver.ZooKeeper(t).Address)
	storetest.Disturbed(t, open(t, proxy.Address, zookeeper.Options{Timeout: kerneltest.Limit}), 60, proxy.Trouble)
}

func TestOutage(t *testing.T) {
	t.Parallel()
	const timeout = 2 * time.Second
	server := storeserver.ZooKeeper(t)
	t.Run("killed", func(t *testing.T) {
		storetest.Outage(t, open(t, server.Address+"/killed", zookeeper.Options{Timeout: timeout}), timeout, server.Kill, server.Start)
	})
	t.Run("paused", func(t *testing.T) {
		storetest.Outage(t, open(t, server.Address+"/paused", zookeeper.Options{Timeout: timeout}), timeout, server.Pause, server.Resume)
	})
	if kerneltest.Count(0, 1) > 0 { // it restarts the server twice
		t.Run("restored", func(t *testing.T) {
			storetest.Restored(t, func() cnm.Store { return open(t, server.Address+"/restored", zookeeper.Options{}) }, 1, server.Backup)
		})
	}
}
