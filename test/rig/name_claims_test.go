package rig_test

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

// compose starts a container of a Compose service, which gets its labels and names from its runtime after the start.
func (s *holdSite) compose(h *rig.Host, n *engine.Network, project, service string, aliases ...string) *rig.Container {
	s.started++
	c := h.MustAttach(n, engine.Endpoint{Name: fmt.Sprint("id", s.started)})

	must(s.Cluster, h.EditContainer(s.T.Context(), c.Sandbox, func(sb *cnm.Sandbox, members []*cnm.Endpoint) {
		sb.Runtime.Labels = map[string]string{cnm.LabelComposeProject: project, cnm.LabelComposeService: service, "com.docker.compose.config-hash": "1"}
		members[0].AddNames(append(aliases, service)...)
	}))
	s.Advance(time.Second)
	return c
}

// connect adds a container of a Compose service to a further network.
func (s *holdSite) connect(c *rig.Container, n *engine.Network) {
	ep, err := c.Host.CreateEndpoint(s.T.Context(), engine.Endpoint{Name: c.Endpoint.Name, NetworkID: n.ID})
	must(s.Cluster, err)
	must(s.Cluster, c.Host.Engine.Join(s.T.Context(), engine.Attachment{Endpoint: ep, Sandbox: c.Sandbox}))
	s.Advance(time.Second)
}

func (s *holdSite) createOverlay(name string) *engine.Network {
	n, err := s.here.CreateNetwork(s.T.Context(), rig.Overlay(name, false))
	must(s.Cluster, err)
	s.Advance(time.Second)
	return n
}

func (s *holdSite) editClaims(edit func(cnm.NameClaims, string, string) (cnm.NameClaims, error), project, name string) {
	must(s.Cluster, s.here.EditNames(s.T.Context(), s.shop, func(draft *cnm.Network) (err error) {
		draft.NameClaims, err = edit(draft.NameClaims, project, name)
		return err
	}))
	s.Advance(time.Second)
}

// wantBlank checks that a name exists without addresses, so that the query is not forwarded to the container's runtime.
func (s *holdSite) wantBlank(when string, asker *rig.Container, name string) {
	s.T.Helper()
	if addresses, known := asker.Host.Naming.Sees(asker.Sandbox.ID).Lookup(name); !known || len(addresses) > 0 {
		s.T.Errorf("%s, %s gets %v for %s, and the name is known: %t", when, asker, addresses, name, known)
	}
}

func TestServiceNameAnswersForOneProject(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		production := s.compose(s.here, s.shop, "production", "db", "sql")
		staging := s.compose(s.there, s.shop, "staging", "db", "sql")
		productionApp := s.compose(s.there, s.shop, "production", "app")
		stagingApp := s.compose(s.here, s.shop, "staging", "app")
		proxies := []*rig.Container{s.watcher, s.compose(s.here, s.shop, "edge", "proxy")}

		for _, name := range []string{"db", "DB.shop"} {
			s.wantAnswer("with both", productionApp, name, addressOf(production))
			s.wantAnswer("with both", stagingApp, name, addressOf(staging))
		}
		for _, proxy := range proxies {
			s.wantAnswer("with both", proxy, "db", addressOf(production))
			s.wantAnswer("with both", proxy, "staging-db", addressOf(staging))
			s.wantAnswer("with both", proxy, "production-db", addressOf(production))
			if got := lookup(proxy, "sql"); len(got) != 2 {
				s.T.Errorf("the alias of both projects leads %s to %v", proxy, got)
			}
		}

		stop(s.Cluster, production)
		s.here.Stop()
		s.here.Start()
		s.Advance(5 * time.Second)
		for _, asker := range append(proxies, productionApp) {
			s.wantBlank("while the owner is stopped", asker, "db")
			s.wantBlank("while the owner is stopped", asker, "db.shop")
		}

		production = s.compose(s.here, s.shop, "production", "db")
		s.editClaims(cnm.NameClaims.Assign, "staging", "db")
		s.wantAnswer("after the handover", productionApp, "db", addressOf(production))
		for _, proxy := range proxies {
			s.wantAnswer("after the handover", proxy, "db", addressOf(staging))
			s.wantAnswer("after the handover", proxy, "staging-db", addressOf(staging))
		}

		stop(s.Cluster, staging)
		s.editClaims(cnm.NameClaims.Release, "staging", "db")
		for _, proxy := range proxies {
			s.wantAnswer("after the release", proxy, "db", addressOf(production))
			s.wantAnswer("after the release", proxy, "production-db", addressOf(production))
		}
	})
}

func TestOwnProjectAnswersOnAnyNetwork(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		own := s.createOverlay("wiki_default")
		foreignDB := s.compose(s.there, s.shop, "notes", "db")
		s.compose(s.there, s.shop, "notes", "cache")
		db := s.compose(s.there, own, "wiki", "db")
		cache := s.compose(s.there, own, "wiki", "redis", "cache")
		pages := s.compose(s.here, s.shop, "wiki", "pages")
		s.connect(pages, own)

		s.wantAnswer("with both", pages, "db", addressOf(db))
		s.wantAnswer("with both", pages, "cache", addressOf(cache))
		s.wantAnswer("with both", pages, "db.shop", addressOf(foreignDB))
		if got := s.here.Naming.Resolve(pages.Sandbox.ID, "db"); got.Project != "wiki" || !slices.Equal(got.Networks, []string{"wiki_default"}) {
			s.T.Errorf("the diagnosis is %+v", got)
		}

		stop(s.Cluster, db)
		s.Advance(time.Second)
		s.wantBlank("while its own is stopped", pages, "db")
	})
}

func TestProjectsShareNoVIP(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		_, err := s.here.CreateEndpoint(s.T.Context(), engine.Endpoint{Name: "web", NetworkID: s.shop.ID, Balanced: true})
		must(s.Cluster, err)
		production := s.compose(s.here, s.shop, "production", "web")
		s.compose(s.there, s.shop, "staging", "web")
		s.compose(s.there, s.shop, "blog", "nginx", "web")

		if got := s.watcher.Backends(lookup(s.watcher, "web")[0]); !slices.Equal(got, []netip.Addr{addressOf(production)}) {
			s.T.Errorf("the VIP leads to %v, want only %s", got, addressOf(production))
		}
	})
}

// The claims are dropped to get the state after an upgrade: namesakes run, and nobody owns their name.
func TestOlderProjectGetsAnUnclaimedName(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		s.createOverlay("production_default")
		s.compose(s.here, s.shop, "staging", "web")
		production := s.compose(s.there, s.shop, "production", "web") // a release has replaced its container

		s.editClaims(func(cnm.NameClaims, string, string) (cnm.NameClaims, error) { return nil, nil }, "", "")
		s.wantAnswer("without claims", s.watcher, "web", addressOf(production))
	})
}

func TestNameClaimsSurviveARestore(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		restore := s.Store.Backup()
		stop(s.Cluster, s.compose(s.here, s.shop, "production", "web"))
		s.compose(s.there, s.shop, "staging", "web")

		restore()
		s.Advance(time.Minute)
		s.wantBlank("after the restore", s.watcher, "web")
	})
}
