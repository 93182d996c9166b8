package rig_test

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

// holdSite is two hosts with a container each, so that each must acknowledge the other's releases.
type holdSite struct {
	*rig.Cluster
	shop        *engine.Network
	here, there *rig.Host
	watcher     *rig.Container
	started     int
}

func runHolding(t *testing.T, test func(*holdSite)) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		draft := rig.Overlay("shop", false)
		draft.IPAM.IPv4 = []cnm.PoolConfig{{Pool: netip.MustParsePrefix("10.7.0.0/24")}} // small enough to fill
		shop, err := c.Hosts()[0].CreateNetwork(c.T.Context(), draft)
		must(c, err)
		c.Advance(time.Second)
		s := &holdSite{Cluster: c, shop: shop, here: c.Hosts()[0], there: c.Hosts()[1]}
		s.here.MustAttach(s.shop, engine.Endpoint{Name: "resident"})
		s.watcher = s.there.MustAttach(s.shop, engine.Endpoint{Name: "watcher"})
		c.Advance(time.Second)
		test(s)
	})
}

// create starts a container of a runtime. Like a recreated one, it has only its name in common with earlier containers.
func (s *holdSite) create(h *rig.Host, name string) *rig.Container {
	s.started++
	return h.MustAttach(s.shop, engine.Endpoint{Name: fmt.Sprint("id", s.started), Labels: map[string]string{cnm.LabelPodmanName: name}})
}

func addressOf(c *rig.Container) netip.Addr { return c.Endpoint.IPv4.Addr() }

func (s *holdSite) wantSame(what string, old, successor *rig.Container, want bool) {
	s.T.Helper()
	if same := addressOf(old) == addressOf(successor); same != want {
		s.T.Errorf("%s has the address %s, and the old container had %s", what, addressOf(successor), addressOf(old))
	}
}

func TestRecreatedContainersKeepTheirAddresses(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		api, db := s.create(s.here, "api"), s.create(s.here, "db")
		stop(s.Cluster, api)
		stop(s.Cluster, db)
		s.wantSame("db, at once,", db, s.create(s.here, "db"), true)
		s.Advance(time.Minute)
		s.wantSame("a container of another name", api, s.create(s.here, "cache"), false)
		for range 3 { // until its allocator has caught up with the first host's
			s.wantSame("a container on another host", api, s.create(s.there, "api"), false)
		}
		successor := s.create(s.here, "api")
		s.wantSame("api, a minute later,", api, successor, true)
		s.Eventually(time.Second, func() error { return rig.Connected(s.watcher, successor) })
	})
}

func TestHoldEnds(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		api := s.create(s.here, "api")
		stop(s.Cluster, api)
		s.Advance(10 * time.Second)
		writes := s.here.DiskWrites()
		s.Advance(time.Minute)
		if s.here.DiskWrites() != writes {
			s.T.Error("a host with a held address is not at rest")
		}
		s.Advance(time.Minute)
		s.wantSame("the next container", api, s.create(s.here, "cache"), true)
	})
}

func TestHeldAddressCanBeAskedFor(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		api := s.create(s.here, "api")
		stop(s.Cluster, api)
		s.Advance(10 * time.Second)
		s.there.MustAttach(s.shop, heirOf(api))
		s.wantSame("the successor", api, s.create(s.here, "api"), false)
	})
}

func TestHeldAddressesDoNotFillAPool(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		for i := range 1<<(32-s.shop.Subnets4[0].Pool.Prefix.Bits()) + 10 {
			stop(s.Cluster, s.create(s.here, fmt.Sprint("job", i)))
		}
		s.create(s.there, "late")
	})
}

// The successor may have other labels, so a host that still knows the old container must not find it at that address.
func TestHeldAddressWaitsForAcknowledgements(t *testing.T) {
	for lag, kept := range map[time.Duration]bool{time.Second: true, 20 * time.Second: false} {
		t.Run(lag.String(), func(t *testing.T) {
			runHolding(t, func(s *holdSite) {
				api := s.create(s.here, "api")
				s.Advance(time.Second)
				s.there.Uplink.SetLag(lag)
				stop(s.Cluster, api)
				stopped := time.Now()
				successor := s.create(s.here, "api")
				s.wantSame("the successor", api, successor, kept)
				if (kept && resolves(s.watcher, api)) || time.Since(stopped) < time.Second {
					s.T.Errorf("the successor started after %s, before the other host knew of the release", time.Since(stopped))
				}
			})
		})
	}
}

// A host whose daemon is stopped, or whose disk hangs, answers probes and acknowledges nothing.
func TestHeldAddressesWaitOnceForASilentHost(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		api := s.create(s.here, "api")
		s.there.Stop()
		stop(s.Cluster, api)
		api = s.create(s.here, "api")
		s.Advance(time.Second)
		stop(s.Cluster, api)
		stopped := time.Now()
		successor := s.create(s.here, "api")
		s.wantSame("the successor", api, successor, false)
		if took := time.Since(stopped); took > 2*time.Second {
			s.T.Errorf("the second start took %s", took)
		}
		s.there.Start()
		s.Advance(10 * time.Second)
		stop(s.Cluster, successor)
		s.wantSame("once the host is back, the successor", successor, s.create(s.here, "api"), true)
	})
}

func TestHeldAddressDoesNotWaitForAHostThatIsDown(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		api := s.create(s.here, "api")
		down := s.there.ID()
		s.there.PowerOff()
		s.Advance(time.Minute)
		stop(s.Cluster, api)
		stopped := time.Now()
		s.wantSame("the successor", api, s.create(s.here, "api"), false)
		if took := time.Since(stopped); took > 2*time.Second {
			s.T.Errorf("the start took %s", took)
		}
		if s.here.View().Elsewhere(s.shop.ID).Fenced[down] {
			s.T.Error("the host that is down is cut off from the network")
		}
	})
}

func TestHoldsSurviveAShutdown(t *testing.T) {
	for name, quorum := range map[string]bool{"with quorum": true, "without quorum": false} {
		t.Run(name, func(t *testing.T) {
			runHolding(t, func(s *holdSite) {
				api, db := s.create(s.here, "api"), s.create(s.here, "db")
				s.here.Uplink.SetStoreCut(!quorum)
				s.Advance(30 * time.Second)
				stop(s.Cluster, api)
				stop(s.Cluster, db)
				s.Advance(time.Second)
				s.here.Stop()
				s.here.Uplink.SetStoreCut(false)
				s.Advance(time.Hour)
				s.here.Start()
				s.Advance(10 * time.Second)
				unknown := s.create(s.here, "cache")
				s.wantSame("a container of another name", api, unknown, false)
				s.wantSame("a container of another name", db, unknown, false)
				s.wantSame("db", db, s.create(s.here, "db"), true)
				s.wantSame("api", api, s.create(s.here, "api"), true)
			})
		})
	}
}

func TestSparesAreHeldWithoutQuorum(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		s.here.Uplink.SetStoreCut(true)
		s.Advance(30 * time.Second)
		api, db := s.create(s.here, "api"), s.create(s.here, "db")
		stop(s.Cluster, api)
		stop(s.Cluster, db)
		s.wantSame("a container of another name", api, s.create(s.here, "cache"), false)
		s.wantSame("db", db, s.create(s.here, "db"), true)
		s.wantSame("api", api, s.create(s.here, "api"), true)
	})
}

func TestImpliedServiceKeepsItsVIP(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		lower := s.here.MustAttach(s.shop, engine.Endpoint{Name: "lower"})
		vip := func() netip.Addr {
			s.Advance(time.Second)
			return s.here.Services(s.T.Context(), s.shop.ID)[0].Addresses[0]
		}
		old := s.here.MustAttach(s.shop, engine.Endpoint{Name: "old", Service: "api"})
		want := vip()
		stop(s.Cluster, lower)
		stop(s.Cluster, old)
		s.Advance(5 * time.Second)
		s.here.MustAttach(s.shop, engine.Endpoint{Name: "new", Service: "api"})
		if got := vip(); got != want {
			s.T.Errorf("after its only backend was replaced the VIP is %s, want %s", got, want)
		}
	})
}
