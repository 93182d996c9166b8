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

// keep keeps the names of a service of the project "shop", and returns their address.
func (s *holdSite) keep(h *rig.Host, entry cnm.KeptName) netip.Addr {
	entry.Project, entry.Holder = "shop", "shop-"+entry.Names[0]
	must(s.Cluster, h.EditNames(s.T.Context(), s.shop, func(*cnm.Network) error { return nil }, entry))
	s.Advance(time.Second)

	return h.View().Network(s.shop.ID).KeptNames.Of("shop", entry.Names[0]).Addresses[0]
}

// deploy starts a container of a service of the project "shop", with the holder that dnet compose gives it.
func (s *holdSite) deploy(h *rig.Host, service string) *rig.Container {
	draft := s.replica("shop-" + service)
	draft.MyAliases = []string{service}
	c := h.MustAttach(s.shop, draft)

	must(s.Cluster, h.EditContainer(s.T.Context(), c.Sandbox, func(sb *cnm.Sandbox, _ []*cnm.Endpoint) {
		sb.Runtime.Labels = map[string]string{cnm.LabelComposeProject: "shop", cnm.LabelComposeService: service, "com.docker.compose.config-hash": "1"}
	}))
	s.Advance(time.Second)
	return c
}

func (s *holdSite) wantAddress(when string, c *rig.Container, want netip.Addr, isWanted bool) {
	s.T.Helper()
	if (addressOf(c) == want) != isWanted {
		s.T.Errorf("%s, %s has the address %s, and the name has %s", when, c, addressOf(c), want)
	}
}

func TestNameKeepsItsAddressOnAnyHost(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		address := s.keep(s.here, cnm.KeptName{Names: []string{"db", "sql"}})
		for _, name := range []string{"db", "sql", "DB.shop"} {
			s.wantAnswer("before its first container", s.watcher, name, address)
		}

		for _, h := range []*rig.Host{s.there, s.here, s.there} {
			db := s.deploy(h, "db")
			s.wantAddress("after a move", db, address, true)
			s.Eventually(time.Second, func() error { return rig.Connected(s.watcher, db) })
			stop(s.Cluster, db)
		}

		s.there.Stop()
		s.there.Start()
		s.Advance(10 * time.Minute)
		writes := s.there.DiskWrites()
		s.Advance(time.Minute)
		if s.there.DiskWrites() != writes {
			s.T.Error("a host with a kept address is not at rest")
		}

		s.wantAnswer("long after its last container", s.watcher, "db", address)
		for _, h := range s.Hosts() {
			s.wantAddress("as a stranger", s.create(h, "other"), address, false)
		}
		s.wantAddress("long after its predecessor", s.deploy(s.here, "db"), address, true)
	})
}

func TestDroppedNameFreesItsAddress(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		address := s.keep(s.here, cnm.KeptName{Names: []string{"db"}})
		s.Advance(5 * time.Minute)
		must(s.Cluster, s.there.EditNames(s.T.Context(), s.shop, func(draft *cnm.Network) error {
			draft.KeptNames = draft.KeptNames.Without("shop", "db")
			return nil
		}))
		s.Advance(5 * time.Second)

		if found, known := s.there.Naming.Sees(s.watcher.Sandbox.ID).Lookup("db"); known {
			s.T.Errorf("the name still leads to %v", found)
		}
		s.wantAddress("as the next container", s.create(s.here, "other"), address, true)
	})
}

func TestKeptNameNeverLeadsToAStranger(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		address := s.keep(s.here, cnm.KeptName{Names: []string{"db"}})
		s.there.MustAttach(s.shop, engine.Endpoint{Name: "stranger", IPv4: netip.PrefixFrom(address, 24)})
		s.Advance(time.Second)
		s.wantBlank("while another container has its address", s.watcher, "db")

		if next := s.keep(s.here, cnm.KeptName{Names: []string{"db"}}); next == address {
			s.T.Errorf("the name still has the address %s", address)
		}
	})
}

func TestNameOfAnExitedContainerKeepsItsAddress(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		db := s.deploy(s.here, "db")
		address := s.keep(s.there, cnm.KeptName{Names: []string{"db"}})
		s.wantAddress("as the running container", db, address, true)

		must(s.Cluster, s.here.EditContainer(s.T.Context(), db.Sandbox, func(sb *cnm.Sandbox, _ []*cnm.Endpoint) { sb.Runtime.Exited = true }))
		s.Advance(time.Second)
		s.wantAnswer("after the exit", s.watcher, "db", address)
	})
}

func TestAddressBecomesTheFirstVIP(t *testing.T) {
	for name, isLocal := range map[string]bool{"on the container's host": true, "on another host": false} {
		t.Run(name, func(t *testing.T) {
			runHolding(t, func(s *holdSite) {
				manager := map[bool]*rig.Host{true: s.here, false: s.there}[isLocal]
				old := s.deploy(s.here, "web")
				vip := s.keep(manager, cnm.KeptName{Names: []string{"web"}, Service: "web"})
				s.wantAddress("before the VIP", old, vip, true)

				if got := s.reserve(manager, cnm.Reservation{Owner: "shop"}).Addresses; !slices.Equal(got, []netip.Addr{vip}) {
					s.T.Fatalf("the VIP is %v, and clients know %s", got, vip)
				}
				replica := s.deploy(s.there, "web")
				if got := s.watcher.Backends(vip); len(got) != 2 || len(old.Backends(vip)) > 0 {
					s.T.Errorf("the VIP leads a client to %v, and the container with its address to %v", got, old.Backends(vip))
				}

				stop(s.Cluster, old)
				successor := s.deploy(s.here, "web")
				s.Advance(5 * time.Minute)
				for _, c := range []*rig.Container{replica, successor, s.create(s.here, "other"), s.create(s.there, "other")} {
					s.wantAddress("beside the VIP", c, vip, false)
				}
				s.wantAnswer("in the end", s.watcher, "web", vip)
				for _, h := range s.Hosts() {
					must(s.Cluster, h.Drift())
				}
			})
		})
	}
}

func TestContainerNameFollowsTheVIPFromItsFirstInstant(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		vip := s.reserve(s.here, cnm.Reservation{Owner: "shop", Links: []string{"shop_web"}}).Addresses[0]
		s.wantAnswer("without backends", s.watcher, "shop_web", vip)

		s.deploy(s.there, "web")
		starting := s.here.MustAttach(s.shop, engine.Endpoint{
			Name: "id", Anonymous: true, MyAliases: []string{"shop_web"}, Labels: map[string]string{cnm.LabelRuntimeLabels: cnm.LabelsPending},
		})
		s.Advance(time.Second)
		s.wantAnswer("while a replica has only its container name", s.watcher, "shop_web", vip)

		if name, _ := s.there.Naming.Sees(s.watcher.Sandbox.ID).LookupAddr(addressOf(starting)); !slices.Equal(lookup(s.watcher, name), []netip.Addr{addressOf(starting)}) {
			s.T.Errorf("a reverse lookup gives %q, which leads to %v", name, lookup(s.watcher, name))
		}
	})
}
