package deploy

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/test/deploy/story"
)

// placeWithData writes a project whose service web has a volume. keys and others add to that service and to the services.
func (s *fakeSite) placeWithData(keys, others, lines string) {
	s.place("{services: {web: {image: app, volumes: ['data:/data'], "+checked+", "+keys+"}"+others+"}, volumes: {data: {}}}", lines)
}

func TestServiceWithDataGoesBackOnlyIfThatIsUnchanged(t *testing.T) {
	const stays = `its new version may have converted its data, because "/var/lib/docker/volumes/app_data/_data/db" on host2 has changed`

	for _, test := range []struct{ image, options, prints, runs string }{
		{image: story.Bad, prints: "web is rolled back", runs: "|1|"},
		{image: migrates, prints: stays, runs: "|" + migrates + "|"},
		{image: savesAtExit, prints: stays, runs: "|" + savesAtExit + "|"},
		{image: migrates, options: ";service web: rollback", prints: "run: dnet compose rollback web\n", runs: "|" + migrates + "|"},
		{image: migrates, options: ";service web: plain-data=/data", prints: "web is rolled back", runs: "|1|"},
	} {
		withSite(t, func(s *fakeSite) {
			s.placeWithData("", "", "host2 web"+test.options)
			s.releaseImages("1")
			s.SetVolume("host2", "app_data", "rows")

			s.Image("host1", "app", test.image)
			s.fails("up", "log of "+test.image, test.prints)
			s.runsImages(test.runs)
			if s.countRunning("web") != 1 {
				s.t.Errorf("with %+v, web is stopped", test)
			}

			s.succeeds("rollback web")
			s.runsImages("|1|")
		})
	}
}

func TestOnlyTheRollbackLineTrustsAnUnchangedProgram(t *testing.T) {
	const file = "{services: {web: {image: app, volumes: ['data:/data', './secret:/secret:ro'], " + checked + "}}, volumes: {data: {}}}"

	for options, want := range map[string]string{"": "does not go back unless you name it", ";service web: rollback": "web is rolled back"} {
		withSite(t, func(s *fakeSite) {
			s.Write("host1", "secret", "1")
			s.place(file, "host1 web"+options)
			s.releaseImages("1")

			s.Write("host1", "secret", story.Bad)
			s.after(700*time.Millisecond, func() { s.hosts[0].volumes["app_data"].written = time.Now() })
			s.fails("up", want)
		})
	}
}

func TestDataOfAnEarlierFailureKeepsALaterOneFromGoingBack(t *testing.T) {
	for _, isKilled := range []bool{false, true} {
		withSite(t, func(s *fakeSite) {
			s.placeWithData("", "", "host1")
			s.releaseImages("1")

			s.Image("host1", "app", migrates)
			if isKilled {
				s.after(900*time.Millisecond, func() { s.signals.RequestAbort(nil) })
			}
			s.fails("up")

			s.Image("host1", "app", story.Bad)
			s.fails("up", "may have converted its data")
			s.runsImages("bad||")
		})
	}
}

func TestJobThatHasWrittenKeepsItsServiceFromGoingBack(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.Image("host1", "job", completes)
		s.placeWithData("depends_on: {job: {condition: service_completed_successfully}}", ", job: {image: job, volumes: ['data:/data']}", "host1")
		s.releaseImages("1")

		s.Image("host1", "app", story.Bad)
		s.after(700*time.Millisecond, func() { s.hosts[0].volumes["app_data"].written = time.Now() })
		s.fails("up", "may have converted its data")
	})
}

func TestOthersGoBackBesideAServiceThatSavesAtExit(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.Image("host1", "api", "1")
		s.placeWithData("", ", api: {image: api, "+checked+"}", "host1 web;host2 api")
		s.releaseImages("1")

		s.Image("host1", "app", savesAtExit)
		s.Image("host1", "api", story.Bad)
		s.fails("up", "api is rolled back", "web does not go back unless you name it")
		s.runsImages(savesAtExit + "|1|")
	})
}

func TestPlainRollbackOfAFailedReleaseWithUploads(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.placeWithData(pauses, "", "host1")
		s.releaseImages("1")

		s.Image("host1", "app", story.Bad)
		s.fails("up", "to return to the previous version, run: dnet compose rollback\n")
		s.succeeds("rollback --dry-run")
		s.cycled("")
		s.succeeds("rollback")
		s.runsImages("1||")

		s.Image("host1", "app", migrates)
		s.fails("up")
		s.fails("rollback", "present data, run: dnet compose rollback web\n")
		s.cycled("")
	})
}

func TestBusyContainerIsNotStopped(t *testing.T) {
	for options, stops := range map[string]bool{"": false, ";service web: start-first": false, ";service web: rollback": true} {
		withSite(t, func(s *fakeSite) {
			s.place("services: {web: {image: app}}", "host1"+options)
			s.releaseImages("1")

			s.Image("host1", "app", deaf)
			output := s.fails("up", "does not listen")
			isLeft := slices.ContainsFunc(s.hosts[0].containers, func(c *fakeContainer) bool { return c.image == deaf && !c.started.IsZero() })
			if isLeft == stops || strings.Contains(output, "may be migrating") != isLeft {
				s.t.Errorf("with %q, the command has done %v:\n%s", options, s.log, output)
			}

			s.releaseImages("2")
			s.runsImages("2||")
		})
	}
}

func TestRollbackWaitsForAnotherServiceThatIsStarting(t *testing.T) {
	for _, test := range []struct {
		keys, image, prints, runs string
		least, most               time.Duration
	}{
		{image: slow, prints: "web is rolled back", runs: "deaf|1|", least: 10 * time.Second, most: 17 * time.Second},
		{image: deaf, prints: "web stays, because it is still starting", runs: "deaf|deaf|", least: time.Minute, most: 65 * time.Second},
		{keys: "depends_on: [db]", image: deaf, prints: "web stays", runs: "deaf|deaf|", most: 7 * time.Second},
	} {
		withSite(t, func(s *fakeSite) {
			s.Image("host1", "db", deaf) // it is never held, so web does not wait for it
			s.place("services: {db: {image: db}, web: {image: app, "+test.keys+"}}", "host1 db;host2 web")
			s.releaseImages("1")

			s.Image("host1", "db", exitsWithError)
			s.Image("host1", "app", test.image)
			began := time.Now()
			s.fails("up", "db is rolled back", test.prints)
			s.took(began, test.least, test.most)
			s.runsImages(test.runs)
		})
	}
}

func TestServicesOfOneImageGoBackTogether(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.Image("host1", "job", completes)
		s.place("services: {api: {image: app}, job: {image: job}, web: {image: app, depends_on: {job: {condition: service_completed_successfully}}}}", "host1")
		s.releaseImages("1")

		s.Image("host1", "app", exitsWithError)
		s.fails("up", "api is rolled back", "web is rolled back", "the output of container app-web-1")
	})
}

func TestFailedContainerShowsItsWholeLog(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place(checkedWeb, "host1")
		s.releaseImages("1")

		s.Image("host1", "app", story.Bad)
		s.fails("up", "  the first of many lines\n  log of bad\n", "web is rolled back")
	})
}
