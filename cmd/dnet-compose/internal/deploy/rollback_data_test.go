package deploy

import (
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/test/deploy/story"
)

func TestRollbackOfAWorkingReleaseTestsItsData(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.placeWithData("", "", "host1")
		s.releaseImages("1", "2")
		s.succeeds("rollback")
		s.runsImages("1||")

		s.releaseImages("3")
		s.writeAllVolumes()
		s.fails("rollback", "present data, run: dnet compose rollback web\n")

		s.isTerminal = true
		s.fails("rollback", `warning: service "web": its new version may have converted its data`)

		s.agrees = true
		s.fails("rollback --yes")
		s.runsImages("3||")
		s.succeeds("rollback")
		s.runsImages("1||")
	})
}

func TestNewImageMayHaveMigratedItsDatabase(t *testing.T) {
	const stays, goesBack = "may have converted the data of db", "web is rolled back"

	for _, test := range []struct {
		keys, lines, want string
		isIdle            bool
	}{
		{lines: "host1", want: stays},
		{lines: "host1 web;host2 db", want: stays},
		{lines: "host1", isIdle: true, want: goesBack},
		{lines: "host1;service db: plain-data=/data", want: goesBack},
		{lines: "host1 web db;host2 web", want: goesBack},
		{lines: "host1", keys: "build: ., pull_policy: never", want: goesBack},
	} {
		withSite(t, func(s *fakeSite) {
			s.Image("host1", "db", "1")
			s.place("{services: {db: {image: db, volumes: ['data:/data']}, web: {image: app, depends_on: [db], "+checked+", "+test.keys+"}}, volumes: {data: {}}}", test.lines)
			s.releaseImages("1")

			s.Image("host1", "app", story.Bad)
			if !test.isIdle {
				s.after(900*time.Millisecond, s.writeAllVolumes)
			}
			s.fails("up", test.want)

			if test.want == stays {
				s.via("host1", func() { s.fails("rollback", stays) })
				s.succeeds("rollback web")
			}
		})
	}
}

func TestUnhealthyContainerIsSparedUntilItListens(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place(checkedWeb, "host1")
		s.releaseImages("1")

		s.release(migratesSlowly, true, 60, 62)
		s.release(migratesForever, false, 60, 63, "may be migrating data")
		s.wantImageOf("web", migratesForever)

		s.succeeds("rollback")
		s.wantImageOf("web", migratesSlowly)
	})

	withSite(t, func(s *fakeSite) {
		s.place(checkedWeb, "host1;service web: rollback")
		s.releaseImages("1")
		s.release(migratesForever, false, 1, 5, "web is rolled back")
	})
}

func TestUpBuildsARolledBackService(t *testing.T) {
	for _, between := range [][]string{nil, {"down"}, {"down", "down"}} {
		withSite(t, func(s *fakeSite) {
			s.place("services: {web: {image: app, build: ., pull_policy: never}}", "host1")
			s.succeeds("up")
			s.succeeds("up --build")
			s.succeeds("rollback")

			for _, builds := range []bool{true, false} {
				for _, line := range between {
					s.succeeds(line)
				}
				if s.succeeds("up"); slices.Contains(s.log, "host1 builds app") != builds {
					s.t.Errorf("after %q, up has done %q", between, s.log)
				}
			}
		})
	}
}

// writeAllVolumes has the containers of all hosts write to their volumes.
func (s *fakeSite) writeAllVolumes() {
	for _, h := range s.hosts {
		for _, volume := range h.volumes {
			volume.written = time.Now()
		}
	}
}
