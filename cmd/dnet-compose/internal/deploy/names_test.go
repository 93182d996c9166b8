package deploy

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
)

func (s *fakeSite) wantReserved(want string) {
	s.t.Helper()
	if got := s.names.describeReservations(); got != want {
		s.t.Errorf("the reservations are %q, want %q", got, want)
	}
}

func (s *fakeSite) wantSuperseded(want string) {
	s.t.Helper()
	if got := s.names.describeSuperseded(); got != want {
		s.t.Errorf("the superseded containers are %q, want %q", got, want)
	}
}

// didInOrder checks that the last command's operations include the given ones, in that order.
func (s *fakeSite) didInOrder(operations ...string) {
	s.t.Helper()

	rest := s.log
	for _, operation := range operations {
		i := slices.Index(rest, operation)
		if i < 0 {
			s.t.Fatalf("the command has done %q, want among that %q", s.log, operations)
		}
		rest = rest[i+1:]
	}
}

func TestVIPIsReservedFromUpToDown(t *testing.T) {
	const web, api, db = "web: {image: app}", "api: {image: app}", "db: {image: app}"

	withSite(t, func(s *fakeSite) {
		s.Image("host1", "app", "1")
		s.place("services: {"+web+","+api+","+db+"}", "host1 web api db;host2 web api")
		s.succeeds("up --dry-run", "would reserve service web.app_default")
		s.succeeds("up")
		s.wantReserved("api:compose.app web:compose.app")
		s.succeeds("up")
		s.did("")

		// Without any container, only the reservation shows that the service has had a VIP.
		s.place("services: {"+web+","+api+","+db+"}", "host1 web api db;host2 api")
		s.succeeds("stop web")
		s.succeeds("rm web --force")
		s.succeeds("down db")
		s.succeeds("up")
		s.wantReserved("api:compose.app web:compose.app")
		if label := s.host("host1").containers[1].Labels["dnet.service"] + s.host("host1").containers[2].Labels["dnet.service"]; label != "web" {
			t.Errorf("the new containers are backends of %q, want web", label)
		}

		s.place("services: {"+web+","+db+"}", "host1 web db;host2")
		s.succeeds("up")
		s.wantReserved("api:compose.app web:compose.app")
		s.succeeds("up --remove-orphans")
		s.wantReserved("web:compose.app")

		s.succeeds("down web")
		s.succeeds("up")
		s.wantReserved("")
	})
}

func TestUpAddsAMissingReservationAndRecreatesNothing(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place(withPort("80"), replicas)
		s.releaseImages("1")

		clear(s.names.reservations)
		s.succeeds("up", "changed: none")
		s.did("reserve web")
	})
}

func TestDownLeavesAnotherProjectsVIP(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place("services: {web: {image: app}, db: {image: app}}", "host1 web db;host2 web")
		s.releaseImages("1")
		s.names.reservations["web.app_default"] = append(s.names.reservations["web.app_default"], httpapi.Reservation{Owner: "compose.blog"})

		s.succeeds("down web")
		s.wantReserved("web:compose.blog")
	})
}

func TestLinkFollowsTheVIP(t *testing.T) {
	const services = `services: {web: {image: app}, db: {image: app, networks: {default: {aliases: [shared]}}},
		client: {image: app, links: ["web:api", "web:shared", "db:sql"]}}`

	withSite(t, func(s *fakeSite) {
		s.Image("host1", "app", "1")
		s.place(services, "host1 web db client;host2 web")

		s.succeeds("up")
		s.didInOrder("reserve web", "host1 starts client")
		s.wantReserved("web:compose.app api")

		s.place(strings.Replace(services, "web:api", "web:www", 1), "host1 web db client;host2 web")
		s.succeeds("up")
		s.wantReserved("web:compose.app www")
	})
}

func TestUpWarnsOfAnAliasBesideANewVIP(t *testing.T) {
	const file, warning = "services: {web: {image: app, networks: {default: {aliases: [api]}}}}", `warning: service "web" gets a VIP, but its alias "api"`

	withSite(t, func(s *fakeSite) {
		s.Image("host1", "app", "1")
		for i, lines := range []string{"host1 web", replicas, replicas} {
			s.place(file, lines)
			if output := s.succeeds("up"); strings.Contains(output, warning) != (i == 1) {
				t.Errorf("deployment %d prints:\n%s", i, output)
			}
		}
	})
}

func TestMoveSupersedesTheOldHost(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.deployDatabase()
		s.wantSuperseded("")

		s.place(databaseOfApp, afterTheMove)
		s.succeeds(move)
		s.didInOrder("host2 stops db", "superseded: [db@host2]", "host3 starts db")
		s.succeeds("up")
		s.did("")

		s.succeeds("down")
		s.wantSuperseded("")
		s.succeeds("up")
		s.wantSuperseded("db@host2")

		s.place(databaseOfApp, beforeTheMove)
		s.succeeds(move)
		s.didInOrder("host3 stops db", "superseded: [db@host3]", "host2 starts db")
	})
}

func TestLostHostReturnsWithItsDatabase(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.deployDatabase()
		s.Power("host2", false)
		s.place(databaseOfApp, afterTheMove)
		s.succeeds("up --without host2 --leave-data db")
		s.didInOrder("superseded: [db@host2]", "host3 starts db")

		s.Power("host2", true)
		s.succeeds("ps", `container "app-db-1" on host2 is not allowed to serve, because a deployment has left it behind; to remove it`)
		s.succeeds("up")
		s.wantSuperseded("db@host2")

		s.place(databaseOfApp, beforeTheMove)
		s.succeeds("up --leave-data db")
		s.wantSuperseded("db@host3")
	})
}

func TestReplicasAreNeverSuperseded(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.moveDatabase()

		s.place(databaseOfApp, "host1 db;host2 db;host3;service db: own-data=/data")
		s.succeeds("up --leave-data db")
		s.wantSuperseded("")
	})
}

func TestUpRestartsAContainerWithoutItsEndpoint(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place(withPort("80"), replicas)
		s.releaseImages("1")

		s.host("host2").containers[0].isDetached = true
		s.succeeds("ps", `container "app-web-1" on host2 has lost its endpoint`)
		s.succeeds("up", "host2: restart container app-web-1")
		s.did("host2 stops web")
		s.succeeds("up", "changed: none")
	})
}

func TestPsNamesADockerThatHangs(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place(withPort("80"), replicas)
		s.releaseImages("1")
		s.host("host2").hangs = true

		s.fails("ps", "waiting for Docker on host2\n", "Docker on host2 does not answer")

		go func() {
			advanceClock(40 * time.Second) // before the request times out
			s.mu.Lock()
			defer s.mu.Unlock()
			s.signals.RequestStop(errors.New("interrupted"))
		}()
		if output := s.fails("ps", "Docker on host2"); strings.Contains(output, "host1") {
			t.Errorf("an interrupted ps blames another host:\n%s", output)
		}
	})
}

func TestPsSaysWhichImageUpWouldSpread(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place(withPort("80"), replicas)
		s.releaseImages("1")
		s.Image("host2", "app", "stray")

		output := s.succeeds("ps", "host2 has the image ", "the next up would give it to service \"web\"")
		if strings.Contains(output, "host1 runs an older") {
			t.Errorf("ps calls the deployed image outdated:\n%s", output)
		}

		_, advice, _ := strings.Cut(output, "first run on host2: docker tag ")
		h := s.host("host2")
		deployed := h.findImage(h.containers[0].ImageID)
		if id, _, _ := strings.Cut(advice, " app\n"); id == "" || !strings.Contains(deployed.ID, id) {
			t.Fatalf("the advice does not name the image %s:\n%s", deployed.ID, output)
		}
		h.tagImage(deployed, "app")
		s.succeeds("up", "changed: none")
	})
}
