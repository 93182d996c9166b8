package deploy

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/test/deploy/story"
)

const pair = `
services:
  db: {image: app, healthcheck: {test: ["CMD", "true"]}, environment: {VERSION: db1}}
  web: {image: app, environment: {VERSION: web1}, depends_on: {db: {condition: service_healthy, restart: true}}}`

// withOtherCompose runs a test on a host on which another release of Compose has deployed pair.
func withOtherCompose(t *testing.T, test func(*fakeSite)) {
	withShop(t, func(s *fakeSite) {
		s.place(pair, "host1 db web")
		s.succeeds("up")
		s.composeRelease = "5.5.1"
		test(s)
	})
}

// edit replaces a text in the Compose file.
func (s *fakeSite) edit(old, replacement string) {
	s.place(strings.Replace(s.composeFile, old, replacement, 1), s.lines)
}

// editRecord changes the decoded part of the project's record on each host that has one.
func (s *fakeSite) editRecord(change func(*versions.Record)) {
	for _, h := range s.hosts {
		if record, err := versions.Parse([]byte(s.readPart(h.name))); err == nil {
			change(record)
			part, _ := json.Marshal(record)
			s.must(s.newAgent(h).store.WriteBlob(story.Name, versions.PartBlob, part))
		}
	}
}

// containerOf returns the first container of a service on the first host.
func (s *fakeSite) containerOf(service string) story.Container {
	return lists.Find(s.Observe("host1").Containers, func(c story.Container) bool { return c.Service == service })
}

func TestOtherComposeRecreatesNothing(t *testing.T) {
	for name, isOld := range map[string]bool{"recorded settings": false, "record of an earlier release": true} {
		t.Run(name, func(t *testing.T) {
			withOtherCompose(t, func(s *fakeSite) {
				if isOld {
					s.editRecord(func(r *versions.Record) { r.Settings = nil })
				}

				s.keepsContainers("another Compose", func() {
					if output := s.succeeds("ps") + s.succeeds("up --dry-run"); strings.Contains(output, "settings") {
						s.t.Errorf("a command finds a difference:\n%s", output)
					}
					s.succeeds("up")
				})

				database := s.containerOf("db")
				s.edit("web1", "web2")
				s.succeeds("up")
				s.composeRelease = ""
				s.keepsContainers("the first Compose", func() { s.succeeds("up") })

				s.succeeds("rollback")
				if s.containerOf("db") != database || s.containerOf("web").Version != "web1" {
					s.t.Errorf("after a release and its rollback, the host has %+v", s.Observe("host1").Containers)
				}
			})
		})
	}
}

func TestOtherComposeDeploysEachChange(t *testing.T) {
	for _, isOld := range []bool{false, true} {
		for _, added := range []string{"command: [other]", "ports: ['81:80']", "networks: {default: {aliases: [sql]}}", "ipc: shareable"} {
			withOtherCompose(t, func(s *fakeSite) {
				if isOld {
					s.editRecord(func(r *versions.Record) { r.Settings = nil })
				}
				database := s.containerOf("db")

				s.edit("db: {image", "db: {"+added+", image")
				s.succeeds("up --no-deps web") // the record's outline has the change now, and the container has not
				s.succeeds("up")
				if s.containerOf("db").ID == database.ID {
					s.t.Errorf("%s is not deployed, with an earlier record: %t", added, isOld)
				}
			})
		}
	}
}

func TestOtherComposeStartsScalesAndRestarts(t *testing.T) {
	withOtherCompose(t, func(s *fakeSite) {
		database := s.containerOf("db")
		web := s.containerOf("web")

		s.succeeds("stop db")
		s.edit("web: {image", "web: {scale: 2, image")
		s.succeeds("up")
		if now := s.containerOf("db"); now.ID != database.ID || now.Started == "" || s.containerOf("web") != web || len(s.host("host1").containers) != 3 {
			s.t.Fatalf("after a start and a scale, the host has %+v", s.Observe("host1").Containers)
		}

		s.edit("db1", "db2")
		s.succeeds("up")
		if now := s.containerOf("web"); now.ID != web.ID || now.Started == web.Started || now.Started == "" || s.containerOf("db").Version != "db2" {
			s.t.Errorf("after an update of its dependency, the host has %+v", s.Observe("host1").Containers)
		}
	})
}

func TestRollbackKeepsAReplicaThatOtherComposeHasAdded(t *testing.T) {
	withOtherCompose(t, func(s *fakeSite) {
		s.edit("web: {", "web: {scale: 2, ")
		s.succeeds("up")
		s.edit("web1", "web2")
		s.succeeds("up")

		s.succeeds("rollback")

		replicas := lists.Filter(s.Observe("host1").Containers, func(c story.Container) bool { return c.Version == "web1" })
		if len(replicas) != 2 {
			s.t.Errorf("%d containers run the earlier version, want 2", len(replicas))
		}
	})
}

func TestOtherComposeAwaitsAMovedDependency(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.place(pair, "host1 web;host2 db")
		s.succeeds("up")
		web := s.containerOf("web")

		s.composeRelease = "5.5.1"
		s.place(pair, "host1 db web;host2")
		s.succeeds("up")

		started := map[string]time.Time{}
		for _, event := range s.Observe("host1").Events {
			if event.Start {
				started[event.Service] = event.Time
			}
		}

		if started["db"].IsZero() {
			s.t.Fatal("db has not started on host1")
		}
		if lead := started["web"].Sub(started["db"]); lead < time.Second {
			s.t.Errorf("web restarts %s after db, whose first health check takes a second", lead)
		}
		if s.containerOf("web").ID != web.ID {
			s.t.Error("web is recreated")
		}
	})
}

func TestOtherComposeFinishesAKilledDeployment(t *testing.T) {
	for after := 0.1; after < 0.6; after += 0.05 {
		withShop(t, func(s *fakeSite) {
			s.place(pair, "host1 db;host2 web")
			s.Up(story.Fault{Kind: story.Kill, After: after})
			database := s.containerOf("db")

			s.composeRelease = "5.5.1"
			s.succeeds("up")
			if database.ID != "" && s.containerOf("db").ID != database.ID {
				s.t.Errorf("after a kill at %.2f, the database is recreated", after)
			}
		})
	}
}
