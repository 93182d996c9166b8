package deploy

import (
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

const databaseOfApp = "{services: {db: {image: app, volumes: ['data:/data']}}, volumes: {data: {}}}"

// startDatabase runs version 16 on host2, while the local host and the registry have version 17.
func (s *fakeSite) startDatabase() {
	s.t.Helper()

	s.Pull("host2", "app", "v16")
	s.Pull("host1", "app", "v17")
	s.place(databaseOfApp, "host2 db;host3")
	s.succeeds("up", `service "db" has data`, "up --local-images db")
	s.runsImages("|v16|")
}

func TestDatabaseIgnoresAnotherProject(t *testing.T) {
	for _, command := range []string{"up", "up --pull=always", "pull"} {
		for _, before := range []string{"up", "down"} {
			t.Run(before+", then "+command, func(t *testing.T) {
				withEachKindOfRecord(t, func(s *fakeSite, mayForget func()) {
					s.startDatabase()
					if before == "down" {
						s.Down()
					}
					mayForget()

					s.asOtherProject("host2", "docker.io/library/app:latest", command)
					if got := contentOf(s.host("host2").findImage("app")); got != "v17" {
						s.t.Fatalf("the other project has left the tag at %s", got)
					}

					s.succeeds("up")
					s.runsImages("|v16|")
				})
			})
		}
	}
}

func TestDatabaseIgnoresAProjectWithoutRecords(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.startDatabase()

		h := s.host("host2")
		s.Pull("host2", "app", "v17")
		h.containers = append(h.containers, &fakeContainer{image: "client", Container: survey.Container{
			ID:      "client",
			Names:   []string{"/client"},
			ImageID: h.findImage("app").ID,
			Labels:  map[string]string{project.LabelProject: "other"},
		}})

		s.succeeds("up")
		s.runsImages("|client v16|")
	})
}

func TestDatabaseChangesOnRequest(t *testing.T) {
	requests := map[string]func(*fakeSite){
		"pull":     func(s *fakeSite) { s.succeeds("pull") },
		"--pull":   func(s *fakeSite) { s.succeeds("up --pull=always") },
		"its name": func(s *fakeSite) { s.succeeds("up --local-images db") },
		"a user's pull": func(s *fakeSite) {
			s.succeeds("up")
			s.Pull("host2", "app", "v17")
		},
	}

	for name, request := range requests {
		t.Run(name, func(t *testing.T) {
			withSite(t, func(s *fakeSite) {
				s.startDatabase()
				s.asOtherProject("host2", "app", "up")

				request(s)
				s.succeeds("up")
				s.runsImages("|v17|")
				s.staysAsItIs()
			})
		})
	}
}

func TestVolumeOfAnImageIsData(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.Pull("host1", "app", "volume16")
		s.place("services: {db: {image: app}}", "host2 db")
		s.succeeds("up")

		s.Pull("host1", "app", "volume17")
		s.succeeds("up --local-images")
		s.runsImages("|volume16|")
	})
}

func TestReplicasWithDataKeepTheirImage(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.Pull("host1", "app", "v16")
		s.place(databaseOfApp, "host2 db;host3 db;service db: own-data=/data")
		s.succeeds("up")

		s.Pull("host1", "app", "v17")
		s.staysAsItIs()

		s.Pull("host3", "app", "v17")
		s.succeeds("up")
		s.runsImages("|v17|v17")
	})
}

func TestServicesShareATagWithADatabase(t *testing.T) {
	const project = `
services:
  db: {image: app, volumes: [/data]}
  second: {image: app, volumes: [/data]}
  near: {image: app}
  far: {image: app}`

	withSite(t, func(s *fakeSite) {
		s.Pull("host2", "app", "v16")
		s.place(project, "host2 db second near;host3 far")
		s.succeeds("up")
		s.runsImages("|v16 v16 v16|v16")

		s.Pull("host1", "app", "v17")
		s.succeeds("up --local-images near")
		s.succeeds("up")
		s.runsImages("|v16 v16 v16|v17")

		s.fails("up --local-images db", `services "db" and "second" have data`, "up --local-images db second")
		s.succeeds("up --local-images db second")
		s.succeeds("up")
		s.runsImages("|v17 v17 v17|v17")
	})
}

func TestDatabaseHasLostItsImage(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		downAndPrune := func() {
			s.Down()
			s.host("host2").images.list = nil
		}

		s.startDatabase()
		downAndPrune()
		s.succeeds("up")
		s.runsImages("|v16|")

		downAndPrune()
		clear(s.registry)
		s.fails("up", "no host has that image any more", "up --local-images db")
		s.fails("up --pull=never", "no host has that image any more")

		clear(s.host("host2").volumes)
		s.succeeds("up")
		s.runsImages("|v17|")
	})
}

// No other version of a database may open the files that move with it.
func TestDatabaseMovesWithItsImage(t *testing.T) {
	for _, before := range []string{"up", "down"} {
		withSite(t, func(s *fakeSite) {
			s.startDatabase()
			if before == "down" {
				s.Down()
			}

			s.Pull("host3", "app", "v18")
			s.place(databaseOfApp, "host2;host3 db")
			s.succeeds("up --leave-data db")
			s.runsImages("||v16")
		})
	}
}

func TestDatabaseLeavesAWorker(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.host("host2").worker = true
		s.startDatabase()

		s.place(databaseOfApp, "host2;host3 db")
		s.fails("up --leave-data db", "workers may not send images")

		s.Pull("host1", "app", "v16")
		s.succeeds("up --leave-data db")
		s.runsImages("||v16")
	})
}

// The new host has run the database before, which does not make a later pull there count.
func TestDatabaseMovesBackWithItsImage(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.startDatabase()
		s.place(databaseOfApp, "host2;host3 db")
		s.succeeds("up --move-data db")

		s.Pull("host2", "app", "v18")
		s.place(databaseOfApp, "host2 db;host3")
		s.succeeds("up --move-data db")
		s.runsImages("|v16|")
	})
}
