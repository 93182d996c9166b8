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

// database starts a container that has the alias "db", and is a backend of the service "sql".
func (s *holdSite) database(h *rig.Host, name string) *rig.Container {
	return h.MustAttach(s.shop, engine.Endpoint{Name: name, MyAliases: []string{"db"}, Service: "sql", Labels: map[string]string{"app": "db"}})
}

// supersede says that the given hosts have old copies of the database.
func (s *holdSite) supersede(hostIDs ...string) {
	var all []cnm.Supersession
	for _, id := range hostIDs {
		all = append(all, cnm.Supersession{Owner: "blog", Host: id, Labels: map[string]string{"app": "db"}})
	}
	must(s.Cluster, s.here.SetSuperseded(s.T.Context(), s.here.View().Network(s.shop.ID), "blog", all))
}

func TestSupersededContainerGetsNoNameAndNoTraffic(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		client := s.here.MustAttach(s.shop, engine.Endpoint{Name: "client"})
		lost := s.there.ID()
		old := s.database(s.there, "old")
		s.Advance(time.Second)
		vip := lookup(client, "sql")[0]
		wantOnly := func(when string, asker *rig.Container, addresses ...netip.Addr) {
			s.T.Helper()
			s.wantAnswer(when, asker, "db", addresses...)
			s.wantAnswer(when, asker, "tasks.sql", addresses...)
			if got := asker.Backends(vip); !slices.Equal(got, addresses) {
				s.T.Errorf("%s, the VIP leads %s to %v, want %v", when, asker, got, addresses)
			}
		}

		s.there.Stop()
		live := s.database(s.here, "live")
		s.supersede(lost)
		wantOnly("while the old host's daemon is stopped", client, addressOf(live))

		s.there.Start()
		s.Advance(5 * time.Second)
		wantOnly("after its return", s.watcher, addressOf(live))

		stop(s.Cluster, live)
		for _, asker := range []*rig.Container{client, s.watcher} {
			wantOnly("while the live database restarts", asker)
			if _, known := asker.Host.Naming.Sees(asker.Sandbox.ID).Lookup("db"); !known {
				s.T.Errorf("%s forwards the query to its runtime, which knows the old container", asker)
			}
		}

		s.supersede()
		wantOnly("once the copy is live again", client, addressOf(old))
		wantOnly("once the copy is live again", s.watcher, addressOf(old))
	})
}

func TestSupersessionSurvivesARestore(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		restore := s.Store.Backup()
		s.database(s.there, "old")
		s.supersede(s.there.ID())
		s.Advance(time.Second)

		restore()
		s.Advance(time.Minute)
		s.wantAnswer("after the restore", s.watcher, "db")
	})
}
