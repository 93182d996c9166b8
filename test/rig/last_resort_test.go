package rig_test

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

// A standby that refuses its check must get no connections when that check becomes slow, whatever the daemon has forgotten.
func TestOnlyABackendThatWasReadyIsALastResort(t *testing.T) {
	rig.Run(t, 1, func(c *rig.Cluster) {
		shop := c.CreateNetwork("shop", false)
		h := c.Hosts()[0]
		check := cnm.ServiceOptions{HealthCheck: "tcp:8008"}
		service, err := h.CreateEndpoint(c.T.Context(), engine.Endpoint{Name: "db", NetworkID: shop.ID, Balanced: true, ServiceOptions: check})
		must(c, err)

		primary := h.MustAttach(shop, engine.Endpoint{Name: "primary", Service: "db"})
		standby := h.MustAttach(shop, engine.Endpoint{Name: "standby", Service: "db"})
		client := h.MustAttach(shop, engine.Endpoint{Name: "client"})
		wantOnlyPrimary := func(when string) {
			c.Advance(5 * time.Second)
			if got := client.Backends(service.IPv4.Addr()); !slices.Equal(got, []netip.Addr{addressOf(primary)}) {
				t.Errorf("%s, connections go to %v; the primary has %s", when, got, addressOf(primary))
			}
		}

		h.Servers.Set(addressOf(primary), rig.Accepts)
		wantOnlyPrimary("at first")

		h.Servers.Set(addressOf(primary), rig.Hangs)
		h.Servers.Set(addressOf(standby), rig.Hangs)
		wantOnlyPrimary("with slow checks")

		h.Stop()
		h.Start()
		wantOnlyPrimary("after a restart of the daemon")
	})
}

func TestRestoreAbortsNoConnectionToARunningContainer(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		restore := s.Store.Backup()
		running := s.there.MustAttach(s.shop, engine.Endpoint{Name: "running"})
		ended := s.there.MustAttach(s.shop, engine.Endpoint{Name: "ended"})
		s.Advance(time.Second)

		s.there.Stop()
		restore()
		s.Advance(time.Minute)
		if s.here.Servers.Aborted(addressOf(running)) {
			s.T.Error("connections were aborted before the container's host was back")
		}

		must(s.Cluster, s.there.DeleteNamespace(s.T.Context(), ended.Sandbox.Namespace.Path))
		s.there.Start()
		s.Advance(time.Minute)
		if s.here.Servers.Aborted(addressOf(running)) || !s.here.Servers.Aborted(addressOf(ended)) {
			s.T.Errorf("aborted: %t to the running container, and %t to the one that has ended",
				s.here.Servers.Aborted(addressOf(running)), s.here.Servers.Aborted(addressOf(ended)))
		}
	})
}

// A host that has deleted a record itself need not answer afterwards.
func TestConnectionsToADeletedContainerAreAborted(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		stop(s.Cluster, s.watcher)
		s.Advance(time.Second)
		s.there.PowerOff()

		s.Advance(15 * time.Second)
		if !s.here.Servers.Aborted(addressOf(s.watcher)) {
			s.T.Error("the connections are still open")
		}
	})
}
