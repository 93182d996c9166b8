package rig_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/runtimes/docker/clusterapi"
	"github.com/docker/libnetwork/test/rig"
)

const holdLife = 15 * time.Second

// beginHold holds port 80 of a container of the service "web", and port 8080 of its host. The request goes to the other host.
func (s *holdSite) beginHold(c *rig.Container) {
	must(s.Cluster, s.there.SetHolds(s.T.Context(), s.shop, "shop", cnm.Holds{{
		Container: "shop-web-1", Endpoint: c.Endpoint.Name, Holder: "shop-web", Ports: []uint16{80}, Until: time.Now().Add(holdLife),
		Published: []netip.AddrPort{netip.MustParseAddrPort("0.0.0.0:8080")}, Hosts: []string{c.Host.View().Self().ID},
	}}))
	s.Advance(time.Second)
}

// wantHeld checks the held ports in a namespace of a host. They are listed as in "80 closed".
func (s *holdSite) wantHeld(when string, h *rig.Host, namespace, want string) {
	s.T.Helper()

	var held []string
	for _, table := range h.Kernel().Tables(namespace) {
		holds, _ := table.(netstate.Holds)
		for _, p := range holds.Ports {
			held = append(held, fmt.Sprint(p.Address.Port(), map[bool]string{true: " closed"}[p.Closed]))
		}
	}
	if got := strings.Join(held, ", "); got != want {
		s.T.Errorf("%s, %s holds %q in namespace %q, want %q", when, h, got, namespace, want)
	}
}

// wantARP checks whether all hosts answer ARP for a container's address.
func (s *holdSite) wantARP(when string, c *rig.Container, want bool) {
	s.T.Helper()

	for _, h := range s.Hosts() {
		if h.AnswersARP(c) != want {
			s.T.Errorf("%s, %s answers ARP for %s: %t", when, h, addressOf(c), !want)
		}
		must(s.Cluster, h.Drift())
	}
}

func TestConnectionsWaitForASuccessor(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		old := s.deploy(s.here, "web")
		s.beginHold(old)
		s.wantHeld("before the stop", s.here, old.Sandbox.Namespace.Path, "80 closed")
		s.wantHeld("before the stop", s.here, "", "8080 closed")
		s.wantHeld("before the stop", s.there, "", "")

		stop(s.Cluster, old)
		s.Advance(time.Second)
		s.wantARP("in the gap", old, true)

		s.here.Stop()
		s.here.Start()
		s.Advance(time.Second)
		s.beginHold(old) // a renewal
		s.wantARP("after a restart of the daemon", old, true)
		s.wantHeld("in the gap", s.here, "", "8080 closed")

		stranger := s.deploy(s.here, "db")
		s.wantHeld("for another service", s.here, stranger.Sandbox.Namespace.Path, "")

		successor := s.here.MustAttach(s.shop, s.replica("shop-web"))
		s.wantHeld("at the successor's first instant", s.here, successor.Sandbox.Namespace.Path, "80")
		s.Advance(time.Second)
		s.wantHeld("with a successor", s.here, "", "8080")
		must(s.Cluster, rig.Connected(s.watcher, successor))

		stop(s.Cluster, successor)
		s.Advance(time.Second)
		s.wantHeld("after its crash", s.here, "", "8080 closed")
		s.wantARP("after its crash", old, true)

		must(s.Cluster, s.here.SetHolds(s.T.Context(), s.shop, "shop", nil))
		s.Advance(time.Second)
		s.wantHeld("after the end", s.here, "", "")
		s.wantARP("after the end", old, false)
	})
}

func TestHoldWaitsForAHealthCheck(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		old := s.deploy(s.here, "web")
		s.beginHold(old)
		stop(s.Cluster, old)
		successor := s.here.MustAttach(s.shop, s.replica("shop-web"))

		for _, suffix := range []string{" closed", ""} {
			must(s.Cluster, s.here.EditContainer(s.T.Context(), successor.Sandbox, func(sb *engine.Sandbox, _ []*engine.Endpoint) {
				sb.Runtime.AwaitsHealth = suffix != ""
			}))
			s.Advance(time.Second)

			s.wantHeld("with a successor that listens", s.here, successor.Sandbox.Namespace.Path, "80"+suffix)
			s.wantHeld("with a successor that listens", s.here, "", "8080"+suffix)
		}
	})
}

func TestHoldExpires(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		old := s.deploy(s.here, "web")
		s.beginHold(old)
		s.Advance(holdLife)

		for range 2 { // the record still lists it
			s.wantHeld("after its time", s.here, old.Sandbox.Namespace.Path, "")
			s.wantHeld("after its time", s.here, "", "")
			s.here.Stop()
			s.here.Start()
			s.Advance(time.Second)
		}
	})
}

func TestVIPWaitsForABackend(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		vip := s.reserve(s.here, cnm.Reservation{Owner: "shop"}).Addresses[0]
		wantBackends := func(when string, want ...netip.Addr) {
			s.T.Helper()
			if got := s.watcher.Backends(vip); !slices.Equal(got, want) {
				s.T.Errorf("%s, the VIP leads to %v, want %v", when, got, want)
			}
		}

		old := s.deploy(s.here, "web")
		s.beginHold(old)
		wantBackends("before the stop", netstate.HeldBackends(vip)...)
		stop(s.Cluster, old)
		s.Advance(time.Second)
		wantBackends("in the gap", netstate.HeldBackends(vip)...)

		successor := s.deploy(s.here, "web")
		wantBackends("with a successor", addressOf(successor))

		stop(s.Cluster, successor)
		s.Advance(holdLife)
		if !s.watcher.IsRefused(vip) {
			s.T.Errorf("after the hold, the VIP leads to %v", s.watcher.Backends(vip))
		}
	})
}

func TestDockerAPIListsAHeldContainer(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		api := serveDockerAPI(s.Cluster, s.there, clusterapi.Options{})
		defer api.stop()

		start := func(name, health string) *rig.Container {
			c := s.deploy(s.here, "web")
			must(s.Cluster, s.here.EditContainer(s.T.Context(), c.Sandbox, func(sb *engine.Sandbox, _ []*engine.Endpoint) {
				sb.Runtime.Health, sb.Runtime.Listing = health, &cnm.Listing{ID: sb.ID, Name: name, Labels: sb.Runtime.Labels, Checked: true}
			}))
			return c
		}
		wantRouted := func(when string, want ...string) {
			s.T.Helper()
			if s.Advance(time.Second); !slices.Equal(api.routed(), want) {
				s.T.Errorf("%s, the proxy routes to %v, want %v", when, api.routed(), want)
			}
		}

		old := start("old", "")
		s.beginHold(old)
		stop(s.Cluster, old)
		wantRouted("in the gap", "old")

		successor := start("new", "starting")
		wantRouted("while the successor starts", "old")
		must(s.Cluster, s.here.EditContainer(s.T.Context(), successor.Sandbox, func(sb *engine.Sandbox, _ []*engine.Endpoint) { sb.Runtime.Health = "" }))
		wantRouted("once it is healthy", "new")

		stop(s.Cluster, successor)
		wantRouted("after its crash", "old")

		s.Advance(holdLife)
		wantRouted("after the hold")
	})
}
