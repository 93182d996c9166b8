package deploy

import (
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/test/deploy/story"
)

// deployDatabase deploys a database on host2, and gives it the row "old".
func (s *fakeSite) deployDatabase() {
	s.Image("host1", "app", "1")
	s.place(databaseOfApp, beforeTheMove)
	s.succeeds("up")
	s.SetVolume("host2", "app_data", "old")
}

// moveDatabase moves the database of deployDatabase to host3, where it writes the row "new".
func (s *fakeSite) moveDatabase() {
	s.deployDatabase()
	s.place(databaseOfApp, afterTheMove)
	s.succeeds(move)
	s.SetVolume("host3", "app_data", "new")
}

func (s *fakeSite) servesRow(host, row string) {
	s.t.Helper()
	s.serves(host, "app-db-1 restarts no, has "+row)
}

// hasSetAside checks that a host has a row in a volume that is set aside, and that a command has named that volume.
func (s *fakeSite) hasSetAside(host, row, output string) {
	s.t.Helper()

	for name, volume := range s.host(host).volumes {
		if strings.HasPrefix(name, "app_data-superseded-") && volume.id == row && strings.Contains(output, name) {
			return
		}
	}
	s.t.Errorf("%s has not set %q aside:\n%s", host, row, output)
}

func TestOriginalIsSupersededAfterAMove(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.moveDatabase()
		s.succeeds("down")
		s.succeeds("up")
		s.servesRow("host3", "new")

		s.succeeds("down")
		s.Power("host3", false)
		s.place(databaseOfApp, beforeTheMove)
		s.fails("up --without host3", "its data on host3, which is left out", "which the copy on host3 superseded at 2000-")

		s.Power("host3", true)
		s.fails("up", "would leave its data on host3", "run: dnet compose up --move-data db\n")
		s.hasSetAside("host2", "old", s.succeeds(move))
		s.servesRow("host2", "new")
	})
}

func TestSecondMoveTakesTheLiveCopy(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.moveDatabase()
		s.succeeds("down")

		s.place(databaseOfApp, "host1 db;host2;host3")
		s.succeeds(move)
		s.servesRow("host1", "new")
	})
}

func TestRemainsOfAKilledMoveAreNoData(t *testing.T) {
	for request, finished := 1, false; !finished && !t.Failed(); request += requestStride() {
		withSite(t, func(s *fakeSite) {
			s.deployDatabase()
			s.place(databaseOfApp, afterTheMove)

			s.fault = story.Kill
			s.faultAt = request
			_, _ = s.run("up", "--move-data", "db")
			finished = s.changes < request
			s.fault = ""

			s.place(databaseOfApp, beforeTheMove)
			if _, err := s.run("up"); err != nil { // the move was complete
				return
			}
			s.SetVolume("host2", "app_data", "later")

			s.succeeds("down")
			s.succeeds("up")
			s.place(databaseOfApp, afterTheMove)
			s.succeeds(move)
			s.servesRow("host3", "later")
		})
	}
}

func TestUnrecordedCopiesAreShownAndChosen(t *testing.T) {
	for command, want := range map[string]string{"up --leave-data db": "new", "up --move-data db=host2": "old"} {
		withSite(t, func(s *fakeSite) {
			s.moveDatabase()
			s.succeeds("down")
			s.forgetRecord()

			for _, line := range []string{"up", move} {
				output := s.fails(line, "cannot tell which copy is the live one", "host3 has 3B, and was last changed at 2000-", command)
				if strings.Index(output, "the copy on host3") > strings.Index(output, "the copy on host2") {
					s.t.Errorf("the older copy comes first:\n%s", output)
				}
			}

			output := s.succeeds(command)
			if want == "old" {
				s.hasSetAside("host3", "new", output)
			}
			s.servesRow("host3", want)

			// Neither a repetition nor down brings the other copy back.
			s.SetVolume("host3", "app_data", "newest")
			for _, line := range []string{command, "down", command, "down", "up"} {
				s.succeeds(line)
			}
			s.servesRow("host3", "newest")
		})
	}
}

func TestEmptyUnrecordedVolumeIsNoData(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.deployDatabase()
		s.succeeds("down")
		s.forgetRecord()
		s.hosts[2].volumes["app_data"] = &fakeVolume{Volume: s.hosts[1].volumes["app_data"].Volume}

		s.succeeds("up")
		s.servesRow("host2", "old")
	})
}

func TestLostDataNeedsConsent(t *testing.T) {
	for fate, lose := range map[string]func(*fakeSite){
		"has been reinstalled": func(s *fakeSite) { s.Reinstall("host2") },
		"is not in the cluster": func(s *fakeSite) {
			s.hosts = append(s.hosts[:1], s.hosts[2])
			s.place(databaseOfApp, "host1 db;host3")
		},
	} {
		withSite(t, func(s *fakeSite) {
			s.deployDatabase()
			lose(s)

			s.fails("up --yes", "its data on host2, which "+fate, "volume app_data, last seen in use at 2000-", "restore your backup",
				"1. dnet compose up --leave-data db\n")
			s.did("")

			s.succeeds("up --leave-data db db")
			s.succeeds("down")
			if output := s.succeeds("up"); strings.Contains(output, "data") {
				s.t.Errorf("the next up still mentions the data:\n%s", output)
			}
		})
	}
}

func TestRenamedServiceKeepsItsRecord(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.deployDatabase()
		s.Reinstall("host2")

		s.place(strings.Replace(databaseOfApp, "db", "postgres", 1), "host1;host2 postgres")
		s.fails("up", `service "postgres" would leave its data on host2`)
	})
}

func TestDeletedVolumeAndLostReplicaOnlyWarn(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.deployDatabase()
		s.succeeds("down")
		s.SetVolume("host2", "app_data", "")
		s.succeeds("up", `warning: service "db" starts without its data: volume app_data has been deleted on host2`)

		s.place(databaseOfApp, "host1 db;host2 db")
		s.fails("up --yes", "service db: own-data=/data")
		s.place(databaseOfApp, "host1 db;host2 db;service db: own-data=/data")
		s.succeeds("up")

		// An earlier release has needed no option for that.
		s.place(databaseOfApp, "host1 db;host2 db")
		s.Reinstall("host2")
		s.succeeds("up", "has lost its data on host2, which has been reinstalled", "another replica still has its own")

		s.place(databaseOfApp, "host1 db;host2")
		s.succeeds("up --leave-data db")
		s.place(databaseOfApp, "host1 db;host2 db;service db: own-data=/data")
		s.succeeds("up", "another replica has newer data")
	})
}

func TestDownForgetsTheVolumesThatItRemoves(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.moveDatabase()
		s.succeeds("down --volumes")

		s.place(databaseOfApp, beforeTheMove)
		s.fails("up", "would start on volume app_data on host2")

		s.Reinstall("host3")
		s.place(databaseOfApp, afterTheMove)
		if output := s.succeeds("up"); strings.Contains(output, "data") {
			s.t.Errorf("up mentions the data:\n%s", output)
		}
	})
}

func TestDivergedPartsAreAllBelieved(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.useLaptop("alice")
		s.publish("app", "1")
		s.place(databaseOfApp, beforeTheMove)
		s.succeeds("up")

		// The database moves while host1 is out, and host1 alone then gets a later part.
		s.place(databaseOfApp, afterTheMove)
		s.succeeds("up --without host1 --move-data db")
		s.SetVolume("host3", "app_data", "new")
		s.succeeds("up --without host2 --without host3")

		s.hosts[2].stop(s.hosts[2].containers[0])
		s.hosts[2].containers = nil
		s.place(databaseOfApp, beforeTheMove)
		s.fails("up", "would leave its data on host3")
	})
}

func TestReadOnlyVolumeMoves(t *testing.T) {
	const file = "{services: {db: {image: app, volumes: ['data:/data:ro']}%s}, volumes: {data: {}}}"

	for writer, needsConsent := range map[string]bool{"": true, ", fill: {image: app, volumes: ['data:/data']}": false} {
		withSite(t, func(s *fakeSite) {
			lines := map[bool]string{true: "host2 db;host3", false: "service fill: own-data=/data;host2 db fill;host3"}[needsConsent]
			text := strings.Replace(file, "%s", writer, 1)
			s.Image("host1", "app", "1")
			s.place(text, lines)
			s.succeeds("up")
			s.SetVolume("host2", "app_data", "model")

			s.place(text, strings.Replace(lines, "host2 db", "host2", 1)+" db")
			s.outcome(!needsConsent, "up --dry-run", nil)
			s.succeeds(move)
			s.servesRow("host3", "model")

			s.succeeds("down")
			s.succeeds("up")
		})
	}
}

func TestCopyThatAnotherServiceMountsIsNotSuperseded(t *testing.T) {
	const file = "{services: {db: {image: app, volumes: ['data:/data']}, view: {image: app, volumes: ['data:/data:ro']}}, volumes: {data: {}}}"

	withSite(t, func(s *fakeSite) {
		s.Image("host1", "app", "1")
		s.place(file, "host2 db view;host3")
		s.succeeds("up")
		s.SetVolume("host2", "app_data", "old")

		s.place(file, "host2 view;host3 db;service view: own-data=/data")
		s.succeeds(move)
		s.SetVolume("host3", "app_data", "new")
		s.succeeds("down")
		s.succeeds("up")

		s.place(file, "host2 db view;host3")
		s.fails(move, "another service or container uses the copy on host2")
		if got := s.hosts[1].volumes["app_data"].id; got != "old" {
			s.t.Errorf("the copy on host2 has become %q", got)
		}
	})
}

func TestHostSettingIsNoData(t *testing.T) {
	const file = "services: {db: {image: app, volumes: ['/etc/localtime:/etc/localtime']}}"

	withSite(t, func(s *fakeSite) {
		for _, h := range s.hosts {
			s.Write(h.name, "../../etc/localtime", h.name)
		}
		s.Image("host1", "app", "1")
		for _, lines := range []string{beforeTheMove, afterTheMove} {
			s.place(file, lines)
			s.succeeds("up")
		}
	})
}

// A database overwrites pages, so the list of its files and their sizes stays the same.
func TestMoveNoticesAWriteThatKeepsTheSize(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.deployDatabase()
		s.place(databaseOfApp, afterTheMove)

		s.after(30*time.Second, func() { s.hosts[1].volumes["app_data"].id = "new" })
		s.fails(move, "was written during the copy")
	})
}

func TestBareOwnDataStopsOnlyUp(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.Image("host1", "app", "1")
		s.place(databaseOfApp, "host1 db;host2 db;service db: own-data=/data")
		s.succeeds("up")
		s.edit("image: app", "image: app, environment: {VERSION: two}")
		s.succeeds("up")

		s.lines = strings.Replace(s.lines, "=/data", "", 1)
		s.fails("up --yes", "replace that line in compose.hosts: service db: own-data=/data")
		s.succeeds("ps")
		s.succeeds("rollback db")

		s.via("host1", func() {
			if output := s.succeeds("ps"); strings.Contains(output, "own-data") {
				s.t.Errorf("the record has lost the option:\n%s", output)
			}
		})
	})
}
