package rig_test

import (
	"errors"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

// lookup returns the sorted answer that a container's DNS server gives for a name.
func lookup(asker *rig.Container, name string) []netip.Addr {
	addresses, _ := asker.Host.Naming.Sees(asker.Sandbox.ID).Lookup(name)
	slices.SortFunc(addresses, netip.Addr.Compare)
	return addresses
}

func (s *holdSite) wantAnswer(when string, asker *rig.Container, name string, want ...netip.Addr) {
	s.T.Helper()
	s.Advance(time.Second)

	slices.SortFunc(want, netip.Addr.Compare)
	if got := lookup(asker, name); !slices.Equal(got, want) {
		s.T.Errorf("%s, %s resolves %s to %v, want %v", when, asker, name, got, want)
	}
}

// reserve reserves the service "web" through a host, and returns the service.
func (s *holdSite) reserve(h *rig.Host, r cnm.Reservation) cnm.Named {
	s.T.Helper()
	must(s.Cluster, h.ReserveService(s.T.Context(), s.shop, "web", r))
	s.Advance(time.Second)
	return cnm.DirectoryOf(h.View(), s.shop.ID).Service("web")
}

func TestReservedVIPLastsUntilItsLastRelease(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		first := s.there.MustAttach(s.shop, engine.Endpoint{Name: "web1", Service: "web"})
		s.Advance(time.Second)
		vip := lookup(s.watcher, "web")[0]

		service := s.reserve(s.here, cnm.Reservation{Owner: "blog"})
		s.reserve(s.here, cnm.Reservation{Owner: "wiki"})
		s.wantAnswer("after the reservation", s.watcher, "web", vip)

		stop(s.Cluster, first)
		s.here.PowerOff()
		s.here.Start()
		s.Advance(time.Hour)
		s.wantAnswer("without a backend", s.watcher, "web", vip)
		if !s.watcher.IsRefused(vip) {
			s.T.Error("the VIP without a backend does not refuse connections")
		}

		second := s.there.MustAttach(s.shop, engine.Endpoint{Name: "web2", Service: "web"})
		s.Advance(time.Second)
		if got := s.watcher.Backends(vip); !slices.Equal(got, []netip.Addr{addressOf(second)}) {
			s.T.Errorf("the VIP leads to %v, want the next backend", got)
		}
		stop(s.Cluster, second)

		must(s.Cluster, s.there.ReleaseService(s.T.Context(), s.shop, service.ID, "blog"))
		s.wantAnswer("while another project uses it", s.watcher, "web", vip)
		must(s.Cluster, s.there.ReleaseService(s.T.Context(), s.shop, service.ID, "wiki"))
		s.wantAnswer("after the last release", s.watcher, "web")
	})
}

func TestReleasedServiceStaysWithItsBackends(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		service := s.reserve(s.here, cnm.Reservation{Owner: "blog"})
		backend := s.there.MustAttach(s.shop, engine.Endpoint{Name: "web1", Service: "web"})

		must(s.Cluster, s.here.ReleaseService(s.T.Context(), s.shop, service.ID, "blog"))
		s.wantAnswer("with a backend", s.watcher, "web", service.Addresses...)
		stop(s.Cluster, backend)
		s.wantAnswer("without one", s.watcher, "web")
	})
}

func TestIdleServiceBlocksNothing(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		ctx := s.T.Context()
		front := s.CreateNetwork("front", false)
		must(s.Cluster, s.there.ReserveService(ctx, front, "web", cnm.Reservation{Owner: "blog"}))
		web := s.there.MustAttach(s.shop, engine.Endpoint{Name: "web"})

		client := s.here.MustAttach(front, engine.Endpoint{Name: "client"})
		second, err := s.here.CreateEndpoint(ctx, engine.Endpoint{Name: "client", NetworkID: s.shop.ID})
		must(s.Cluster, err)
		must(s.Cluster, s.here.Engine.Join(ctx, engine.Attachment{Endpoint: second, Sandbox: client.Sandbox}))
		s.wantAnswer("beside a reservation on its first network", client, "web", addressOf(web))

		if err := s.there.DeleteNetwork(ctx, front); !errors.Is(err, cnm.Forbidden) || len(lookup(client, "web.front")) != 1 {
			s.T.Errorf("deleting a network with a container: got %v, and the VIP is %v", err, lookup(client, "web.front"))
		}

		stop(s.Cluster, client)
		s.Advance(time.Second)
		must(s.Cluster, s.here.DeleteNetwork(ctx, front))
		s.Advance(time.Minute)
		if s.there.View().Network(front.ID) != nil {
			s.T.Error("the deleted network is back")
		}
	})
}

func TestLinkAliasResolvesLikeItsService(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		draft := func(name string, dnsrr bool) engine.Endpoint {
			return engine.Endpoint{Name: name, Service: "web", MyAliases: []string{"fastcgi", "members"}, DNSRR: dnsrr}
		}
		one := s.here.MustAttach(s.shop, draft("web1", false))
		two := s.there.MustAttach(s.shop, draft("web2", false))
		s.wantAnswer("without a reservation", s.watcher, "fastcgi", addressOf(one), addressOf(two))

		service := s.reserve(s.here, cnm.Reservation{Owner: "blog", Links: []string{"fastcgi", "former"}})
		s.wantAnswer("as a link", s.watcher, "fastcgi", service.Addresses...)
		s.wantAnswer("as a link", s.watcher, "fastcgi.shop", service.Addresses...)
		s.wantAnswer("as a network alias", s.watcher, "members", addressOf(one), addressOf(two))

		other := s.here.MustAttach(s.shop, engine.Endpoint{Name: "other", MyAliases: []string{"former"}})
		s.wantAnswer("as a link that is out of date", s.watcher, "former", addressOf(other))
		if got := s.watcher.Backends(service.Addresses[0]); slices.Contains(got, addressOf(other)) {
			s.T.Error("a link has made another container a backend")
		}

		three := s.here.MustAttach(s.shop, draft("web3", true))
		must(s.Cluster, s.here.EditContainer(s.T.Context(), one.Sandbox, func(sb *engine.Sandbox, _ []*engine.Endpoint) {
			sb.Runtime.Health = "unhealthy"
		}))
		s.wantAnswer("with dnsrr", s.watcher, "fastcgi", addressOf(two), addressOf(three))

		stop(s.Cluster, three)
		s.wantAnswer("after dnsrr", s.watcher, "fastcgi", service.Addresses...)
		s.reserve(s.there, cnm.Reservation{Owner: "blog"})
		s.wantAnswer("after the link's removal", s.watcher, "fastcgi", addressOf(one), addressOf(two))
	})
}

// The containers of a link's former service keep its alias until they are recreated.
func TestLinkMovesToAnotherService(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		link := func(h *rig.Host, owner, service string) netip.Addr {
			must(s.Cluster, h.ReserveService(s.T.Context(), s.shop, service, cnm.Reservation{Owner: owner, Links: []string{"backend"}}))
			s.Advance(time.Second)
			return cnm.DirectoryOf(h.View(), s.shop.ID).Service(service).Addresses[0]
		}
		start := func(h *rig.Host, service string) {
			h.MustAttach(s.shop, engine.Endpoint{Name: service + "1", Service: service, MyAliases: []string{"backend"}})
			s.Advance(time.Second)
		}

		start(s.there, "blue")
		blue := link(s.there, "blog", "blue")
		s.wantAnswer("at first", s.watcher, "backend", blue)

		green := link(s.here, "blog", "green")
		start(s.here, "green")
		s.wantAnswer("after the move", s.watcher, "backend", green)

		link(s.here, "blog", "blue")
		s.wantAnswer("after the move back", s.watcher, "backend", blue)

		start(s.here, "red")
		s.wantAnswer("beside another project's link", s.watcher, "backend", blue, link(s.here, "wiki", "red"))
	})
}

func TestExitedContainerIsInNoAnswer(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		start := func(name string) *rig.Container {
			return s.here.MustAttach(s.shop, engine.Endpoint{Name: name, Service: "web", MyAliases: []string{"members"}})
		}
		exit := func(c *rig.Container) {
			must(s.Cluster, s.here.EditContainer(s.T.Context(), c.Sandbox, func(sb *engine.Sandbox, _ []*engine.Endpoint) { sb.Runtime.Exited = true }))
		}
		one, two := start("web1"), start("web2")
		single := s.here.MustAttach(s.shop, engine.Endpoint{Name: "db1", Service: "db", DNSRR: true})
		vip := s.reserve(s.here, cnm.Reservation{Owner: "blog"}).Addresses[0]

		exit(one)
		exit(single)
		for _, asker := range []*rig.Container{s.watcher, two} {
			s.wantAnswer("after an exit", asker, "web1")
			s.wantAnswer("after an exit", asker, "db")
			s.wantAnswer("after an exit", asker, "members", addressOf(two))
			if got := asker.Backends(vip); !slices.Equal(got, []netip.Addr{addressOf(two)}) {
				s.T.Errorf("after an exit, the VIP leads %s to %v", asker, got)
			}
		}

		exit(two)
		s.wantAnswer("after the last exit", s.watcher, "web", vip)
		if !s.watcher.IsRefused(vip) {
			s.T.Error("after the last exit, the VIP does not refuse connections")
		}
	})
}
