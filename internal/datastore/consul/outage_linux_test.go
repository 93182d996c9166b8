package consul_test

import (
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/consul"
	"github.com/docker/libnetwork/internal/datastore/storetest"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/storeserver"
)

func TestTroubledConnections(t *testing.T) {
	t.Parallel()
	proxy := storeserver.NewProxy(t, storeserver.Consul(t).Address)
	storetest.Disturbed(t, open(t, proxy.Address, consul.Options{}), 60, proxy.Trouble)
}

func TestOutage(t *testing.T) {
	t.Parallel()
	const timeout = 2 * time.Second
	server := storeserver.Consul(t)
	t.Run("killed", func(t *testing.T) {
		storetest.Outage(t, open(t, server.Address+"/killed", consul.Options{Timeout: timeout}), timeout, server.Kill, server.Start)
	})
	t.Run("paused", func(t *testing.T) {
		storetest.Outage(t, open(t, server.Address+"/paused", consul.Options{Timeout: timeout}), timeout, server.Pause, server.Resume)
	})
	if kerneltest.Count(0, 1) > 0 { // it restarts the server twice
		t.Run("restored", func(t *testing.T) {
			storetest.Restored(t, func() cnm.Store { return open(t, server.Address+"/restored", consul.Options{}) }, 1, server.Backup)
		})
	}
}
